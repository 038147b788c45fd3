// Finds the part of an SQL text that an error is about.
import type { Message } from "../../api/types";
import { type Span, splitStatements } from "./statements";

const wordOrSign = /^(?:[\p{L}\p{N}_$]+|.)/su;

/** Returns the word at a position that the server has reported, or the last one if that is the end of the text. */
export function placeOfPosition(sql: string, position: number): Span | null {
  // The server counts characters, and JavaScript counts UTF-16 units.
  const from = Array.from(sql)
    .slice(0, position - 1)
    .join("").length;
  const end = splitStatements(sql).at(-1)?.to;
  if (position < 1 || end === undefined) return null;
  if (from < end) return { from, to: from + (wordOrSign.exec(sql.slice(from))?.[0].length ?? 1) };
  return {
    from: end - (/(?:[\p{L}\p{N}_$]{1,63}|.)$/su.exec(sql.slice(Math.max(0, end - 63), end))?.[0].length ?? 1),
    to: end,
  };
}

/** Returns the place of an error in the body of the function or DO block that a statement defines. */
function placeInBody(sql: string, statement: Span, error: Message): Span | null {
  const body = /(\$\w*\$)(.*?)\1|\b(?:as|do)\s+'((?:[^']|'')*)'/dis.exec(sql.slice(statement.from, statement.to));
  const [start, end] = body?.indices?.[2] ?? body?.indices?.[3] ?? [];
  if (start === undefined || end === undefined) return null;
  let from = statement.from + start;
  let text = sql.slice(from, statement.from + end);
  // The last line of the context is about this statement. The others are about the functions that it has called.
  const line = Number(/ line (\d+)[^\n]*$/.exec(error.context ?? "")?.[1]);
  const lines = text.split("\n");
  if (line <= lines.length) {
    from += lines.slice(0, line - 1).reduce((length, earlier) => length + earlier.length + 1, 0);
    text = lines[line - 1] ?? "";
  }
  const named = /"([^"]+)"/.exec(error.message)?.[1];
  const isUnique = named && text.includes(named) && text.indexOf(named) === text.lastIndexOf(named);
  const marked = isUnique ? named : text.trim();
  from += text.indexOf(marked);
  return marked ? { from, to: from + marked.length } : null;
}

/** Returns the place of an error that has come after so many statements, or null if a mark would say nothing. */
export function placeOfError(sql: string, error: Message, completed: number): Span | null {
  if (error.position) return placeOfPosition(sql, error.position);
  const statements = splitStatements(sql);
  const statement = statements[completed];
  if (!statement) return null;
  const hasBody = error.context && /^(do|create (or replace|function|procedure))\b/.test(statement.head);
  return (hasBody && placeInBody(sql, statement, error)) || (statements.length > 1 ? statement : null);
}
