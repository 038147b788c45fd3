// Finds where the lines of a chart lack buckets. All times are Unix seconds in ascending order.

/** A value, null where the line is interrupted, or undefined where the line passes by without a row. */
export type Point = number | null | undefined;

/** Months differ in length by up to 11 %, and days by 9 % when the clocks change. */
const tolerance = 0.12;

/** Returns the sorted distances between neighbours, in whole microseconds so that they compare exactly. */
function distancesOf(lines: number[][]): number[] {
  const distances = lines.flatMap((times) =>
    times.slice(1).map((time, i) => Math.round((time - (times[i] ?? 0)) * 1e6)),
  );
  return distances.sort((a, b) => a - b);
}

/** Returns the shortest distance if it divides all others, and is too common to come from a stray row. */
function exactWidth(distances: number[]): number | undefined {
  const [width] = distances;
  if (!width || distances[Math.floor(distances.length / 10)] !== width) return undefined;
  return distances.every((distance) => distance % width === 0) ? width : undefined;
}

/** Returns the median distance if at least half of the distances are close to it. */
function typicalWidth(distances: number[]): number | undefined {
  const median = distances[Math.floor((distances.length - 1) / 2)];
  if (!median) return undefined;
  const close = distances.filter((distance) => Math.abs(distance - median) <= tolerance * median);
  return 2 * close.length >= distances.length ? median : undefined;
}

/** Guesses the width of each line's buckets. It is Infinity for irregular events, which have no gaps. */
export function guessWidths(lines: number[][]): number[] {
  const shared = exactWidth(distancesOf(lines));
  return lines.map((times) => (shared ?? typicalWidth(distancesOf([times])) ?? Infinity) / 1e6);
}

/** Maps the last time before each gap to the time of the first missing bucket. */
export function findGaps(times: number[], width: number): Map<number, number> {
  const before = times.filter((time, i) => (times[i + 1] ?? time) - time > 1.5 * width);
  return new Map(before.map((time) => [time, time + width]));
}

/** Returns the positions of the values that have no neighbour to draw a line to. */
export function isolatedPoints(points: Point[]): number[] {
  const own = points.flatMap((point, i) => (point === undefined ? [] : [i]));
  const hasValue = (k: number) => typeof points[own[k] ?? -1] === "number";
  return own.filter((_, k) => hasValue(k) && !hasValue(k - 1) && !hasValue(k + 1));
}
