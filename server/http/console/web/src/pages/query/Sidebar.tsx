import { useState } from "preact/hooks";
import { Icon, IconButton } from "../../components/Icon";
import { Empty, Loaded } from "../../components/states";
import { Choice, matchesSearch, Search } from "../../components/widgets";
import type { Rows } from "../../hooks/useRows";
import { formatDuration } from "../../lib/format";
import { previewSql, quoteTable, tableLabel } from "../../lib/sql";
import { isSystemSchema, type Relation } from "./catalog";
import { typedName } from "./completion";
import { openInEditor } from "./editorRequests";
import type { useHistory } from "./history";

type History = ReturnType<typeof useHistory>;
type Insert = (text: string) => void;

const tabs = ["Schema", "History"] as const;
const maxRelations = 300;
const historyTime = new Intl.DateTimeFormat("en", {
  month: "short",
  day: "numeric",
  hour: "2-digit",
  minute: "2-digit",
  hourCycle: "h23",
});

export function Sidebar({
  catalog,
  history,
  onInsert,
}: {
  catalog: Rows<Relation>;
  history: History;
  onInsert: Insert;
}) {
  const [tab, setTab] = useState<(typeof tabs)[number]>("Schema");
  const [search, setSearch] = useState("");
  return (
    <aside class="sidebar">
      <Choice label="Sidebar" options={tabs} value={tab} onChange={setTab} />
      <Search
        label={tab === "Schema" ? "Find a table or column" : "Find a statement"}
        value={search}
        onChange={setSearch}
      />
      <div class="sidebar-list">
        {tab === "Schema" ? (
          <Loaded from={catalog}>
            {(rows) => <SchemaList relations={rows} search={search} onInsert={onInsert} />}
          </Loaded>
        ) : (
          <HistoryList history={history} search={search} />
        )}
      </div>
    </aside>
  );
}

function SchemaList({ relations, search, onInsert }: { relations: Relation[]; search: string; onInsert: Insert }) {
  const found = relations.filter((r) =>
    [tableLabel(r), ...r.columns.map((c) => c.name)].some((n) => matchesSearch(n, search)),
  );
  const own = found.filter((relation) => !isSystemSchema(relation.schema));
  const system = found.filter((relation) => relation.schema === "fasti");
  const item = (relation: Relation, open: boolean) => (
    <RelationItem key={quoteTable(relation)} relation={relation} open={open} onInsert={onInsert} />
  );
  return (
    <div>
      <h3>Tables and views</h3>
      {own.slice(0, maxRelations).map((relation) => item(relation, own.length <= 3))}
      {own.length === 0 && <p class="muted">{search ? "Nothing matches." : "None yet. CREATE TABLE adds one."}</p>}
      {own.length > maxRelations && <p class="muted">Search to find the other {own.length - maxRelations}.</p>}
      {system.length > 0 && <h3>System views</h3>}
      {system.map((relation) => item(relation, false))}
    </div>
  );
}

function RelationItem({ relation, open, onInsert }: { relation: Relation; open: boolean; onInsert: Insert }) {
  const label = tableLabel(relation);
  return (
    <div class="relation">
      <details open={open}>
        <summary title={label}>
          <Icon name="chevron" /> <span>{label}</span>
        </summary>
        {relation.columns.map(({ name, type }) => (
          <button
            key={name}
            type="button"
            class="item"
            title={`Insert ${name}`}
            onClick={() => onInsert(typedName(name))}
          >
            <span>{name}</span> <small>{type.replace(/^_(.*)/, "$1[]")}</small>
          </button>
        ))}
      </details>
      <IconButton
        icon="run"
        label={`Show rows of ${label}`}
        onClick={() => openInEditor(previewSql(relation), { run: true })}
      />
    </div>
  );
}

function HistoryList({ history, search }: { history: History; search: string }) {
  if (history.entries.length === 0) {
    return (
      <Empty icon="clock" title="No history yet">
        This browser remembers the statements that you run.
      </Empty>
    );
  }
  const found = history.entries.filter((entry) => matchesSearch(entry.sql, search));
  return (
    <div class="history">
      {found.map(({ sql, at, elapsedMs, failed }) => (
        <button key={sql} type="button" class="item" onClick={() => openInEditor(sql)}>
          <code>{sql}</code>
          <small>
            {historyTime.format(at)} · {failed ? <span class="bad">failed</span> : formatDuration(elapsedMs)}
          </small>
        </button>
      ))}
      {found.length === 0 && <p class="muted">Nothing matches.</p>}
      <button type="button" class="more" onClick={history.clear}>
        Clear history
      </button>
    </div>
  );
}
