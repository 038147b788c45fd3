import { useCallback, useMemo, useRef, useState } from "preact/hooks";
import type uPlot from "uplot";
import { linePoints, Plot, type PlotOptions } from "../../components/Plot";
import { Loaded } from "../../components/states";
import { Card, Choice } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { nodeColor, repeatsColor, resolveColor } from "../../lib/colors";
import { formatBytes, formatCompact, formatDuration } from "../../lib/format";
import { formatTime } from "../../lib/time";
import { advanceHour, type Hour, linesOf, type Measure, type Sample, sampleSeconds, samplesSql } from "./samples";

const latencies = ["99th percentile", "Mean"] as const;

export function LastHour() {
  const hour = useRef<Hour>({ times: [], nodes: [] });
  // The first sample of a new node is awaited more eagerly.
  const samples = useRows<Sample>(samplesSql, {
    refreshMs: hour.current.nodes.length > 0 ? sampleSeconds * 1000 : 2000,
  });
  hour.current = useMemo(() => advanceHour(hour.current, samples.rows ?? []), [samples.rows]);
  const [latency, setLatency] = useState<(typeof latencies)[number]>(latencies[0]);
  const chart = (title: string, measure: Measure, format: ChartProps["format"]) => (
    <Chart hour={hour.current} title={title} measure={measure} format={format} />
  );
  return (
    <Card
      title="Last hour"
      note="Each running node remembers its own samples."
      actions={<Choice label="Latency" options={latencies} value={latency} onChange={setLatency} />}
    >
      <Loaded from={samples}>
        {() =>
          hour.current.nodes.length === 0 ? (
            <p class="remark muted">The first sample is taken about {sampleSeconds} seconds after the start.</p>
          ) : (
            <div class="chart-grid">
              {chart("Statements per second", "statements_per_second", formatCompact)}
              {chart("Errors per second", "errors_per_second", formatCompact)}
              {chart(`Latency, ${latency.toLowerCase()}`, latency === "Mean" ? "mean_ms" : "p99_ms", formatDuration)}
              {chart("CPU cores in use", "cpu_cores", formatCompact)}
              {chart("Memory", "memory_bytes", formatBytes)}
              {chart("Free disk space", "disk_free_bytes", formatBytes)}
            </div>
          )
        }
      </Loaded>
    </Card>
  );
}

interface ChartProps {
  hour: Hour;
  title: string;
  measure: Measure;
  format: (value: number) => string;
}

function Chart({ hour, title, measure, format }: ChartProps) {
  const lines = useMemo(() => linesOf(hour, measure), [hour, measure]);
  const data = useMemo((): uPlot.AlignedData => [hour.times, ...lines], [hour, lines]);
  const nodes = hour.nodes.map(({ node }) => node);
  // Only another set of nodes rebuilds the chart, so that a refresh keeps its zoom and its hidden lines.
  const options = useCallback(
    (): PlotOptions => ({
      cursor: { y: false, sync: { key: "last hour" } },
      scales: { y: { range: (_, __, max) => [0, 1.1 * max || 1] } },
      series: [
        { label: "UTC", value: (_, time) => (time === null ? "" : formatTime(time).slice(-8)) },
        ...nodes.map((node): uPlot.Series => {
          const color = resolveColor(nodeColor(node));
          return {
            label: `node ${node}`,
            stroke: color,
            width: 1.5,
            dash: repeatsColor(Number(node) - 1) ? [6, 4] : undefined,
            points: linePoints(color),
            value: (_, value) => (typeof value === "number" ? format(value) : ""),
          };
        }),
      ],
    }),
    [nodes.join(), format],
  );
  return (
    <section class="chart-panel" aria-label={title}>
      <h3>{title}</h3>
      {lines.flat().some((value) => value !== null) ? (
        <Plot label={`Chart of ${title}`} data={data} options={options} formatY={format} />
      ) : (
        <p class="empty">Nothing was measured.</p>
      )}
    </section>
  );
}
