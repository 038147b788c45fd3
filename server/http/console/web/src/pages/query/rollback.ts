import type { QueryResponse } from "../../api/types";
import { plural } from "../../lib/format";

/** Takes out the results that the error of a script has rolled back, and says so. */
export function withoutRolledBack(response: QueryResponse): QueryResponse {
  const { error, results, notices } = response;
  if (!error || response.transaction !== "idle") return response;
  // After these errors the outcome is unknown, and a response that was cut may lack a COMMIT.
  if (error.severity === "FATAL" || /^(08|40003)/.test(error.code ?? "") || response.truncated) return response;
  const kept = results.findLastIndex(({ tag }) => /^(COMMIT|ROLLBACK|PREPARE TRANSACTION)$/.test(tag)) + 1;
  if (kept === results.length) return response;
  const message = `The error has rolled back ${plural(results.length - kept, "statement")} before it.`;
  const detail = kept > 0 ? `The results up to the last ${results[kept - 1]?.tag} are shown.` : undefined;
  return {
    ...response,
    results: results.slice(0, kept),
    notices: [{ severity: "WARNING", message, detail }, ...notices],
  };
}
