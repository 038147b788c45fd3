import { type Field, numberField, timeField } from "../../components/DataTable";
import { RowList } from "../../components/RowList";
import { Badge, Card, NodeLabel } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatBytes } from "../../lib/format";

const tones = { active: "good", inactive: "warn", "at risk": "bad", lost: "bad" } as const;

interface Slot {
  slot_name: string;
  database: string | null;
  state: keyof typeof tones;
  node_id: string | null;
  confirmed_at: string;
  bytes: string;
  limit_used: string;
  lost_because: string | null;
}

const formatShare = (share: string) => `${Math.round(100 * Number(share))} %`;

const fields: Field<Slot>[] = [
  { title: "Slot", cell: (slot) => <code>{slot.slot_name}</code> },
  { title: "Database", cell: (slot) => slot.database },
  {
    title: "State",
    class: "prose",
    cell: (slot) => (
      <>
        <Badge tone={tones[slot.state]}>{slot.state}</Badge> {slot.lost_because}
      </>
    ),
  },
  { title: "Node", cell: (slot) => slot.node_id && <NodeLabel node={slot.node_id} /> },
  timeField("Confirmed up to", (slot) => slot.confirmed_at),
  numberField("Size", (slot) => slot.bytes, formatBytes),
  numberField("Of its limit", (slot) => slot.limit_used, formatShare),
];

export function Slots() {
  const slots = useRows<Slot>("SELECT * FROM fasti.slots", { refreshMs: 5000 });
  return (
    <Card title="Change feeds" note="The replication slots of all databases. A slot is lost at its limit.">
      <RowList from={slots} fields={fields} rowKey={(slot) => slot.slot_name} empty="There are no slots." />
    </Card>
  );
}
