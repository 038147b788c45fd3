// What the output pane shows before the first result, and while a statement runs.
import { useEffect, useState } from "preact/hooks";
import { Empty } from "../../components/states";
import { isTimeType, previewSql, tableLabel } from "../../lib/sql";
import { isSystemSchema, type Relation } from "./catalog";
import { typedName } from "./completion";
import { openInEditor } from "./editorRequests";
import { modifierKey } from "./Toolbar";

interface Example {
  title: string;
  sql: string;
  chart?: boolean;
}

// An example runs with one click, so it must not reach the functions or views of the database's owner.
const generatedSeries: Example = {
  title: "Chart generated data",
  chart: true,
  sql: `SELECT pg_catalog.date_trunc('minute', pg_catalog.now()) - i * interval '1 minute' AS ts, 'host-' || h AS host,
       20 * h + 10 * pg_catalog.sin(i / 12.0 + h) + 4 * pg_catalog.random() AS usage
FROM pg_catalog.generate_series(0, 180) AS i, pg_catalog.generate_series(1, 3) AS h;`,
};

const tableSizes: Example = {
  title: "List tables by size",
  sql: `SELECT table_name, rows, pg_catalog.pg_size_pretty(bytes) AS size FROM fasti.tables
WHERE pg_catalog.has_schema_privilege(table_schema, 'USAGE')
  AND pg_catalog.has_any_column_privilege(table_id::pg_catalog.oid, 'SELECT')
ORDER BY bytes DESC;`,
};

function examplesFor(relations: Relation[]): Example[] {
  const own = relations.filter((relation) => !relation.isView && !isSystemSchema(relation.schema));
  for (const table of own.sort((a, b) => b.estimatedRows - a.estimatedRows)) {
    const time = table.columns.find((column) => isTimeType(column.type));
    if (!time) continue;
    const perHour = `SELECT pg_catalog.date_trunc('hour', ${typedName(time.name)}) AS hour, pg_catalog.count(*)
FROM ${typedName(table.schema)}.${typedName(table.name)}
GROUP BY 1 ORDER BY 1 DESC LIMIT 1000;`;
    return [
      { title: `Preview ${tableLabel(table)}`, sql: previewSql(table) },
      { title: `Chart ${tableLabel(table)} by hour`, sql: perHour, chart: true },
      tableSizes,
    ];
  }
  return [generatedSeries, tableSizes];
}

export function Welcome({ relations, onChart }: { relations?: Relation[]; onChart: () => void }) {
  function tryExample({ sql, chart }: Example) {
    if (chart) onChart();
    openInEditor(sql, { run: true });
  }
  return (
    <Empty icon="query" title="Run a statement to see its result">
      <p>
        <kbd>{modifierKey} Enter</kbd> runs the statement at the cursor. <kbd>Ctrl Space</kbd> completes names.
      </p>
      <div class="examples">
        {relations &&
          examplesFor(relations).map((example) => (
            <button key={example.title} type="button" onClick={() => tryExample(example)}>
              {example.title}
            </button>
          ))}
      </div>
    </Empty>
  );
}

export function Running() {
  const [elapsedMs, setElapsedMs] = useState(0);
  useEffect(() => {
    const started = performance.now();
    const timer = setInterval(() => setElapsedMs(performance.now() - started), 100);
    return () => clearInterval(timer);
  }, []);
  return (
    <div class="running loading">
      <span class="spinner" /> Running for {(elapsedMs / 1000).toFixed(1)} s
    </div>
  );
}
