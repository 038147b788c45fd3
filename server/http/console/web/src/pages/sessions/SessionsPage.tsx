import { useState } from "preact/hooks";
import { select, toMessage } from "../../api/client";
import type { Message } from "../../api/types";
import { DataTable, type Field, numberField, textField } from "../../components/DataTable";
import { Alert, Loaded } from "../../components/states";
import { Badge, Card, matchesSearch, Search, Stats } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatCount, formatDuration } from "../../lib/format";
import { StatementText } from "../statements/StatementText";
import { blockersOf, type Waiter, waitTree } from "./waits";

/** A session. Most values are null if the role may not watch it. */
interface Session extends Waiter {
  role: string;
  database: string;
  application: string | null;
  client: string | null;
  backend_start: string | null;
  state: string | null;
  query: string | null;
  state_ms: string | null;
  transaction_ms: string | null;
  /** Describes the lock that the session waits for. */
  awaited: string | null;
}

// pg_blocking_pids asks other nodes, so it is called only for the sessions that wait. A long statement is
// cut, and ends with a syntax error so that its first part cannot be run by mistake.
const sessionsSql = `
SELECT pid, usename AS role, datname AS database, application_name AS application, host(client_addr) AS client,
       backend_start, state, awaited,
       CASE WHEN length(query) > 2000 THEN left(query, 2000) || chr(10) || '...' ELSE query END AS query,
       date_part('epoch', now() - state_change) * 1000 AS state_ms,
       date_part('epoch', now() - xact_start) * 1000 AS transaction_ms,
       CASE WHEN awaited IS NOT NULL THEN pg_blocking_pids(pid) END AS blockers
FROM pg_stat_activity LEFT JOIN (
  SELECT pid, min(CASE locktype WHEN 'transactionid' THEN 'a row' WHEN 'advisory' THEN 'an advisory lock'
                  ELSE mode || ' on ' || coalesce(relname::text, 'table ' || relation::text) END) AS awaited
  FROM pg_locks LEFT JOIN pg_class c ON c.oid = relation WHERE NOT granted GROUP BY pid
) waits USING (pid)
WHERE pid <> pg_backend_pid() ORDER BY xact_start NULLS LAST, pid`;

// The start time identifies the session, because process IDs are reused.
const endSql = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid = $1 AND backend_start = $2";

const maxIndent = 6;
const isWaiting = (session: Session) => session.awaited !== null;
const isIdleInTransaction = (session: Session) => session.state?.startsWith("idle in") ?? false;
const sessionKey = (session: Session) => `${session.pid}/${session.backend_start}`;
// An age can be negative, because it compares the clocks of two nodes.
const formatAge = (ms: string) => formatDuration(Math.max(0, Number(ms)));

function State({ session }: { session: Session }) {
  if (!isWaiting(session)) {
    const tone = session.state === "active" ? "info" : "plain";
    return <Badge tone={isIdleInTransaction(session) ? "warn" : tone}>{session.state ?? "hidden"}</Badge>;
  }
  const blockers = blockersOf(session);
  return (
    <>
      <Badge tone="bad">
        {blockers.length > 0 ? `waits for ${blockers.slice(0, 3).join(", ")}` : "waits"}
        {blockers.length > 3 && ` and ${blockers.length - 3} more`}
      </Badge>
      <div class="detail">{session.awaited}</div>
    </>
  );
}

function sessionFields(end: (session: Session) => void): Field<Session & { depth?: number }>[] {
  return [
    {
      title: "Session",
      sortKey: (s) => Number(s.pid),
      cell: ({ pid, depth }) =>
        depth ? <span style={{ marginLeft: `${Math.min(depth, maxIndent) - 1}em` }}>↳ {pid}</span> : pid,
    },
    {
      title: "Role",
      sortKey: (s) => s.role,
      cell: (s) => (
        <>
          {s.role} <div class="detail">{[s.application, s.client].filter(Boolean).join(" · ")}</div>
        </>
      ),
    },
    textField("Database", (s) => s.database),
    { title: "State", sortKey: (s) => s.state, cell: (s) => <State session={s} /> },
    {
      title: "Latest statement",
      class: "prose",
      cell: (s) => (s.query ? <StatementText sql={s.query} database={s.database} /> : "–"),
    },
    numberField("In state", (s) => s.state_ms, formatAge),
    numberField("Transaction", (s) => s.transaction_ms, formatAge),
    {
      title: "Action",
      cell: (s) => (
        <button type="button" class="danger" disabled={s.backend_start === null} onClick={() => end(s)}>
          End
        </button>
      ),
    },
  ];
}

export function SessionsPage() {
  const sessions = useRows<Session>(sessionsSql, { refreshMs: 2000 });
  const [error, setError] = useState<Message>();

  async function end({ pid, role, backend_start }: Session) {
    if (!confirm(`End session ${pid} of ${role}? Its open transaction is rolled back.`)) return;
    setError(await select(endSql, [pid, backend_start]).then(() => undefined, toMessage));
    sessions.reload();
  }

  return (
    <div class="page">
      <h1>Sessions</h1>
      {error && (
        <Alert message={error}>
          <button type="button" onClick={() => setError(undefined)}>
            Dismiss
          </button>
        </Alert>
      )}
      <Loaded from={sessions}>{(rows) => <SessionLists sessions={rows} fields={sessionFields(end)} />}</Loaded>
    </div>
  );
}

function SessionLists({ sessions, fields }: { sessions: Session[]; fields: Field<Session>[] }) {
  const [search, setSearch] = useState("");
  const tree = waitTree(sessions);
  const found = sessions.filter((s) =>
    matchesSearch([s.pid, s.role, s.database, s.application, s.client, s.state, s.query].join(" "), search),
  );
  const count = (test: (session: Session) => boolean) => formatCount(sessions.filter(test).length);
  // The state of a hidden session is unknown, so a count would be too low.
  const countStates = sessions.some((s) => s.state === null) ? () => "–" : count;
  return (
    <>
      <Stats
        items={[
          ["Sessions", formatCount(sessions.length)],
          ["Active", countStates((s) => s.state === "active")],
          ["Idle in a transaction", countStates(isIdleInTransaction)],
          ["Waiting for a lock", count(isWaiting), tree.length > 0 ? "bad" : undefined],
        ]}
      />
      {tree.length > 0 && (
        <Card title="Who waits for whom" note="A session appears below one that it waits for.">
          <DataTable
            rows={tree}
            fields={fields.map((field) => ({ ...field, sortKey: undefined }))}
            rowKey={sessionKey}
            pageSize={20}
          />
        </Card>
      )}
      <Card
        title="All sessions"
        note="On all nodes, oldest transaction first."
        actions={<Search label="Find a session" value={search} onChange={setSearch} />}
      >
        {found.length > 0 ? (
          <DataTable rows={found} fields={fields} rowKey={sessionKey} />
        ) : (
          <p class="remark muted">None.</p>
        )}
      </Card>
    </>
  );
}
