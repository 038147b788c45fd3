import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import type { QueryResponse, Result } from "../../api/types";
import { Alert } from "../../components/states";
import { mayHoldPassword } from "../../lib/sql";
import { tabStore } from "../../lib/storage";
import { useCatalog } from "./catalog";
import { onEditorRequest } from "./editorRequests";
import { placeOfError, placeOfPosition } from "./errorPlace";
import { useHistory } from "./history";
import { Output, type View } from "./Output";
import { Sidebar } from "./Sidebar";
import { Splitter } from "./Splitter";
import { type Action, type Source, SqlEditor } from "./SqlEditor";
import { withoutExplain } from "./statements";
import { Toolbar } from "./Toolbar";
import { useSession } from "./useSession";
import { Running, Welcome } from "./Welcome";

const isNarrow = () => matchMedia("(max-width: 760px)").matches;
// CREATE TABLE AS and SELECT INTO have the tag of a query, but no columns.
const mayChangeCatalog = ({ tag, columns }: Result) =>
  columns.length === 0 && !/^(INSERT|UPDATE|DELETE|MERGE|BEGIN|SAVEPOINT|SET)/.test(tag);

/** Lets a key that is held down run a statement only once, in the editor and on a button. */
function ignoreRepeatedRun(event: KeyboardEvent) {
  const isShortcut = (event.ctrlKey || event.metaKey) && /^(Enter|e)$/i.test(event.key);
  if (event.repeat && (isShortcut || (event.key === "Enter" && event.target instanceof HTMLButtonElement))) {
    event.preventDefault();
    event.stopPropagation();
  }
}

interface Props {
  user: string;
  hidden: boolean;
  /** Is told whether the end of the session would roll back a transaction or cancel a statement. */
  onUnfinished: (unfinished: boolean) => void;
}

export function QueryPage({ user, hidden, onUnfinished }: Props) {
  const session = useSession();
  const catalog = useCatalog();
  const history = useHistory(user);
  const [output, setOutput] = useState<{ serial: number; response: QueryResponse }>();
  const [view, setView] = useState<View>("Table");
  const [running, setRunning] = useState(false);
  const [maxRows, setMaxRows] = useState(10_000);
  const [sidebarOpen, setSidebarOpen] = useState(() => !isNarrow());
  const [editorHeight, setEditorHeight] = useState(200);
  const editorBox = useRef<HTMLDivElement>(null);
  const editor = useRef<SqlEditor | null>(null);
  // Unlike running, this changes at once, so a repeated key press cannot send a statement twice.
  const busy = useRef(false);

  async function show(send: () => Promise<QueryResponse>): Promise<QueryResponse> {
    busy.current = true;
    setRunning(true);
    const response = await send();
    busy.current = false;
    setRunning(false);
    setOutput((old) => ({ serial: (old?.serial ?? 0) + 1, response }));
    if (response.truncated || response.results.some(mayChangeCatalog)) catalog.reload();
    return response;
  }

  async function run(source: Source) {
    const { error, elapsedMs, completed } = await show(() => session.run(source.sql, maxRows));
    editor.current?.markError(
      source,
      error && completed !== undefined ? placeOfError(source.sql, error, completed) : null,
    );
    history.add({ sql: source.sql.trim(), at: Date.now(), elapsedMs, failed: error !== undefined });
  }

  async function explain(source: Source, analyze: boolean) {
    const sql = `EXPLAIN (${analyze ? "ANALYZE, " : ""}FORMAT JSON) ${withoutExplain(source.sql)}`;
    const { error } = await show(() => (analyze ? session.runAndRollBack(sql) : session.run(sql)));
    const added = sql.length - source.sql.length;
    editor.current?.markError(source, error?.position ? placeOfPosition(source.sql, error.position - added) : null);
  }

  function perform(action: Action) {
    const source = editor.current?.source(action);
    if (!source || busy.current) return;
    void (action === "run" || action === "runAll" ? run(source) : explain(source, action === "analyze"));
  }

  // The editor is created once, and reaches the current state through this reference.
  const latestPerform = useRef(perform);
  latestPerform.current = perform;

  useLayoutEffect(() => {
    if (!editorBox.current) return;
    const draftKey = `draft.${user}`;
    const created = new SqlEditor({
      parent: editorBox.current,
      text: tabStore.get(draftKey) ?? "",
      onChange: (text) => tabStore.set(draftKey, mayHoldPassword(text) ? null : text),
      onAction: (action) => latestPerform.current(action),
    });
    editor.current = created;
    onEditorRequest((sql, runNow) => {
      created.append(sql);
      if (isNarrow()) setSidebarOpen(false);
      if (runNow) latestPerform.current("run");
    });
    return () => {
      onEditorRequest(undefined);
      created.destroy();
    };
  }, [user]);

  const unfinished = running || session.transaction !== "idle";
  useLayoutEffect(() => onUnfinished(unfinished), [unfinished, onUnfinished]);

  useEffect(() => editor.current?.setRelations(catalog.rows ?? []), [catalog.rows]);
  useEffect(() => {
    if (!hidden && !isNarrow()) editor.current?.focus();
  }, [hidden]);

  // An ordinary effect runs after the next frame, so a busy browser could miss an early Escape.
  useLayoutEffect(() => {
    if (!running || hidden) return;
    // This listener runs before the editor's, so it can leave alone an Escape that closes the list of completions.
    const cancelOnEscape = (event: KeyboardEvent) => {
      if (event.key === "Escape" && !editor.current?.isCompleting()) session.cancel();
    };
    addEventListener("keydown", cancelOnEscape, true);
    return () => removeEventListener("keydown", cancelOnEscape, true);
  }, [running, hidden, session.cancel]);

  return (
    <div class="query-page" hidden={hidden} onKeyDownCapture={ignoreRepeatedRun}>
      {sidebarOpen && <Sidebar catalog={catalog} history={history} onInsert={(text) => editor.current?.insert(text)} />}
      <div class="workspace">
        <Toolbar
          running={running}
          transaction={session.transaction}
          maxRows={maxRows}
          onMaxRows={setMaxRows}
          onAction={perform}
          onCancel={session.cancel}
          onEndTransaction={(sql) => busy.current || show(() => session.run(sql))}
          onToggleSidebar={() => setSidebarOpen(!sidebarOpen)}
        />
        <div class="editor" ref={editorBox} style={{ height: `${editorHeight}px` }} />
        <Splitter height={editorHeight} onChange={setEditorHeight} />
        <section class="output" aria-label="Output" aria-busy={running}>
          {output && <Output key={output.serial} response={output.response} view={view} onView={setView} />}
          {!output && session.lostWork && (
            <div class="messages">
              <Alert message={session.lostWork} tone="warn" />
            </div>
          )}
          {!output && <Welcome relations={catalog.rows} onChart={() => setView("Chart")} />}
          {running && <Running />}
        </section>
      </div>
    </div>
  );
}
