import { useMemo, useState } from "preact/hooks";
import type { QueryResponse, Result } from "../../api/types";
import { Icon } from "../../components/Icon";
import { Alert, Empty } from "../../components/states";
import { Badge, Choice } from "../../components/widgets";
import { toCsv } from "../../lib/csv";
import { formatDuration, plural } from "../../lib/format";
import { readPlan } from "../../lib/plan";
import { defaultChartColumns } from "../../lib/series";
import { PlanTree } from "./PlanTree";
import { ResultChart } from "./ResultChart";
import { ResultGrid } from "./ResultGrid";

const views = ["Table", "Chart"] as const;
export type View = (typeof views)[number];

const queryCanceled = "57014";
const outputCut = { message: "The output is too long, so some results or notices are left out." };

function downloadCsv(result: Result) {
  const link = document.createElement("a");
  // The byte order mark makes Excel read the file as UTF-8.
  link.href = URL.createObjectURL(new Blob(["\uFEFF", toCsv(result)], { type: "text/csv" }));
  link.download = "fasti-result.csv";
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

interface Props {
  response: QueryResponse;
  /** The view that the user chose last. A result that cannot be charted starts as a table anyway. */
  view: View;
  onView: (view: View) => void;
}

/** Shows everything that one run returned: its error, its notices, and one of its results. */
export function Output({ response, view, onView }: Props) {
  const { results, notices, error } = response;
  const [index, setIndex] = useState(() => {
    const lastWithRows = results.findLastIndex((result) => result.columns.length > 0);
    return lastWithRows >= 0 ? lastWithRows : results.length - 1;
  });
  const [viewChosen, setViewChosen] = useState(false);
  const result = results[index];
  const plan = useMemo(() => result && readPlan(result), [result]);
  const hasRows = result !== undefined && result.columns.length > 0 && !plan;
  const shownView = viewChosen || (result && defaultChartColumns(result.columns)) ? view : "Table";

  function chooseView(next: View) {
    setViewChosen(true);
    onView(next);
  }

  function body(shown: Result) {
    if (plan) return <PlanTree key={index} plan={plan} />;
    if (!hasRows) return error ? null : <Empty icon="check" title={shown.tag || "Done"} />;
    return shownView === "Chart" ? (
      <ResultChart key={index} result={shown} />
    ) : (
      <ResultGrid key={index} result={shown} />
    );
  }

  return (
    <>
      <div class="messages">
        {error && <Alert message={error} tone={error.code === queryCanceled ? "warn" : "bad"} />}
        {response.truncated && <Alert message={outputCut} tone="warn" />}
        {notices.map((notice, i) => (
          <Alert key={i} message={notice} tone={notice.severity === "WARNING" ? "warn" : "info"} />
        ))}
      </div>
      {!result && !error && <Empty icon="query" title="The text has no statement" />}
      {result && (
        <div class="toolbar">
          {hasRows && <Choice label="View" options={views} value={shownView} onChange={chooseView} />}
          {results.length > 1 && (
            <select aria-label="Result" value={index} onChange={(event) => setIndex(Number(event.currentTarget.value))}>
              {results.map(({ tag }, i) => (
                <option key={i} value={i}>
                  {i + 1} of {results.length}: {tag}
                </option>
              ))}
            </select>
          )}
          <span class="muted summary" role="status">
            {hasRows ? plural(result.rows.length, "row") : result.tag} · {formatDuration(response.elapsedMs)}
          </span>
          {result.truncated && <Badge tone="warn">More rows exist: the result was cut at the limit</Badge>}
          <span class="spacer" />
          {hasRows && (
            <button type="button" aria-label="Download CSV" onClick={() => downloadCsv(result)}>
              <Icon name="download" /> CSV
            </button>
          )}
        </div>
      )}
      {result && body(result)}
    </>
  );
}
