import { useState } from "preact/hooks";
import { ownStatementMark } from "../../api/client";
import { DataTable, type Field, numberField, textField } from "../../components/DataTable";
import { Empty, Loaded } from "../../components/states";
import { Card, Choice, Meter } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { formatCount, formatDuration, largest } from "../../lib/format";
import { StatementText } from "./StatementText";

/** A row of pg_stat_statements. */
interface Statistics {
  queryid: string | null;
  role: string;
  dbid: string;
  database: string | null;
  query: string | null;
  calls: string;
  rows: string;
  /** Rows examined for each row returned or changed. For each call, if there was no such row. */
  examined_per_row: string;
  total_exec_time: string;
  mean_exec_time: string;
  max_exec_time: string;
}

const rankings = {
  Mean: "mean_exec_time",
  Max: "max_exec_time",
  Total: "total_exec_time",
  Calls: "calls",
  Examined: "examined_per_row",
} as const;
type Ranking = keyof typeof rankings;
const rankingNames = Object.keys(rankings) as Ranking[];

const slowestSql = (ranking: Ranking) => `
SELECT queryid, pg_get_userbyid(userid) AS role, query, calls, rows, total_exec_time, mean_exec_time, max_exec_time,
       round(rows_examined::numeric / coalesce(nullif(rows, 0), calls), 1) AS examined_per_row,
       dbid, datname AS database
FROM pg_stat_statements LEFT JOIN pg_database d ON d.oid = dbid WHERE $1 OR strpos(query, $2) = 0
ORDER BY ${rankings[ranking]} DESC LIMIT 100`;

function fields(rows: Statistics[], ranking: Ranking): Field<Statistics>[] {
  const max = largest(rows, (row) => row[rankings[ranking]]);
  // Only the column that ranks the list has bars, and only that column is shown on a narrow screen.
  const measure = (name: Ranking): Field<Statistics> => {
    const title = name === "Examined" ? "Examined per row" : name;
    const format = name === "Calls" || name === "Examined" ? formatCount : formatDuration;
    const value = (row: Statistics) => row[rankings[name]];
    if (name !== ranking) return { ...numberField(title, value, format), class: "number wide-only" };
    return numberField(title, value, (n) => <Meter share={Number(n) / max}>{format(n)}</Meter>);
  };
  return [
    { title: "Statement", class: "fill", cell: (row) => <StatementText sql={row.query} database={row.database} /> },
    { title: "Role", class: "wide-only", sortKey: (row) => row.role, cell: (row) => row.role },
    { ...textField("Database", (row) => row.database), class: "wide-only" },
    ...rankingNames.map(measure),
    { ...numberField("Rows", (row) => row.rows), class: "number wide-only" },
  ];
}

export function SlowestStatements() {
  const [ranking, setRanking] = useState<Ranking>("Mean");
  const [includeOwn, setIncludeOwn] = useState(false);
  const slowest = useRows<Statistics>(slowestSql(ranking), {
    params: [String(includeOwn), ownStatementMark],
    refreshMs: 5000,
  });
  const actions = (
    <>
      <label class="check">
        <input type="checkbox" checked={includeOwn} onChange={() => setIncludeOwn(!includeOwn)} /> Include the console's
        own
      </label>
      <Choice label="Rank by" options={rankingNames} value={ranking} onChange={setRanking} />
    </>
  );
  return (
    <Card title="Slowest" note="The top 100 of pg_stat_statements." actions={actions}>
      <Loaded from={slowest}>
        {(rows) =>
          rows.length > 0 ? (
            <DataTable
              rows={rows}
              fields={fields(rows, ranking)}
              rowKey={(row) => `${row.role}/${row.dbid}/${row.queryid ?? rows.indexOf(row)}`}
              pageSize={25}
            />
          ) : (
            <Empty icon="statements" title="No statement has finished yet" />
          )
        }
      </Loaded>
    </Card>
  );
}
