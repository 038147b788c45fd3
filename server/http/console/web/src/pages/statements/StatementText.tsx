import { chosenDatabase } from "../../lib/database";
import { openInEditor } from "../query/editorRequests";

/** Shows the start of a statement. A click copies it into the editor, but does not run it. */
export function StatementText({ sql, database }: { sql: string | null; database?: string | null }) {
  if (!sql || sql === "<insufficient privilege>")
    return <span class="muted">Your role may not see this statement.</span>;
  const open = () => {
    const question = `This statement ran in the database ${database}. Open it in ${chosenDatabase()}?`;
    if (!database || database === chosenDatabase() || window.confirm(question)) openInEditor(sql);
  };
  return (
    <button type="button" class="statement" title="Open in the editor" onClick={open}>
      <code>{sql.slice(0, 1000)}</code>
    </button>
  );
}
