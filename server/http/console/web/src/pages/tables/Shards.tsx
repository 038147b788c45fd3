import { useMemo, useState } from "preact/hooks";
import { type Bar, BarPlot } from "../../components/BarPlot";
import { DataTable, type Field, numberField } from "../../components/DataTable";
import { Empty, Loaded } from "../../components/states";
import { Badge, Card, Choice, NodeLabel } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { nodeColor } from "../../lib/colors";
import { formatBytes, formatCompact, formatCount, plural, sum } from "../../lib/format";
import { parseTime } from "../../lib/time";
import type { TableRow } from "./tableRows";

/** A row of fasti.shards. The range is null in a regular table, and for the rows whose time is NULL. */
interface Shard {
  range_start: string | null;
  range_end: string | null;
  partition: string | null;
  sequence: string;
  group_id: string;
  state: string;
  rows: string;
  bytes: string;
  leader: string | null;
}

const maxShards = 10_000;

const shardsSql = `
SELECT range_start, range_end, "partition", "sequence", group_id, state, rows, bytes, leader
FROM fasti.shards WHERE table_schema = $1 AND table_name = $2
ORDER BY range_start DESC NULLS LAST, 3, 4 LIMIT ${maxShards}`;

const measures = ["Rows", "Size"] as const;
type Measure = (typeof measures)[number];

const amount = (shard: Shard, measure: Measure) => Number(measure === "Rows" ? shard.rows : shard.bytes);
const shardKey = (shard: Shard) => `${shard.range_start}/${shard.partition}/${shard.sequence}`;
const wholeSeconds = (time: string | null) => time?.replace(/\.\d+$/, "") ?? "–";

const rangeFields: Field<Shard>[] = [
  { title: "From", sortKey: (s) => s.range_start, cell: (s) => wholeSeconds(s.range_start) },
  { title: "To", class: "wide-only", cell: (s) => wholeSeconds(s.range_end) },
];

const commonFields: Field<Shard>[] = [
  { title: "Leader", sortKey: (s) => Number(s.leader), cell: (s) => <NodeLabel node={s.leader} /> },
  {
    title: "State",
    sortKey: (s) => s.state,
    cell: (s) => <Badge tone={s.state === "open" ? "info" : "plain"}>{s.state}</Badge>,
  },
  numberField("Partition", (s) => s.partition),
  numberField("Group", (s) => s.group_id),
  numberField("Rows", (s) => s.rows),
  numberField("Size", (s) => s.bytes, formatBytes),
];

function describe(shard: Shard): string {
  const place = shard.range_start
    ? `${wholeSeconds(shard.range_start)} to ${wholeSeconds(shard.range_end)}`
    : `Partition ${shard.partition}`;
  const leader = shard.leader ? `node ${shard.leader}` : "no leader";
  return [
    place,
    leader,
    `group ${shard.group_id}`,
    shard.state,
    plural(shard.rows, "row"),
    formatBytes(shard.bytes),
  ].join(" · ");
}

/** Returns one bar for each shard that has a time range, newest first. The shards of one slice are stacked. */
function stackShards(shards: Shard[], measure: Measure): Bar[] {
  const heights = new Map<number, number>();
  return shards.flatMap((shard) => {
    const from = parseTime(shard.range_start);
    const to = parseTime(shard.range_end);
    if (from === null || to === null) return [];
    const low = heights.get(from) ?? 0;
    const high = low + amount(shard, measure);
    heights.set(from, high);
    return { from, to, low, high, color: nodeColor(shard.leader), description: describe(shard) };
  });
}

export function Shards({ table }: { table: TableRow }) {
  const [measure, setMeasure] = useState<Measure>("Rows");
  const shards = useRows<Shard>(shardsSql, { params: [table.schema, table.name], refreshMs: 10_000 });
  const cut = shards.rows?.length === maxShards ? ` Only the newest ${formatCount(maxShards)} are shown.` : "";
  return (
    <Card
      title="Shards"
      note={`A shard has the colour of the node that leads it.${cut}`}
      actions={<Choice label="Measure" options={measures} value={measure} onChange={setMeasure} />}
    >
      <Loaded from={shards}>
        {(rows) =>
          rows.length > 0 ? (
            <div>
              <Legend shards={rows} />
              {table.time_column ? (
                <Timeline shards={rows} measure={measure} />
              ) : (
                <Strip shards={rows} measure={measure} />
              )}
              <DataTable
                rows={rows}
                fields={table.time_column ? [...rangeFields, ...commonFields] : commonFields}
                rowKey={shardKey}
                pageSize={8}
              />
            </div>
          ) : (
            <Empty icon="tables" title="No shards to show">
              {table.shards === "0" ? "The first row creates one." : "Your role may not see the shards of this table."}
            </Empty>
          )
        }
      </Loaded>
    </Card>
  );
}

function Legend({ shards }: { shards: Shard[] }) {
  const leaders = [...new Set(shards.map((shard) => shard.leader))].sort((a, b) => Number(a) - Number(b));
  return (
    <ul class="legend" aria-label="Leaders">
      {leaders.map((leader) => (
        <li key={leader}>
          <NodeLabel node={leader} />{" "}
          <span class="muted">· {plural(shards.filter((shard) => shard.leader === leader).length, "shard")}</span>
        </li>
      ))}
    </ul>
  );
}

function Timeline({ shards, measure }: { shards: Shard[]; measure: Measure }) {
  const bars = useMemo(() => stackShards(shards, measure), [shards, measure]);
  const [newest, oldest] = [bars[0], bars.at(-1)];
  if (!newest || !oldest) return null;
  const formatY = measure === "Rows" ? formatCompact : formatBytes;
  return <BarPlot label="Timeline of shards" bars={bars} from={oldest.from} to={newest.to} formatY={formatY} />;
}

/** A regular table has no time axis, so its shards share one strip by their sizes. */
function Strip({ shards, measure }: { shards: Shard[]; measure: Measure }) {
  const total = sum(shards, (shard) => amount(shard, measure));
  return (
    <div class="strip">
      {shards.map((shard) => (
        <span
          key={shardKey(shard)}
          title={describe(shard)}
          style={{ background: nodeColor(shard.leader), flexGrow: total > 0 ? amount(shard, measure) : 1 }}
        />
      ))}
    </div>
  );
}
