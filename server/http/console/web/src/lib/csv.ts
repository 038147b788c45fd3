import type { Result, Value } from "../api/types";
import { isNumericType } from "./sql";

// A spreadsheet skips leading spaces and control characters, and some accept the full-width signs.
const formulaStart = /^(?:[\t\r\n]|[\s\p{C}"]*[=+\-@＝＋－＠])/u;
// A spreadsheet that splits at semicolons or tabs ignores our quotes, and starts a cell in the middle of a value.
const innerFormulaStart = /[;\t\r\n](?=[ "]*[=+\-@＝＋－＠])/g;
const plainNumber = /^-?\d+(\.\d+)?(e[+-]?\d+)?$/i;

function encodeField(value: Value, numeric: boolean): string {
  if (value === null) return "";
  if (numeric && plainNumber.test(value)) return value;
  const text = (formulaStart.test(value) ? "'" : "") + value.replace(innerFormulaStart, "$&'");
  return `"${text.replaceAll('"', '""')}"`;
}

/**
 * Encodes a result as CSV (RFC 4180). Text that a spreadsheet could run as a formula gets a
 * leading apostrophe. NULL is an empty field, and the empty string is "".
 */
export function toCsv({ columns, rows }: Pick<Result, "columns" | "rows">): string {
  const numeric = columns.map((column) => isNumericType(column.type));
  const header = columns.map((column) => encodeField(column.name, false));
  const body = rows.map((row) => row.map((value, i) => encodeField(value, numeric[i] ?? false)));
  return [header, ...body].map((fields) => `${fields.join(",")}\r\n`).join("");
}
