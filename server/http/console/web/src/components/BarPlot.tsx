import { useCallback, useMemo, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { resolveColor } from "../lib/colors";
import { largest } from "../lib/format";
import { Plot, type PlotOptions } from "./Plot";

/** A rectangle that spans a range of Unix seconds and a range of values. */
export interface Bar {
  from: number;
  to: number;
  low: number;
  high: number;
  color: string;
  /** Is shown while the pointer is over the bar. */
  description: string;
}

function drawBars(plot: uPlot, bars: Bar[]) {
  const { ctx, bbox } = plot;
  const pixel = uPlot.pxRatio;
  const colors = new Map([...new Set(bars.map((bar) => bar.color))].map((color) => [color, resolveColor(color)]));
  ctx.save();
  ctx.beginPath();
  ctx.rect(bbox.left, bbox.top, bbox.width, bbox.height);
  ctx.clip();
  for (const bar of bars) {
    const left = Math.round(plot.valToPos(bar.from, "x", true));
    const width = Math.round(plot.valToPos(bar.to, "x", true)) - left;
    const bottom = Math.round(plot.valToPos(bar.low, "y", true));
    const height = bottom - Math.round(plot.valToPos(bar.high, "y", true));
    // A gap separates neighbours, and a minimum size keeps a tiny or empty bar visible.
    const shownWidth = Math.max(2 * pixel, width - pixel);
    const shownHeight = Math.max(2 * pixel, height - pixel);
    ctx.fillStyle = colors.get(bar.color) ?? "";
    const x = Math.min(left, left + width - shownWidth);
    ctx.globalAlpha = shownWidth > 6 * pixel ? 0.55 : 0.9;
    ctx.fillRect(x, bottom - shownHeight, shownWidth, shownHeight);
    ctx.globalAlpha = 1;
    ctx.fillRect(x, bottom - shownHeight, shownWidth, 2 * pixel);
  }
  ctx.restore();
}

/** Returns the bar under the pointer, or else the top bar of the stack below the pointer. */
function barAtCursor(plot: uPlot, bars: Bar[]): Bar | undefined {
  const { left = -1, top = -1 } = plot.cursor;
  if (left < 0) return undefined;
  const within = (slack: number) =>
    bars.filter((bar) => bar.from <= plot.posToVal(left + slack, "x") && plot.posToVal(left - slack, "x") < bar.to);
  const exact = within(0);
  const stack = exact.length > 0 ? exact : within(3);
  return stack.find((bar) => plot.posToVal(top, "y") <= bar.high) ?? stack.at(-1);
}

interface Props {
  label: string;
  /** Bars that are stacked on each other must be in order from the bottom up. */
  bars: Bar[];
  from: number;
  to: number;
  formatY?: (value: number) => string;
}

/** Draws bars over a time axis. uPlot supplies the axes and the zoom; its own bars cannot differ in width. */
export function BarPlot({ label, bars, from, to, formatY }: Props) {
  const [description, setDescription] = useState<string>();
  const latest = useRef(bars);
  latest.current = bars;

  // The only series is invisible. It gives the axes their ranges.
  const data = useMemo((): uPlot.AlignedData => {
    const top = largest(bars, (bar) => bar.high);
    return [
      [from, to],
      [top, top],
    ];
  }, [bars, from, to]);

  const options = useCallback(
    (): PlotOptions => ({
      series: [{}, { paths: () => null, points: { show: false } }],
      scales: { y: { range: (_plot, _min, max) => [0, Math.max(1, max) * 1.05] } },
      legend: { show: false },
      cursor: { y: false, points: { show: false } },
      hooks: {
        draw: [(plot) => drawBars(plot, latest.current)],
        setCursor: [(plot) => setDescription(barAtCursor(plot, latest.current)?.description)],
      },
    }),
    [],
  );

  return (
    <div class="bar-plot">
      <Plot label={label} data={data} options={options} formatY={formatY} wholeNumbers />
      <p class={description ? "readout" : "readout muted"}>
        {description ?? "Point at a bar for details. Drag to zoom, and double-click to reset. Times are in UTC."}
      </p>
    </div>
  );
}
