import type { Completion, CompletionContext, CompletionResult } from "@codemirror/autocomplete";
import { PostgreSQL, type SQLNamespace, schemaCompletionSource, sql } from "@codemirror/lang-sql";
import { syntaxTree } from "@codemirror/language";
import type { Extension } from "@codemirror/state";
import { quoteName } from "../../lib/sql";
import type { Relation } from "./catalog";
import { statementAtCursor } from "./statements";

export const sqlLanguage = sql({ dialect: PostgreSQL, upperCaseKeywords: true });

// The words that PostgreSQL does not accept as a column's or table's name without quotes.
const reservedWords = new Set(
  `all analyse analyze and any array as asc asymmetric authorization binary both case cast check collate collation column
  concurrently constraint create cross current_catalog current_date current_role current_schema current_time
  current_timestamp current_user default deferrable desc distinct do else end except false fetch for foreign freeze from
  full grant group having ilike in initially inner intersect into is isnull join lateral leading left like limit localtime
  localtimestamp natural not notnull null offset on only or order outer overlaps placing primary references returning
  right select session_user similar some symmetric table tablesample then to trailing true union unique user using
  variadic verbose when where window with`.split(/\s+/),
);

const functions = `avg coalesce count date_trunc first generate_series interpolate last locf max min now percentile_cont
  round sum time_bucket time_bucket_gapfill`
  .split(/\s+/)
  .map((label): Completion => ({ label, type: "function" }));

/** Returns a name as a user would type it: quoted only if it has to be. */
export function typedName(name: string): string {
  return /^[a-z_][a-z0-9_]*$/.test(name) && !reservedWords.has(name) ? name : quoteName(name);
}

function nameOption(name: string, type: string, boost: number, detail?: string): Completion {
  // After an opening quote, the library wraps the label in quotes without escaping it, unless it is quoted already.
  const label = name.includes('"') ? quoteName(name) : name;
  return { label, apply: typedName(name), type, boost, detail };
}

const columnOptions = (relation: Relation) => relation.columns.map((c) => nameOption(c.name, "property", 2, c.type));

function namespaceOf(relations: Relation[]): SQLNamespace {
  // The objects have no prototype, because a table may be called __proto__. The library splits keys at unescaped dots.
  const schemas: Record<string, { self: Completion; children: Record<string, SQLNamespace> }> = Object.create(null);
  const key = (name: string) => name.replaceAll(".", "\\.");
  for (const relation of relations) {
    const schema = schemas[key(relation.schema)] ?? {
      self: nameOption(relation.schema, "namespace", 0, "schema"),
      children: Object.create(null),
    };
    schemas[key(relation.schema)] = schema;
    schema.children[key(relation.name)] = {
      self: nameOption(relation.name, "type", 1, "table"),
      children: columnOptions(relation),
    };
  }
  return schemas;
}

/** Offers functions, and the columns of the tables that the statement names. The library offers columns only after a dot. */
function completeUnqualified(context: CompletionContext, relations: Relation[]): CompletionResult | null {
  const word = context.matchBefore(/[\w.]*/);
  if (!word || word.text.includes(".") || (word.text === "" && !context.explicit)) return null;
  if (/String|Comment|Quoted|Number/.test(syntaxTree(context.state).resolveInner(context.pos, -1).name)) return null;
  const span = statementAtCursor(context.state);
  const text = span ? context.state.sliceDoc(span.from, span.to) : "";
  const tokens = text.match(/"(?:[^"]|"")+"|\w+/g) ?? [];
  const names = new Set(tokens.map((token) => (token.startsWith('"') ? token : quoteName(token.toLowerCase()))));
  const isNamed = ({ schema, name }: Relation) =>
    names.has(quoteName(name)) && (schema === "public" || schema === "pg_catalog" || names.has(quoteName(schema)));
  const columns = relations.filter(isNamed).flatMap(columnOptions);
  return { from: word.from, options: [...columns, ...functions], validFor: /^\w*$/ };
}

/** Completes the names of schemas, tables and columns. */
export function nameCompletion(relations: Relation[]): Extension {
  const qualified = schemaCompletionSource({
    dialect: PostgreSQL,
    schema: namespaceOf(relations),
    defaultSchema: "public",
  });
  return [
    PostgreSQL.language.data.of({ autocomplete: qualified }),
    PostgreSQL.language.data.of({
      autocomplete: (context: CompletionContext) => completeUnqualified(context, relations),
    }),
  ];
}
