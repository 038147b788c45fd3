import { DataTable, type Field, numberField, textField } from "../../components/DataTable";
import { Alert, Loaded } from "../../components/states";
import { Badge, Card } from "../../components/widgets";
import { useRows } from "../../hooks/useRows";
import { databaseHref } from "../../lib/database";
import { formatBytes } from "../../lib/format";

interface Database {
  name: string;
  owner: string;
  is_current: string;
  is_template: string;
  may_connect: string;
  sessions: string | null;
  commits: string | null;
  rollbacks: string | null;
}

const databasesSql = `
SELECT d.datname AS name, pg_get_userbyid(datdba) AS owner, d.datname = current_database() AS is_current,
       datistemplate AS is_template, datallowconn AND has_database_privilege(d.oid, 'CONNECT') AS may_connect,
       numbackends AS sessions, xact_commit AS commits, xact_rollback AS rollbacks
FROM pg_database d LEFT JOIN pg_stat_database s ON s.datid = d.oid ORDER BY datistemplate, 1`;

// Sizes are read separately, because they are slower and fail while a group has no leader.
const sizesSql = `
SELECT datname AS name, pg_database_size(oid) AS bytes FROM pg_database WHERE has_database_privilege(oid, 'CONNECT')`;

function DatabaseName({ database }: { database: Database }) {
  return (
    <span class="badges">
      {database.may_connect === "t" ? (
        <a href={databaseHref(database.name, "#/tables")}>{database.name}</a>
      ) : (
        database.name
      )}
      {database.is_current === "t" && <Badge tone="info">current</Badge>}
      {database.is_template === "t" && <Badge>template</Badge>}
      {database.may_connect !== "t" && <Badge>no access</Badge>}
    </span>
  );
}

export function DatabasesPage() {
  const databases = useRows<Database>(databasesSql, { refreshMs: 5000 });
  const sizes = useRows<{ name: string; bytes: string | null }>(sizesSql, { refreshMs: 10_000 });
  const bytes = new Map(sizes.rows?.map((row) => [row.name, row.bytes]));
  const fields: Field<Database>[] = [
    { title: "Database", sortKey: (d) => d.name, cell: (d) => <DatabaseName database={d} /> },
    textField("Owner", (d) => d.owner),
    numberField("Sessions", (d) => d.sessions),
    numberField("Commits", (d) => d.commits),
    numberField("Rollbacks", (d) => d.rollbacks),
    numberField("Size", (d) => bytes.get(d.name) ?? null, formatBytes),
  ];
  return (
    <div class="page">
      <h1>Databases</h1>
      <Card title="All databases" note="Each node counts transactions from its start.">
        {sizes.error && !databases.error && <Alert message={sizes.error} />}
        <Loaded from={databases}>{(rows) => <DataTable rows={rows} fields={fields} rowKey={(d) => d.name} />}</Loaded>
      </Card>
    </div>
  );
}
