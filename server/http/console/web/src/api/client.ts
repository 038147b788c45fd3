// The client of the JSON API that package server/http/console serves.
import { chosenDatabase } from "../lib/database";
import { tabStore } from "../lib/storage";
import type { Message, QueryRequest, QueryResponse, Value } from "./types";

export interface Identity {
  user: string;
  superuser: boolean;
  node: number;
  version: string;
}

/** A failed call. The status is 0 if the node did not answer, and 200 for an SQL error. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    readonly report: Message,
  ) {
    super(report.message);
  }
}

export function toMessage(error: unknown): Message {
  if (error instanceof ApiError) return error.report;
  return { message: error instanceof Error ? error.message : String(error) };
}

const defaultRole = "fasti";

let token = tabStore.get("token");
let loginExpired = () => {};

function setToken(value: string | null) {
  token = value;
  tabStore.set("token", value);
}

export function onLoginExpired(listener: () => void) {
  loginExpired = listener;
}

async function call<T>(name: string, body: object, options: RequestInit = {}): Promise<T> {
  const sentToken = token;
  const response = await fetch(`/console/api/${name}`, {
    method: "POST",
    headers: { "Content-Type": "application/json", ...(sentToken ? { Authorization: `Bearer ${sentToken}` } : {}) },
    body: JSON.stringify(body),
    ...options,
  }).catch(() => {
    throw new ApiError(0, { message: "The node does not answer.", hint: "Check that it is running and reachable." });
  });
  if (response.ok) return (await response.json()) as T;

  // A late answer to an earlier login must not end the current one.
  if (response.status === 401 && sentToken && sentToken === token) {
    setToken(null);
    if (name !== "whoami") loginExpired();
  }
  const failure = (await response.json().catch(() => ({}))) as { error?: Message };
  throw new ApiError(response.status, failure.error ?? { message: `The node answered with HTTP ${response.status}.` });
}

export async function logIn(user: string, password: string, database: string): Promise<Identity> {
  const login = await call<Identity & { token: string }>("login", { user, password, database });
  setToken(login.token);
  // When the login of another role ends, a reload must not turn it into the superuser's.
  tabStore.set("asksForLogin", user === defaultRole ? null : "true");
  return login;
}

/** Turns a refused login into null. Other failures, such as a lost majority, would stop every login and are passed on. */
function unlessRefused(error: unknown): null {
  if (error instanceof ApiError && [401, 403, 404].includes(error.status)) return null;
  throw error;
}

/** Continues this tab's login. Without one it tries the default role, which needs no password on a new local node. */
export async function resumeLogin(): Promise<Identity | null> {
  const resumed = token ? await call<Identity>("whoami", {}).catch(unlessRefused) : null;
  if (resumed || tabStore.get("asksForLogin")) return resumed;
  return logIn(defaultRole, "", chosenDatabase()).catch(unlessRefused);
}

export async function logOut() {
  // If the node does not answer, the login expires there by itself.
  await call("logout", {}).catch(() => {});
  setToken(null);
  tabStore.set("asksForLogin", "true");
}

export async function openSession(): Promise<string> {
  return (await call<{ session: string }>("open", { database: chosenDatabase() })).session;
}

/** Closes a session, even while the page unloads. A session that is missed ends by its idle timeout. */
export function closeSession(session: string) {
  if (token) call("close", { session }, { keepalive: true }).catch(() => {});
}

export function query(request: QueryRequest, signal?: AbortSignal): Promise<QueryResponse> {
  return call("query", request, { signal });
}

export async function cancelQuery(id: string) {
  await call("cancel", { id });
}

/** Marks the statements that the console sends by itself, so that the list of slowest statements can hide them. */
export const ownStatementMark = "/* console */";

/** Runs one statement outside the editor's session, and returns its rows by column name. */
export async function select<Row>(
  sql: string,
  params: Value[] = [],
  signal?: AbortSignal,
): Promise<{ rows: Row[]; warnings: Message[] }> {
  // The mark follows the first keyword, because pg_stat_statements drops a leading comment.
  const marked = sql.trim().replace(/^\w+/, `$& ${ownStatementMark}`);
  const response = await query(
    { sql: marked, params, maxRows: 100_000, database: chosenDatabase(), catalogPath: true },
    signal,
  );
  if (response.error) throw new ApiError(200, response.error);
  const { columns = [], rows = [], truncated } = response.results[0] ?? {};
  if (truncated) throw new ApiError(200, { message: "This list is too long for the console to show." });
  return {
    rows: rows.map((row) => Object.fromEntries(columns.map((column, i) => [column.name, row[i]])) as Row),
    warnings: response.notices.filter((notice) => notice.severity === "WARNING"),
  };
}
