import { useState } from "preact/hooks";
import { mayHoldPassword } from "../../lib/sql";
import { browserStore } from "../../lib/storage";

const maxEntries = 100;
const maxSqlLength = 20_000;

export interface HistoryEntry {
  sql: string;
  /** When the statement ended, in Unix milliseconds. */
  at: number;
  elapsedMs: number;
  failed: boolean;
}

function load(key: string): HistoryEntry[] {
  try {
    const entries: unknown = JSON.parse(browserStore.get(key) ?? "[]");
    return Array.isArray(entries) ? entries.filter((entry) => typeof entry?.sql === "string") : [];
  } catch {
    return [];
  }
}

/** Keeps a role's latest statements in the browser, newest first. */
export function useHistory(user: string) {
  const key = `history.${user}`;
  const [entries, setEntries] = useState(() => load(key));

  function save(next: HistoryEntry[]) {
    browserStore.set(key, JSON.stringify(next));
    setEntries(next);
  }
  function add(entry: HistoryEntry) {
    if (mayHoldPassword(entry.sql) || entry.sql.length > maxSqlLength) return;
    // The stored list is read again, because another tab may have added to it.
    save([entry, ...load(key).filter((old) => old.sql !== entry.sql)].slice(0, maxEntries));
  }
  return { entries, add, clear: () => save([]) };
}
