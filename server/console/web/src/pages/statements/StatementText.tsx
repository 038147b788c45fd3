import { openInEditor } from "../query/editorRequests";

/** Shows the start of a statement. A click copies it into the editor, but does not run it. */
export function StatementText({ sql }: { sql: string | null }) {
  if (!sql || sql === "<insufficient privilege>")
    return <span class="muted">Your role may not see this statement.</span>;
  return (
    <button type="button" class="statement" title="Open in the editor" onClick={() => openInEditor(sql)}>
      <code>{sql.slice(0, 1000)}</code>
    </button>
  );
}
