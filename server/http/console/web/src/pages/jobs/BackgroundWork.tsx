import { type Field, numberField, timeField } from "../../components/DataTable";
import { RowList } from "../../components/RowList";
import { Badge, Card, NodeLabel } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatDuration } from "../../lib/format";

const tones = { running: "good", waiting: "warn", held: "warn", failing: "bad" } as const;

interface Work {
  node_id: string;
  name: string;
  class: string;
  state: keyof typeof tones | "idle";
  detail: string | null;
  debt: string | null;
  worked_ms: string;
  waited_ms: string;
  last_success: string | null;
}

// The order leaves out what changes by the second, so that rows stay in place.
const query = `SELECT node_id, name, class, last_success,
  CASE WHEN failing THEN 'failing' ELSE state END AS state,
  CASE WHEN failing THEN last_error WHEN state = 'waiting' THEN 'for its ' || waiting_for END AS detail,
  CASE WHEN class = 'owed' THEN debt END AS debt,
  extract(epoch FROM time_worked) * 1000 AS worked_ms, extract(epoch FROM time_waited) * 1000 AS waited_ms
FROM (SELECT *, (last_failure > coalesce(last_success, '-infinity')) IS TRUE AS failing FROM fasti.background_work) w
ORDER BY NOT failing, held_until IS NULL, class <> 'owed', class, name, node_id`;

const formatDebt = (debt: string) => Number(debt).toFixed(2);

const fields: Field<Work>[] = [
  { title: "Job", cell: (work) => <code>{work.name}</code> },
  { title: "Node", cell: (work) => <NodeLabel node={work.node_id} /> },
  { title: "Class", cell: (work) => work.class },
  {
    title: "State",
    class: "prose",
    cell: (work) => (
      <>
        {work.state === "idle" ? "idle" : <Badge tone={tones[work.state]}>{work.state}</Badge>} {work.detail}
      </>
    ),
  },
  numberField("Debt", (work) => work.debt, formatDebt),
  numberField("Worked", (work) => work.worked_ms, formatDuration),
  numberField("Waited", (work) => work.waited_ms, formatDuration),
  timeField("Last success", (work) => work.last_success),
];

export function BackgroundWork() {
  const work = useRows<Work>(query, { refreshMs: 5000 });
  return (
    <Card title="Background work" note="What the nodes do by themselves. At a debt of 1, statements suffer.">
      <RowList from={work} fields={fields} rowKey={(row) => `${row.node_id} ${row.name}`} empty="None." pageSize={20} />
    </Card>
  );
}
