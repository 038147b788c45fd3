// Orders sessions by who waits for whom.

export interface Waiter {
  pid: string;
  /** The result of pg_blocking_pids, or null if the session waits for no lock. */
  blockers: string | null;
}

export function blockersOf(session: Waiter): string[] {
  return [...new Set(session.blockers?.match(/\d+/g))];
}

/** Returns each session that waits or blocks once, after a session that it waits for and one level deeper. */
export function waitTree<S extends Waiter>(sessions: S[]): (S & { depth: number })[] {
  const waiters = new Map<string, S[]>(sessions.map((session) => [session.pid, []]));
  for (const session of sessions) {
    for (const pid of blockersOf(session)) waiters.get(pid)?.push(session);
  }
  const tree = new Map<string, S & { depth: number }>();
  function visit(session: S, depth: number) {
    if (tree.has(session.pid)) return;
    tree.set(session.pid, { ...session, depth });
    for (const waiter of waiters.get(session.pid) ?? []) visit(waiter, depth + 1);
  }
  const involved = sessions.filter((session) => session.blockers !== null || waiters.get(session.pid)?.length);
  const roots = involved.filter((session) => !blockersOf(session).some((pid) => waiters.has(pid)));
  // The sessions of a deadlock have no root.
  for (const session of [...roots, ...involved]) visit(session, 0);
  return [...tree.values()];
}
