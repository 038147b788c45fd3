// Finds the statements in the editor's text. CodeMirror's syntax tree is not used for this, because it
// misses a comment that follows an operator, and could cut a statement off before its WHERE clause.
import type { EditorState } from "@codemirror/state";

export interface Span {
  from: number;
  to: number;
}

// A token by PostgreSQL's rules. A token that is not closed reaches to the end of the text.
const token = new RegExp(
  [
    /--[^\n\r]*/, // a line comment
    /\/\*/, // the start of a block comment
    /[eE]'(?:[^'\\]+|\\[\s\S]|'')*'?/, // a string with backslash escapes
    /'[^']*'?|"[^"]*"?/, // a string or a quoted name; a doubled quote simply starts the next token
    /(\$(?:[A-Za-z_\u0080-\uffff][\w\u0080-\uffff]*)?\$)[\s\S]*?(?:\1|$)/, // a dollar-quoted string
    /[A-Za-z_\u0080-\uffff][\w$\u0080-\uffff]*/, // a word
    /\S/,
  ]
    .map((part) => part.source)
    .join("|"),
  "g",
);

/** Returns the end of the block comment whose content starts at an offset. Block comments nest. */
function blockCommentEnd(text: string, offset: number): number {
  const delimiter = /\/\*|\*\//g;
  delimiter.lastIndex = offset;
  for (let depth = 1; depth > 0;) {
    const found = delimiter.exec(text);
    if (!found) return text.length;
    depth += found[0] === "/*" ? 1 : -1;
  }
  return delimiter.lastIndex;
}

/** Follows the tokens of a statement, and knows where a semicolon belongs to the body of a routine or a rule. */
class Nesting {
  readonly head: string[] = [];
  private previous = "";
  private parentheses = 0;
  private atomic = false;

  add(word: string) {
    if (this.head.length < 3) this.head.push(word);
    if (word === "(") this.parentheses++;
    else if (word === ")") this.parentheses--;
    else if (word === "atomic" && this.previous === "begin") this.atomic = true;
    // The END of a CASE follows an expression instead.
    else if (word === "end" && (this.previous === ";" || this.previous === "atomic")) this.atomic = false;
    this.previous = word;
  }

  get inBody(): boolean {
    return this.head[0] === "create" && (this.atomic || this.parentheses > 0);
  }
}

export interface Statement extends Span {
  /** The first three tokens in lower case, with spaces between them. */
  head: string;
}

/** Returns each statement from its first token to its semicolon, or to its last token if it has none. */
export function splitStatements(text: string): Statement[] {
  const statements: Statement[] = [];
  let current: Statement | undefined;
  let nesting = new Nesting();
  token.lastIndex = 0;
  for (let found = token.exec(text); found; found = token.exec(text)) {
    if (found[0] === "/*") {
      token.lastIndex = blockCommentEnd(text, token.lastIndex);
    } else if (!found[0].startsWith("--") && (current || found[0] !== ";")) {
      if (!current) {
        current = { from: found.index, to: found.index, head: "" };
        statements.push(current);
        nesting = new Nesting();
      }
      current.to = token.lastIndex;
      nesting.add(found[0].toLowerCase());
      current.head = nesting.head.join(" ");
      if (found[0] === ";" && !nesting.inBody) current = undefined;
    }
  }
  return statements;
}

/**
 * Returns the statement at the cursor, or the first one of the selection. Between two statements it
 * returns the earlier one, because the cursor is there after the user has typed a semicolon.
 */
export function statementAtCursor(state: EditorState): Span | null {
  const { from: cursor, empty } = state.selection.main;
  const statements = splitStatements(state.doc.toString());
  if (!empty) return statements.find((s) => s.to > cursor) ?? null;
  // A cursor in the indentation of a statement's first line belongs to that statement.
  const line = state.doc.lineAt(cursor);
  const onLine = statements.filter((s) => s.to > line.from && s.from <= line.to);
  const candidates = onLine.length > 0 ? onLine : statements;
  return candidates.findLast((s) => s.from <= cursor) ?? candidates[0] ?? null;
}

/** Removes a leading EXPLAIN and its options, so that the console can add its own. */
export function withoutExplain(sql: string): string {
  return sql.replace(/^explain\b\s*(\((?!\s*(select|with|values)\b)[^)]*\)\s*|((analy[sz]e|verbose)\s+)*)/i, "");
}
