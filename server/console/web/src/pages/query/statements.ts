// Finds the statements in the editor's text, with the syntax tree that CodeMirror keeps.
import { ensureSyntaxTree, syntaxTree } from "@codemirror/language";
import type { EditorState } from "@codemirror/state";

export interface Span {
  from: number;
  to: number;
}

/**
 * Returns the statement at the cursor. Between two statements it returns the earlier one, because
 * the cursor is there after the user has typed a semicolon.
 */
export function statementAtCursor(state: EditorState, parseMs = 0): Span | null {
  const tree = ensureSyntaxTree(state, state.doc.length, parseMs) ?? syntaxTree(state);
  // A partial tree could end in the middle of a statement, for example before its WHERE clause.
  if (tree.length < state.doc.length) return null;
  const { from: cursor, empty } = state.selection.main;
  const statements = tree.topNode.getChildren("Statement").filter((s) => state.sliceDoc(s.from, s.to) !== ";");
  const found = empty
    ? (statements.findLast((s) => s.from <= cursor) ?? statements[0])
    : statements.find((s) => s.to > cursor);
  return found ? { from: found.from, to: found.to } : null;
}

/** Removes a leading EXPLAIN and its options, so that the console can add its own. */
export function withoutExplain(sql: string): string {
  return sql.replace(/^explain\b\s*(\((?!\s*(select|with|values)\b)[^)]*\)\s*|((analy[sz]e|verbose)\s+)*)/i, "");
}
