export interface TableName {
  schema: string;
  name: string;
}

/** Quotes every name, so that neither a keyword nor any character in it can change the statement. */
export function quoteName(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

export function quoteTable(table: TableName): string {
  return `${quoteName(table.schema)}.${quoteName(table.name)}`;
}

/** Returns a table's name for display, not for SQL. */
export function tableLabel(table: TableName): string {
  return table.schema === "public" ? table.name : `${table.schema}.${table.name}`;
}

export function previewSql(table: TableName): string {
  return `SELECT * FROM ${quoteTable(table)} LIMIT 100;`;
}

export function isIntegerType(type: string): boolean {
  return ["int2", "int4", "int8"].includes(type);
}

export function isNumericType(type: string): boolean {
  return isIntegerType(type) || ["float4", "float8", "numeric"].includes(type);
}

export function isTimeType(type: string): boolean {
  return ["timestamp", "timestamptz", "date"].includes(type);
}

/** Reports whether SQL text may hold a password, and so must not be stored in the browser. */
export function mayHoldPassword(sql: string): boolean {
  return /\bpassword\b/i.test(sql);
}
