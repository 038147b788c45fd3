import { useEffect, useState } from "preact/hooks";
import type { TableName } from "../lib/sql";

export const pages = ["query", "tables", "jobs", "sessions", "statements", "databases", "cluster"] as const;
export type Page = (typeof pages)[number];

export interface Route {
  page: Page;
  table?: TableName;
}

export function tableHref({ schema, name }: TableName): string {
  return `#/tables?${new URLSearchParams({ schema, name })}`;
}

// A route never carries SQL, so a link from elsewhere cannot put a statement into the editor.
function currentRoute(): Route {
  const [path, search] = location.hash.split("?");
  const params = new URLSearchParams(search);
  const schema = params.get("schema");
  const name = params.get("name");
  return {
    page: pages.find((page) => path === `#/${page}`) ?? "query",
    table: schema && name ? { schema, name } : undefined,
  };
}

export function useRoute(): Route {
  const [route, setRoute] = useState(currentRoute);
  useEffect(() => {
    const update = () => setRoute(currentRoute());
    addEventListener("hashchange", update);
    update();
    return () => removeEventListener("hashchange", update);
  }, []);
  return route;
}
