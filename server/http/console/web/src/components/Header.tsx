import { useContext, useEffect } from "preact/hooks";
import type { Identity } from "../api/client";
import { type Page, pages } from "../hooks/useRoute";
import { ThemeContext } from "../hooks/useTheme";
import { DatabasePicker } from "./DatabasePicker";
import { Icon, IconButton } from "./Icon";

const titles: Record<Page, string> = {
  query: "Query",
  tables: "Tables",
  jobs: "Jobs",
  sessions: "Sessions",
  statements: "Statements",
  databases: "Databases",
  cluster: "Cluster",
};

interface Props {
  identity: Identity;
  page: Page;
  onToggleTheme: () => void;
  onLogOut: () => void;
}

export function Header({ identity, page, onToggleTheme, onLogOut }: Props) {
  const otherTheme = useContext(ThemeContext) === "dark" ? "light" : "dark";
  useEffect(() => {
    document.title = `${titles[page]} · Fasti`;
  }, [page]);

  return (
    <header class="header">
      <span class="brand">
        <img src="/console/icon.svg" alt="" /> Fasti
      </span>
      <DatabasePicker page={page} />
      <nav aria-label="Pages">
        {pages.map((target) => (
          <a key={target} href={`#/${target}`} aria-current={target === page ? "page" : undefined}>
            <Icon name={target} /> {titles[target]}
          </a>
        ))}
      </nav>
      <div class="account">
        <span class="muted version">
          node {identity.node} · {identity.version}
        </span>
        <span class="user" title={identity.superuser ? "Logged in as a superuser" : "Logged in"}>
          {identity.user}
        </span>
        <IconButton icon={otherTheme} label={`Switch to the ${otherTheme} theme`} onClick={onToggleTheme} />
        <IconButton icon="logout" label="Log out" onClick={onLogOut} />
      </div>
    </header>
  );
}
