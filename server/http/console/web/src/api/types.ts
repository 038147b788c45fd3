/** A value in PostgreSQL's text format, or null for NULL. */
export type Value = string | null;

export interface Column {
  name: string;
  /** The type's name in pg_type, such as int8. */
  type: string;
}

/** What one statement returned. */
export interface Result {
  columns: Column[];
  rows: Value[][];
  tag: string;
  truncated: boolean;
  /** Maps the dates and timestamps in the rows to the ISO style, if DateStyle is another one. */
  times?: Record<string, string>;
}

/** An error or a notice. */
export interface Message {
  severity?: string;
  code?: string;
  message: string;
  detail?: string;
  hint?: string;
  /** Says in which functions the message arose, innermost first. */
  context?: string;
  /** Counts the characters of the SQL text from 1. */
  position?: number;
}

/** The server never says "unknown". That is the state after an answer was lost. */
export type TransactionState = "idle" | "open" | "failed" | "unknown";

export interface QueryRequest {
  sql: string;
  params?: Value[];
  session?: string;
  database?: string;
  /** Resolves unqualified names only in pg_catalog. */
  catalogPath?: boolean;
  id?: string;
  maxRows?: number;
}

export interface QueryResponse {
  results: Result[];
  notices: Message[];
  error?: Message;
  /** Is true if results or notices were left out. */
  truncated?: boolean;
  /** Counts the statements that have succeeded, including those whose results were left out. */
  completed?: number;
  elapsedMs: number;
  transaction: TransactionState;
}
