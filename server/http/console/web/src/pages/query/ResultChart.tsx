import { useCallback, useMemo, useState } from "preact/hooks";
import type uPlot from "uplot";
import type { Column, Result } from "../../api/types";
import { linePoints, Plot, type PlotOptions } from "../../components/Plot";
import { Empty } from "../../components/states";
import { Badge } from "../../components/widgets";
import { repeatsColor, resolveColor, seriesColor } from "../../lib/colors";
import { formatCount, largest, plural } from "../../lib/format";
import {
  buildSeries,
  type ChartColumns,
  columnsWhere,
  defaultChartColumns,
  maxSeries,
  type Series,
  withIntegerLabels,
} from "../../lib/series";
import { isIntegerType, isNumericType, isTimeType } from "../../lib/sql";
import { formatTime } from "../../lib/time";

const legendNumber = new Intl.NumberFormat("en", { maximumSignificantDigits: 10 });

export function ResultChart({ result }: { result: Result }) {
  const initial = defaultChartColumns(result.columns);
  if (initial) return <Chart result={result} initial={initial} />;
  return (
    <Empty icon="chart" title="A chart needs a time column and a number">
      <p>Each value of a text column gets a line of its own. For example:</p>
      <code>SELECT time_bucket('1 hour', ts), host, avg(usage) FROM cpu GROUP BY 1, 2</code>
    </Empty>
  );
}

/** Puts all lines into one panel if their sizes are alike, as for min, avg and max. Otherwise each value column gets a panel. */
function splitIntoPanels(series: Series[], columns: ChartColumns): Series[][] {
  const peaks = series.map(({ points }) => largest(points, (point) => Math.abs(point ?? 0)));
  const alike = columns.labels.length === 0 && Math.max(...peaks) <= 10 * Math.min(...peaks);
  return alike ? [series] : columns.values.map((column) => series.filter((line) => line.column === column));
}

function Chart({ result, initial }: { result: Result; initial: ChartColumns }) {
  const [chosen, setChosen] = useState(() => withIntegerLabels(result, initial));
  const data = useMemo(() => buildSeries(result.rows, chosen, result.times), [result, chosen]);
  const panels = useMemo(() => splitIntoPanels(data.series, chosen), [data, chosen]);
  const timeColumns = columnsWhere(result.columns, isTimeType);

  // A column is either a value or a label, so choosing one role takes the other away.
  function toggle(role: "values" | "labels", column: number) {
    const without = (list: number[]) => list.filter((other) => other !== column);
    const next = { ...chosen, values: without(chosen.values), labels: without(chosen.labels) };
    if (!chosen[role].includes(column)) next[role] = [...next[role], column].sort((a, b) => a - b);
    setChosen(next);
  }

  const chips = (label: string, offered: number[], pressed: number[], onClick: (column: number) => void) =>
    offered.length > 0 && (
      <fieldset class="chips" aria-label={label}>
        <span class="muted">{label}</span>
        {offered.map((i) => (
          <button key={i} type="button" aria-pressed={pressed.includes(i)} onClick={() => onClick(i)}>
            {result.columns[i]?.name}
          </button>
        ))}
      </fieldset>
    );
  const valueColumns = columnsWhere(result.columns, isNumericType);
  // An integer can be a label, such as a sensor's ID, if another column is left to draw.
  const isIntegerLabel = (type: string) => isIntegerType(type) && valueColumns.length > 1;
  const labelColumns = columnsWhere(
    result.columns,
    (type) => isIntegerLabel(type) || !(isTimeType(type) || isNumericType(type)),
  );

  return (
    <div class="chart">
      <div class="chart-controls">
        {timeColumns.length > 1 && chips("Time", timeColumns, [chosen.time], (time) => setChosen({ ...chosen, time }))}
        {chips("Values", valueColumns, chosen.values, (i) => toggle("values", i))}
        {chips("Split by", labelColumns, chosen.labels, (i) => toggle("labels", i))}
        {data.labelCount > maxSeries && (
          <Badge tone="warn">
            Showing the first {maxSeries} of {formatCount(data.labelCount)} series
          </Badge>
        )}
        {data.duplicates > 0 && (
          <Badge tone="warn">{plural(data.duplicates, "row")} hidden by a later row with the same time</Badge>
        )}
      </div>
      {data.series.length === 0 ? (
        <Empty
          icon="chart"
          title={chosen.values.length === 0 ? "Choose a value to draw" : "No row has a time to draw"}
        />
      ) : (
        panels.map((lines) => (
          <Panel
            key={lines[0]?.column}
            times={data.times}
            lines={lines}
            columns={result.columns}
            titled={panels.length > 1}
          />
        ))
      )}
    </div>
  );
}

interface PanelProps {
  times: number[];
  lines: Series[];
  columns: Column[];
  titled: boolean;
}

function Panel({ times, lines, columns, titled }: PanelProps) {
  const title = [...new Set(lines.map((line) => columns[line.column]?.name))].join(", ");
  const data = useMemo((): uPlot.AlignedData => [times, ...lines.map((line) => line.points)], [times, lines]);
  const options = useCallback(
    (): PlotOptions => ({
      cursor: { y: false, sync: { key: "result" }, focus: { prox: 16 } },
      focus: { alpha: 0.35 },
      // A single point has no range of its own.
      scales: { x: { range: (_, min, max) => (times.length > 1 ? [min, max] : [min - 60, min + 60]) } },
      series: [
        { label: "Time (UTC)", value: (_, time) => (time === null ? "" : formatTime(time)) },
        ...lines.map((line, i): uPlot.Series => {
          const color = resolveColor(seriesColor(i));
          return {
            label: line.label || columns[line.column]?.name,
            stroke: color,
            fill: lines.length === 1 ? color.replace("rgb(", "rgba(").replace(")", ", 0.1)") : undefined,
            width: 1.5,
            dash: repeatsColor(i) ? [6, 4] : undefined,
            points: linePoints(color),
            value: (_, value) => (typeof value === "number" ? legendNumber.format(value) : ""),
          };
        }),
      ],
    }),
    [times, lines, columns],
  );
  return (
    <div class="chart-panel">
      {titled && <h3>{title}</h3>}
      <Plot label={`Chart of ${title}`} data={data} options={options} />
    </div>
  );
}
