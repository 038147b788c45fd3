// Lets other pages hand a statement to the editor.
type Listener = (sql: string, run: boolean) => void;

let listener: Listener | undefined;

export function onEditorRequest(next: Listener | undefined) {
  listener = next;
}

/** Shows the editor with the statement selected. Only statements that the console itself wrote may set run. */
export function openInEditor(sql: string, { run = false } = {}) {
  location.hash = "#/query";
  listener?.(sql, run);
}
