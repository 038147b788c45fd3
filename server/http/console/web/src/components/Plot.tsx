import { useContext, useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { ThemeContext } from "../hooks/useTheme";
import { resolveColor } from "../lib/colors";
import { formatBytes, formatCompact, formatTicks, largest } from "../lib/format";
import { isolatedPoints } from "../lib/gaps";

export type PlotOptions = Omit<uPlot.Options, "width" | "height">;

// Each row is a tick distance in seconds, the label, and the second line that a new year or a new day adds.
const timeLabels = [
  [365 * 86400, "{YYYY}", null, null, null, null, null, null, 1],
  [28 * 86400, "{MMM}", "\n{YYYY}", null, null, null, null, null, 1],
  [86400, "{MMM} {D}", "\n{YYYY}", null, null, null, null, null, 1],
  [60, "{HH}:{mm}", "\n{MMM} {D}, {YYYY}", null, "\n{MMM} {D}", null, null, null, 1],
  [1, "{HH}:{mm}:{ss}", "\n{MMM} {D}, {YYYY}", null, "\n{MMM} {D}", null, null, null, 1],
  [0.001, "{ss}.{fff}", "\n{MMM} {D}, {HH}:{mm}", null, null, null, "\n{HH}:{mm}", null, 1],
];

// Ticks at powers of two have round labels in kB, MB and GB.
const byteSteps = Array.from({ length: 53 }, (_, i) => 2 ** i);

function themedAxes(formatY: (value: number) => string, wholeNumbers: boolean): uPlot.Axis[] {
  const line = { stroke: resolveColor("var(--grid)"), width: 1 };
  const font = `11px ${getComputedStyle(document.body).fontFamily}`;
  const common = { stroke: resolveColor("var(--muted)"), font, grid: line, ticks: line };
  const label = (tick: number) => (wholeNumbers && !Number.isInteger(tick) ? "" : formatY(tick));
  return [
    { ...common, values: timeLabels, space: 80, size: 50 },
    {
      ...common,
      values: (_, ticks) => (formatY === formatCompact ? formatTicks(ticks, label) : ticks.map(label)),
      size: (_, labels) => Math.max(62, 20 + 7 * largest(labels ?? [], (text) => text.length)),
      ...(formatY === formatBytes && { incrs: byteSteps }),
    },
  ];
}

/** Marks all points of a sparse line. On a dense line it marks those between two gaps, which would be invisible. */
export function linePoints(color: string): uPlot.Series.Points {
  return {
    fill: color,
    size: 4,
    space: 24,
    filter: (chart, line, showsAll) => (showsAll ? null : isolatedPoints(Array.from(chart.data[line] ?? []))),
  };
}

interface Props {
  /** Describes the chart to a screen reader. */
  label: string;
  data: uPlot.AlignedData;
  /** Runs again when the theme changes. A new function rebuilds the chart, so callers memoize it. */
  options: () => PlotOptions;
  formatY?: (value: number) => string;
  /** Leaves out the labels of fractions on the y axis. */
  wholeNumbers?: boolean;
}

/** A uPlot chart with a time axis in UTC. It fills its box, with the legend below the plot. */
export function Plot({ label, data, options, formatY = formatCompact, wholeNumbers = false }: Props) {
  const box = useRef<HTMLElement>(null);
  const legend = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const [zoomed, setZoomed] = useState(false);
  const theme = useContext(ThemeContext);

  // A new theme rebuilds the chart, because its colours are fixed. New data does not: see the next effect.
  useEffect(() => {
    const element = box.current;
    if (!element) return;
    const size = () => ({ width: element.clientWidth, height: element.clientHeight });
    const own = options();
    const followReset = (event: string) => {
      if (event === "dblclick") setZoomed(false);
      return true;
    };
    const chart = new uPlot(
      {
        ...own,
        ...size(),
        axes: themedAxes(formatY, wholeNumbers),
        padding: [12, 24, 0, 0],
        tzDate: (seconds) => uPlot.tzDate(new Date(seconds * 1000), "Etc/UTC"),
        legend: { ...own.legend, mount: (_, table) => legend.current?.append(table) },
        hooks: {
          ...own.hooks,
          setSelect: [({ select }) => select.width > 0 && setZoomed(true)],
        },
        cursor: { ...own.cursor, sync: own.cursor?.sync && { ...own.cursor.sync, filters: { sub: followReset } } },
      },
      data,
      element,
    );
    plot.current = chart;
    setZoomed(false);
    chart.over.addEventListener("dblclick", () => setZoomed(false));
    const resize = new ResizeObserver(() => element.clientWidth > 0 && chart.setSize(size()));
    resize.observe(element);
    return () => {
      resize.disconnect();
      chart.destroy();
    };
  }, [options, formatY, wholeNumbers, theme]);

  useEffect(() => {
    const chart = plot.current;
    if (!chart || chart.data === data) return;
    // A refresh keeps the range that the user has zoomed into.
    chart.setData(data, !zoomed);
    if (zoomed) chart.redraw();
  }, [data]);

  // A double click resets the zoom too, and uPlot passes it on to the charts that share the cursor.
  const resetZoom = () => plot.current?.over.dispatchEvent(new MouseEvent("dblclick"));

  return (
    <div class="plot">
      {zoomed && (
        <button type="button" class="reset-zoom" onClick={resetZoom}>
          Reset zoom
        </button>
      )}
      <figure ref={box} aria-label={label} />
      <div ref={legend} class="plot-legend" />
    </div>
  );
}
