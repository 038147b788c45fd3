// Arranges the rows of fasti.node_history on a time axis.

export type Measure =
  | "statements_per_second"
  | "errors_per_second"
  | "mean_ms"
  | "p99_ms"
  | "cpu_cores"
  | "memory_bytes"
  | "disk_free_bytes";

/** A row of fasti.node_history. Its time and the time of the query are Unix seconds. */
export type Sample = { node_id: string; at: string; now: string } & Partial<Record<Measure, string | null>>;

export const samplesSql = `
SELECT node_id, date_part('epoch', time) AS at, date_part('epoch', now())::int8 AS now, statements_per_second::float4,
       errors_per_second::float4, mean_ms::float4, p99_ms::float4, cpu_cores::float4, memory_bytes, disk_free_bytes
FROM fasti.node_history`;

export const sampleSeconds = 10;
const samplesPerHour = 3600 / sampleSeconds;

export interface Hour {
  times: number[];
  /** Each node has one element for each time. */
  nodes: { node: string; samples: (Sample | undefined)[] }[];
}

/** Adds new samples and drops those older than an hour. A node that has failed thus keeps the line that led up to it. */
export function advanceHour(hour: Hour, rows: Sample[]): Hour {
  if (!rows[0]) return hour;
  const first = Math.floor(Number(rows[0].now) / sampleSeconds) - samplesPerHour + 1;
  const times = Array.from({ length: samplesPerHour }, (_, i) => (first + i) * sampleSeconds);
  const byNode = new Map<string, (Sample | undefined)[]>();
  for (const sample of [...hour.nodes.flatMap((node) => node.samples), ...rows]) {
    const position = Number(sample?.at) / sampleSeconds - first;
    if (!sample || position < 0 || position >= samplesPerHour) continue;
    const samples = byNode.get(sample.node_id) ?? times.map((): Sample | undefined => undefined);
    samples[position] = sample;
    byNode.set(sample.node_id, samples);
  }
  // The axis of a new cluster starts with five minutes, so that its first samples can be read.
  const start = Math.min(
    samplesPerHour - 300 / sampleSeconds,
    ...[...byNode.values()].map((own) => own.findIndex(Boolean)),
  );
  const nodes = [...byNode].map(([node, samples]) => ({ node, samples: samples.slice(start) }));
  return { times: times.slice(start), nodes: nodes.sort((a, b) => Number(a.node) - Number(b.node)) };
}

/** Returns one line for each node, with null where it has no value. */
export function linesOf(hour: Hour, measure: Measure): (number | null)[][] {
  return hour.nodes.map(({ samples }) => samples.map((sample) => (sample?.[measure] ? Number(sample[measure]) : null)));
}
