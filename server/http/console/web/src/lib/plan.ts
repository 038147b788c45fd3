// Reads the output of EXPLAIN (FORMAT JSON).
import type { Result } from "../api/types";
import { sum } from "./format";

export interface PlanStep {
  title: string;
  /** The table, index or function that the step reads. */
  target: string;
  properties: [name: string, value: string][];
  estimatedRows?: number;
  /** The average number of rows of one loop. */
  actualRows?: number;
  /** How often the step ran, by all workers together. */
  loops: number;
  /** The step's cost, or with ANALYZE its milliseconds, including its inputs. */
  total: number;
  /** The part of total that the inputs do not account for. */
  own: number;
  inputs: PlanStep[];
}

export interface Plan {
  root: PlanStep;
  analyzed: boolean;
  planningMs?: number;
  executionMs?: number;
}

type Fields = Record<string, unknown>;

// These fields have a place of their own in the tree, or say nothing that the tree does not show.
const shownElsewhere =
  /^(Node Type|Plans|Parent Relationship|(Relation|Index) Name|Alias|(Startup|Total) Cost|Plan (Rows|Width)|Actual (Rows|Loops|Startup Time|Total Time))$/;

const isFields = (value: unknown): value is Fields => typeof value === "object" && value !== null;
const asNumber = (value: unknown) => (typeof value === "number" ? value : undefined);

function describe(value: unknown): string {
  if (Array.isArray(value)) return value.map(describe).join(", ");
  return isFields(value) ? JSON.stringify(value) : String(value);
}

const loopsOf = (fields: Fields | undefined) => asNumber(fields?.["Actual Loops"]) ?? 1;

/** Reads a step that the given number of workers ran at the same time. */
function readStep(fields: Fields, analyzed: boolean, workers = 1): PlanStep {
  const children: unknown[] = Array.isArray(fields.Plans) ? fields.Plans : [];
  const loops = loopsOf(fields);
  // EXPLAIN gives the time of one loop. Loops add up, except that those of a Gather's input overlap.
  const gathers = describe(fields["Node Type"]).startsWith("Gather") && loops > 0;
  const inputs = children
    .filter(isFields)
    .map((child) => readStep(child, analyzed, gathers ? Math.max(1, (workers * loopsOf(child)) / loops) : workers));
  const total = analyzed
    ? (asNumber(fields["Actual Total Time"]) ?? 0) * Math.max(1, loops / workers)
    : (asNumber(fields["Total Cost"]) ?? 0);
  const names = [fields["Relation Name"], fields.Alias, fields["Index Name"]].filter((name) => name !== undefined);
  return {
    title: describe(fields["Node Type"]),
    target: [...new Set(names)].map(describe).join(" · "),
    properties: Object.entries(fields)
      .filter(([name]) => !shownElsewhere.test(name))
      .map(([name, value]) => [name, describe(value) + (/(Memory|Disk) Usage$/.test(name) ? " kB" : "")]),
    estimatedRows: asNumber(fields["Plan Rows"]),
    actualRows: asNumber(fields["Actual Rows"]),
    loops,
    total,
    own: Math.max(0, total - sum(inputs, (input) => input.total)),
    inputs,
  };
}

/** Returns the plan that a result holds, or null if the result is not a plan in JSON. */
export function readPlan(result: Result): Plan | null {
  if (result.columns.length !== 1 || result.columns[0]?.name !== "QUERY PLAN") return null;
  let parsed: unknown;
  try {
    parsed = JSON.parse(result.rows.map((row) => row[0]).join("\n"));
  } catch {
    return null;
  }
  const top: unknown = Array.isArray(parsed) ? parsed[0] : null;
  if (!isFields(top) || !isFields(top.Plan)) return null;
  const analyzed = "Actual Total Time" in top.Plan;
  return {
    root: readStep(top.Plan, analyzed),
    analyzed,
    planningMs: asNumber(top["Planning Time"]),
    executionMs: asNumber(top["Execution Time"]),
  };
}
