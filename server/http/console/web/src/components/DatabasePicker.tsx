import type { Page } from "../hooks/useRoute";
import { useRows } from "../hooks/useRows";
import { chosenDatabase, databaseHref, defaultDatabase } from "../lib/database";

const namesSql = `
SELECT datname AS name, current_database() AS connected FROM pg_database
WHERE datallowconn AND NOT datistemplate AND has_database_privilege(oid, 'CONNECT')`;

export function DatabasePicker({ page }: { page: Page }) {
  const { rows, reload } = useRows<{ name: string; connected: string }>(namesSql);
  const current = rows?.[0]?.connected ?? chosenDatabase();
  // There is no list if the chosen database is gone. The default one is then the way out.
  const names = [...new Set([current, ...(rows?.map((row) => row.name) ?? [defaultDatabase])])].sort();

  function choose(picker: HTMLSelectElement) {
    const href = databaseHref(picker.value, `#/${page}`);
    // The user may decide to stay, for the sake of an open transaction.
    picker.value = current;
    location.assign(href);
  }

  return (
    <select
      aria-label="Current database"
      title="Database"
      value={current}
      onPointerEnter={reload}
      onFocus={reload}
      onChange={(event) => choose(event.currentTarget)}
    >
      {names.map((name) => (
        <option key={name} value={name}>
          {name}
        </option>
      ))}
    </select>
  );
}
