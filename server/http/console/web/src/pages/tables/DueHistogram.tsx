import { useMemo, useState } from "preact/hooks";
import { type Bar, BarPlot } from "../../components/BarPlot";
import { Empty, Loaded } from "../../components/states";
import { Card, Choice, Stats } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatCount, formatDuration, plural, sum } from "../../lib/format";
import { formatTime } from "../../lib/time";
import {
  type Bucket,
  bestWindow,
  bucketsSql,
  type DueColumn,
  type WindowCounts,
  type WindowName,
  windowCountsSql,
  windowNames,
  windows,
} from "./due";

/** Shows how many rows of a table fall due, and when. */
export function DueHistogram(due: DueColumn) {
  const counts = useRows<WindowCounts>(windowCountsSql(due));
  const [chosen, setChosen] = useState<WindowName>();
  const window = chosen ?? (counts.rows?.[0] && bestWindow(counts.rows[0]));
  return (
    <Card
      title="Falling due"
      note={`Rows by ${due.column}`}
      actions={window && <Choice label="Look ahead" options={windowNames} value={window} onChange={setChosen} />}
    >
      <Loaded from={counts}>{() => window && <LiveBuckets due={due} window={window} />}</Loaded>
    </Card>
  );
}

function LiveBuckets({ due, window }: { due: DueColumn; window: WindowName }) {
  const buckets = useRows<Bucket>(bucketsSql(due, window), { refreshMs: 2000 });
  return <Loaded from={buckets}>{(rows) => <Histogram buckets={rows} window={window} />}</Loaded>;
}

function Histogram({ buckets, window }: { buckets: Bucket[]; window: WindowName }) {
  const { length, bucket: width } = windows[window];
  const now = Number(buckets[0]?.now);
  const overdue = buckets.find((b) => Number(b.bucket) < 0);
  const later = buckets.find((b) => Number(b.bucket) * width >= length);

  const bars = useMemo(
    () =>
      buckets.flatMap(({ bucket, rows }): Bar[] => {
        const wait = Number(bucket) * width;
        if (wait < 0 || wait >= length) return [];
        const from = now + wait;
        const description = `${plural(rows, "row")} in the ${formatDuration(width * 1000)} from ${formatTime(Math.floor(from))}`;
        return [{ from, to: from + width, low: 0, high: Number(rows), color: "var(--series-0)", description }];
      }),
    [buckets, now, width, length],
  );

  const lateMs = -1000 * Number(overdue?.min_wait);
  return (
    <div>
      <Stats
        items={[
          ["Due now", formatCount(overdue?.rows ?? 0), overdue && "warn"],
          ["Longest overdue", Number.isFinite(lateMs) ? formatDuration(lateMs) : "–"],
          [`Within ${window}`, formatCount(sum(bars, (bar) => bar.high))],
          ["Later", formatCount(later?.rows ?? 0)],
        ]}
      />
      {bars.length > 0 ? (
        <BarPlot label="Histogram of due times" bars={bars} from={now} to={now + length} />
      ) : (
        <Empty icon="clock" title={`Nothing falls due within ${window}`} />
      )}
    </div>
  );
}
