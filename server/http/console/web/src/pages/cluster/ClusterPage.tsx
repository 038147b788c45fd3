import { DataTable, type Field, numberField } from "../../components/DataTable";
import { Loaded } from "../../components/states";
import { Badge, Card, Meter, NodeLabel, Stats } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatBytes, formatCount } from "../../lib/format";
import { sortBy } from "../../lib/sort";
import { type Group, groupHealth, type Health, type Node, nodeHealth, parseReplicas } from "./health";
import { LastHour } from "./LastHour";

/** A row of fasti.jobs. */
interface Job {
  kind: string;
  node_id: string;
  state: string;
  groups_left: string;
  groups_total: string;
}

/** A row of fasti.moves. */
interface Move {
  move_id: string;
  table_name: string | null;
  from_group: string;
  to_group: string;
  from_node: string;
  to_node: string;
  state: string;
  reason: string;
  shards: string;
  shards_copied: string;
  bytes_copied: string;
}

const refresh = { refreshMs: 3000 };
const watch = { refreshMs: 2000, urgent: true };
const urgency = ({ tone }: Health) => ["bad", "warn", "good", "plain"].indexOf(tone);

function healthField<Row>(judge: (row: Row) => Health): Field<Row> {
  return {
    title: "Health",
    sortKey: (row) => urgency(judge(row)),
    cell: (row) => <Badge tone={judge(row).tone}>{judge(row).label}</Badge>,
  };
}

function nodeFields(ownNode: number): Field<Node>[] {
  return [
    {
      title: "Node",
      sortKey: (n) => Number(n.node_id),
      cell: (n) => (
        <>
          <NodeLabel node={n.node_id} /> {n.name !== `node${n.node_id}` && <span class="muted">{n.name} </span>}
          {Number(n.node_id) === ownNode && <Badge>this node</Badge>}
        </>
      ),
    },
    {
      ...healthField(nodeHealth),
      cell: (n) => (
        <>
          <Badge tone={nodeHealth(n).tone}>{nodeHealth(n).label}</Badge>
          {n.health && n.health !== "ok" && <div class="muted">{n.health}</div>}
        </>
      ),
    },
    { title: "Safe to stop", cell: (n) => (n.safe_to_stop === "t" ? "yes" : "no") },
    { title: "SQL address", cell: (n) => <code>{n.sql}</code> },
    { title: "Zone", sortKey: (n) => n.zone, cell: (n) => n.zone || "–" },
    { title: "Roles", cell: (n) => n.roles.replaceAll(",", ", ") },
    { title: "Metadata", cell: (n) => n.metadata },
    { title: "Version", cell: (n) => n.version },
    numberField("Replicas", (n) => n.replicas),
    numberField("Groups led", (n) => n.groups_led),
  ];
}

const groupFields: Field<Group>[] = [
  { title: "Group", sortKey: (g) => Number(g.group_id), cell: (g) => (g.group_id === "0" ? "0 (system)" : g.group_id) },
  healthField(groupHealth),
  { title: "Leader", sortKey: (g) => Number(g.leader), cell: (g) => (g.leader ? <NodeLabel node={g.leader} /> : "–") },
  {
    title: "Replicas",
    cell: (g) => (
      <span class="badges">
        {parseReplicas(g.replicas).map(({ node, status }) => (
          <Badge key={node} tone={status.startsWith("dead") ? "bad" : "plain"}>
            <NodeLabel node={node} /> {status}
          </Badge>
        ))}
      </span>
    ),
  },
  numberField("Shards", (g) => g.shards),
  numberField("Term", (g) => g.term),
  numberField("Log", (g) => g.log_bytes, formatBytes),
];

const jobFields: Field<Job>[] = [
  { title: "Node", cell: (job) => <NodeLabel node={job.node_id} /> },
  { title: "Job", cell: (job) => job.kind },
  { title: "State", cell: (job) => job.state },
  numberField(
    "Groups moved",
    (job) => String(Number(job.groups_total) - Number(job.groups_left)),
    (moved, job) => (
      <Meter share={Number(moved) / Number(job.groups_total)}>
        {moved} of {job.groups_total}
      </Meter>
    ),
  ),
];

const groupOn = (group: string, node: string) => (
  <>
    group {group} on <NodeLabel node={node} />
  </>
);

const moveFields: Field<Move>[] = [
  { title: "Table", cell: (move) => move.table_name ?? "–" },
  { title: "From", cell: (move) => groupOn(move.from_group, move.from_node) },
  { title: "To", cell: (move) => groupOn(move.to_group, move.to_node) },
  { title: "Reason", cell: (move) => move.reason },
  { title: "State", cell: (move) => move.state },
  numberField("Copied", (move) => move.bytes_copied, formatBytes),
  numberField(
    "Shards",
    (move) => move.shards_copied,
    (copied, move) => (
      <Meter share={Number(copied) / Number(move.shards)}>
        {copied} of {move.shards}
      </Meter>
    ),
  ),
];

export function ClusterPage({ ownNode }: { ownNode: number }) {
  const nodes = useRows<Node>("SELECT * FROM fasti.nodes ORDER BY node_id", watch);
  const groups = useRows<Group>("SELECT * FROM fasti.groups ORDER BY group_id", watch);
  const jobs = useRows<Job>("SELECT * FROM fasti.jobs ORDER BY node_id", refresh);
  const moves = useRows<Move>("SELECT * FROM fasti.moves ORDER BY move_id DESC", refresh);
  return (
    <div class="page">
      <h1>Cluster</h1>
      {/* Earlier rows must not make a cluster look healthy after it has stopped answering. */}
      {nodes.rows && groups.rows && !nodes.error && !groups.error && (
        <Summary nodes={nodes.rows} groups={groups.rows} />
      )}
      <Card title="Nodes">
        <Loaded from={nodes}>
          {(rows) => <DataTable rows={rows} fields={nodeFields(ownNode)} rowKey={(n) => n.node_id} />}
        </Loaded>
      </Card>
      <LastHour />
      {jobs.rows && jobs.rows.length > 0 && (
        <Card title="Drains and decommissions">
          <Loaded from={jobs}>
            {(rows) => <DataTable rows={rows} fields={jobFields} rowKey={(job) => job.node_id} />}
          </Loaded>
        </Card>
      )}
      {moves.rows && moves.rows.length > 0 && (
        <Card title="Moving shards">
          <Loaded from={moves}>
            {(rows) => <DataTable rows={rows} fields={moveFields} rowKey={(move) => move.move_id} />}
          </Loaded>
        </Card>
      )}
      <Card title="Replication groups" note="Groups with a problem come first.">
        <Loaded from={groups}>
          {(rows) => (
            <DataTable
              rows={sortBy(rows, (group) => urgency(groupHealth(group)), false)}
              fields={groupFields}
              rowKey={(group) => group.group_id}
            />
          )}
        </Loaded>
      </Card>
    </div>
  );
}

function Summary({ nodes, groups }: { nodes: Node[]; groups: Group[] }) {
  const members = nodes.filter((node) => node.state !== "dead");
  const up = members.filter((node) => node.state !== "down" && node.health !== null).length;
  const leaderless = groups.filter((group) => group.leader === null).length;
  const short = groups.filter((group) => group.under_replicated === "t").length;
  let status: Health = { label: "Healthy", tone: "good" };
  if (short > 0 || members.some((node) => nodeHealth(node).tone === "bad"))
    status = { label: "Degraded", tone: "warn" };
  if (leaderless > 0) status = { label: "Unavailable", tone: "bad" };
  return (
    <Stats
      items={[
        ["Status", status.label, status.tone],
        ["Nodes up", `${up} of ${members.length}`, up < members.length ? "bad" : undefined],
        [
          "Groups with a leader",
          `${groups.length - leaderless} of ${groups.length}`,
          leaderless > 0 ? "bad" : undefined,
        ],
        ["Under-replicated", formatCount(short), short > 0 ? "warn" : undefined],
      ]}
    />
  );
}
