import type { QueryResponse } from "../../api/types";
import { plural } from "../../lib/format";
import { splitStatements } from "./statements";

// The text has to decide, because ROLLBACK TO has the same tag as ROLLBACK, and a long script's tags are cut off.
const endsTransaction = /^(commit|end|abort|prepare transaction|rollback(?!( work| transaction)? to\b))\b/;

/** Takes out the results that the error of a script has rolled back, and says so. */
export function withoutRolledBack(sql: string, response: QueryResponse): QueryResponse {
  const { error, results, notices, completed = 0 } = response;
  if (!error || response.transaction !== "idle") return response;
  // After these errors the outcome is unknown.
  if (error.severity === "FATAL" || /^(08|40003)/.test(error.code ?? "")) return response;
  const done = splitStatements(sql).slice(0, completed);
  const kept = done.findLastIndex(({ head }) => endsTransaction.test(head)) + 1;
  if (kept === completed) return response;
  const message = `The error has rolled back ${plural(completed - kept, "statement")} before it.`;
  const detail = kept > 0 ? "The results up to the end of the last earlier transaction are shown." : undefined;
  return {
    ...response,
    results: results.slice(0, kept),
    truncated: response.truncated && (kept > results.length || completed === results.length),
    notices: [{ severity: "WARNING", message, detail }, ...notices],
  };
}
