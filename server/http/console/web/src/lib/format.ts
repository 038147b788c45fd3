type Numeric = number | string;

const grouped = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const threeDigits = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const allDigits = new Intl.NumberFormat("en", { maximumSignificantDigits: 15 });
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 4 });

export function formatCount(n: Numeric): string {
  return grouped.format(Number(n));
}

export function formatCompact(n: number): string {
  return compact.format(n);
}

/** Labels the ticks of an axis. Where that would give two of them the same label, it writes all digits. */
export function formatTicks(ticks: number[], format: (value: number) => string): string[] {
  const labels = ticks.map(format);
  const shown = labels.filter((label) => label !== "");
  if (new Set(shown).size === shown.length) return labels;
  return ticks.map((tick, i) => (labels[i] ? allDigits.format(tick) : ""));
}

export function plural(n: Numeric, noun: string): string {
  return `${formatCount(n)} ${noun}${Number(n) === 1 ? "" : "s"}`;
}

/** Uses the units of pg_size_pretty, where 1 kB is 1024 bytes. */
export function formatBytes(bytes: Numeric): string {
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  let size = Number(bytes);
  let unit = 0;
  for (; size >= 1000 && unit < units.length - 1; unit++) size /= 1024;
  return `${threeDigits.format(size)} ${units[unit]}`;
}

const durationUnits = [
  ["d", 86_400_000],
  ["h", 3_600_000],
  ["min", 60_000],
  ["s", 1000],
  ["ms", 1],
] as const;

export function formatDuration(milliseconds: Numeric): string {
  const ms = Number(milliseconds);
  if (ms === 0) return "0 ms";
  const [unit, size] = durationUnits.find(([, size]) => ms >= size) ?? ["µs", 0.001];
  return `${threeDigits.format(ms / size)} ${unit}`;
}

export function sum<T>(items: readonly T[], value: (item: T) => Numeric | null): number {
  return items.reduce((total, item) => total + Number(value(item)), 0);
}

/** Returns the largest value, or 0 if none is positive. Unlike Math.max, it takes any number of items. */
export function largest<T>(items: readonly T[], value: (item: T) => Numeric | null): number {
  return items.reduce((max, item) => Math.max(max, Number(value(item))), 0);
}

/** Spells out the clock part of an interval: "00:15:00" becomes "15 min". */
export function formatInterval(interval: string): string {
  return interval.replace(/(\d+):(\d\d):(\d\d(?:\.\d+)?)$/, (_, ...parts: string[]) =>
    ["h", "min", "s"].flatMap((unit, i) => (Number(parts[i]) > 0 ? `${Number(parts[i])} ${unit}` : [])).join(" "),
  );
}
