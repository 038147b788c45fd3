import { type Field, numberField, timeField } from "../../components/DataTable";
import { RowList } from "../../components/RowList";
import { Empty, Loaded } from "../../components/states";
import { Badge, Card, NodeLabel, Stats } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatBytes, formatDuration, formatInterval } from "../../lib/format";
import { formatTimestamp } from "../../lib/time";
import { openInEditor } from "../query/editorRequests";

interface Schedule {
  place: string;
  schedule_interval: string;
  keep: string;
  state: string;
  next_start: string | null;
  age_ms: string | null;
  total_failures: string;
}

interface Run {
  run_id: string;
  started: string;
  ms: string | null;
  node_id: string;
  succeeded: string;
  backup_id: string | null;
  rows: string | null;
  bytes: string | null;
  bytes_added: string | null;
  error: string | null;
}

const scheduleSql =
  "SELECT *, date_part('epoch', now() - last_backup_time) * 1000 AS age_ms FROM fasti.backup_schedule";
const runsSql =
  "SELECT *, date_part('epoch', finished - started) * 1000 AS ms FROM fasti.backup_runs ORDER BY run_id DESC";
const example = "SELECT fasti.schedule_backups('/var/backups/fasti', INTERVAL '1 day', INTERVAL '30 days');";
const refresh = { refreshMs: 5000 };

const runFields: Field<Run>[] = [
  timeField("Started", (run) => run.started),
  {
    title: "Outcome",
    cell: (run) => (run.succeeded === "t" ? <Badge tone="good">succeeded</Badge> : <Badge tone="bad">failed</Badge>),
  },
  {
    title: "Backup",
    class: "prose",
    cell: (run) => (
      <>
        <code>{run.backup_id}</code> {run.error}
      </>
    ),
  },
  { title: "Node", cell: (run) => <NodeLabel node={run.node_id} /> },
  numberField("Duration", (run) => run.ms, formatDuration),
  numberField("Rows", (run) => run.rows),
  numberField("Size", (run) => run.bytes, formatBytes),
  numberField("Added", (run) => run.bytes_added, formatBytes),
];

export function Backups({ superuser }: { superuser: boolean }) {
  return (
    <Card title="Backups" note="The scheduled backups of all databases.">
      {/* The views are empty for other roles, which must not look as if there were no backups. */}
      {superuser ? <CurrentSchedule /> : <p class="remark muted">Only superusers may see backups.</p>}
    </Card>
  );
}

function CurrentSchedule() {
  const schedules = useRows<Schedule>(scheduleSql, refresh);
  return (
    <Loaded from={schedules}>
      {([schedule]) =>
        schedule ? (
          <ScheduleDetails schedule={schedule} />
        ) : (
          <Empty icon="clock" title="No backups are scheduled">
            <button type="button" onClick={() => openInEditor(example)}>
              Open an example in the editor
            </button>
          </Empty>
        )
      }
    </Loaded>
  );
}

function ScheduleDetails({ schedule }: { schedule: Schedule }) {
  const runs = useRows<Run>(runsSql, refresh);
  const { state, age_ms: age } = schedule;
  return (
    <div>
      <Stats
        items={[
          ["State", state, state === "failing" ? "bad" : "good"],
          age === null
            ? ["Last good backup", "none", "warn"]
            : ["Last good backup", `${formatDuration(Math.max(0, Number(age)))} ago`],
          ["Next start", formatTimestamp(schedule.next_start)],
          ["Failures", schedule.total_failures],
        ]}
      />
      <p class="remark">
        Every {formatInterval(schedule.schedule_interval)} to <code>{schedule.place}</code>, kept for{" "}
        {formatInterval(schedule.keep)}.
      </p>
      <RowList from={runs} fields={runFields} rowKey={(run) => run.run_id} empty="No run has ended yet." />
    </div>
  );
}
