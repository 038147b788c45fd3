// Judges the health of nodes and groups from the system views.

/** A row of fasti.nodes. */
export interface Node {
  node_id: string;
  name: string;
  state: string;
  version: string | null;
  sql: string | null;
  roles: string;
  zone: string | null;
  replicas: string | null;
  groups_led: string | null;
  metadata: string | null;
  disk_full: string | null;
  /** "ok", or the faults and repairs of the node. It is null if the node does not answer. */
  health: string | null;
  safe_to_stop?: string;
}

/** A row of fasti.groups. Most values are null while the group has no leader. */
export interface Group {
  group_id: string;
  leader: string | null;
  term: string | null;
  log_bytes: string | null;
  shards: string | null;
  replicas: string | null;
  under_replicated: string | null;
}

export interface Health {
  label: string;
  tone: "good" | "warn" | "bad" | "plain";
}

export function nodeHealth(node: Node): Health {
  if (node.state === "down") return { label: "down", tone: "bad" };
  if (node.state === "dead") return { label: "removed", tone: "plain" };
  // The cluster calls a node down only when its lease has run out.
  if (node.health === null) return { label: "no answer", tone: "bad" };
  if (node.disk_full === "t") return { label: "disk full", tone: "bad" };
  if (node.health?.startsWith("the disk")) return { label: "sick disk", tone: "bad" };
  if (node.health?.startsWith("repairing")) return { label: "repairing", tone: "bad" };
  if (node.health?.startsWith("catching up")) return { label: "catching up", tone: "warn" };
  return { label: node.state, tone: node.state === "active" ? "good" : "warn" };
}

export function groupHealth(group: Group): Health {
  if (group.leader === null) return { label: "no leader", tone: "bad" };
  if (group.under_replicated === "t") return { label: "under-replicated", tone: "warn" };
  return { label: "healthy", tone: "good" };
}

/** Reads the column replicas, such as "node 1: leader at 42; node 2: lagging, 3 behind". */
export function parseReplicas(text: string | null): { node: string; status: string }[] {
  const replicas = [...(text ?? "").matchAll(/node (\d+): ([^;]*)/g)];
  return replicas
    .map(([, node = "", status = ""]) => ({ node, status: status.replace(/^(leader at \d+|insync) ?/, "") }))
    .sort((a, b) => Number(a.node) - Number(b.node));
}
