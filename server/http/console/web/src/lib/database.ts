// The database is part of the page's address, before the route. Links between pages therefore keep
// it, and choosing another one loads the page again, which leaves no state of the old one behind.

export const defaultDatabase = "fasti";

export function chosenDatabase(): string {
  return new URLSearchParams(location.search).get("database") || defaultDatabase;
}

export function databaseHref(database: string, hash: string): string {
  return `/${database === defaultDatabase ? "" : `?${new URLSearchParams({ database })}`}${hash}`;
}
