import { useState } from "preact/hooks";
import { select, toMessage } from "../../api/client";
import type { Message } from "../../api/types";
import { DataTable, type Field, numberField, textField } from "../../components/DataTable";
import { Alert, Empty, Loaded } from "../../components/states";
import { Card } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatBytes, formatDuration } from "../../lib/format";
import { StatementText } from "./StatementText";

interface Running {
  pid: string;
  user_name: string;
  database: string | null;
  application_name: string | null;
  query: string | null;
  started: string | null;
  ms: string | null;
  memory: string | null;
}

const runningSql = `
SELECT pid, user_name, application_name, query, started, date_part('epoch', duration) * 1000 AS ms, memory, database
FROM fasti.queries LEFT JOIN (SELECT pid, datname AS database FROM pg_stat_activity) sessions USING (pid)
WHERE pid <> pg_backend_pid() ORDER BY started, pid`;

// The start time identifies the statement, because its session may have gone on to another one since the last refresh.
const cancelSql = "SELECT pg_cancel_backend(pid) FROM fasti.queries WHERE pid = $1 AND started = $2";

export function RunningStatements() {
  const running = useRows<Running>(runningSql, { refreshMs: 2000 });
  const [outcome, setOutcome] = useState<{ message: Message; tone: "info" | "bad" }>();

  async function cancel({ pid, started }: Running) {
    try {
      const found = (await select(cancelSql, [pid, started])).rows.length > 0;
      const message = found ? `Cancelled the statement of session ${pid}.` : "The statement had ended already.";
      setOutcome({ message: { message }, tone: "info" });
    } catch (error) {
      setOutcome({ message: toMessage(error), tone: "bad" });
    }
    running.reload();
  }

  const fields: Field<Running>[] = [
    { title: "Statement", class: "fill", cell: (row) => <StatementText sql={row.query} database={row.database} /> },
    { title: "Role", class: "wide-only", sortKey: (row) => row.user_name, cell: (row) => row.user_name },
    { ...textField("Database", (row) => row.database), class: "wide-only" },
    { title: "Application", class: "wide-only", cell: (row) => row.application_name || "–" },
    { title: "Session", class: "number wide-only", cell: (row) => row.pid },
    { ...numberField("Memory", (row) => row.memory, formatBytes), class: "number wide-only" },
    numberField("Duration", (row) => row.ms, formatDuration),
    {
      title: "Action",
      cell: (row) => (
        <button type="button" class="danger" disabled={row.started === null} onClick={() => cancel(row)}>
          Cancel
        </button>
      ),
    },
  ];

  return (
    <Card title="Running" note="On all nodes, oldest first.">
      {outcome && (
        <Alert {...outcome}>
          <button type="button" onClick={() => setOutcome(undefined)}>
            Dismiss
          </button>
        </Alert>
      )}
      <Loaded from={running}>
        {(rows) =>
          rows.length > 0 ? (
            <DataTable rows={rows} fields={fields} rowKey={(row) => `${row.pid}/${row.started}`} pageSize={10} />
          ) : (
            <Empty icon="check" title="No statement is running" />
          )
        }
      </Loaded>
    </Card>
  );
}
