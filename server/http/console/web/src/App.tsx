import { useEffect, useState } from "preact/hooks";
import { type Identity, logOut, onLoginExpired, resumeLogin, toMessage } from "./api/client";
import type { Message } from "./api/types";
import { Header } from "./components/Header";
import { Loading } from "./components/states";
import { type Route, useRoute } from "./hooks/useRoute";
import { ThemeContext, useTheme } from "./hooks/useTheme";
import { ClusterPage } from "./pages/cluster/ClusterPage";
import { DatabasesPage } from "./pages/databases/DatabasesPage";
import { JobsPage } from "./pages/jobs/JobsPage";
import { LoginPage } from "./pages/LoginPage";
import { QueryPage } from "./pages/query/QueryPage";
import { SessionsPage } from "./pages/sessions/SessionsPage";
import { StatementsPage } from "./pages/statements/StatementsPage";
import { TablePage } from "./pages/tables/TablePage";
import { TablesPage } from "./pages/tables/TablesPage";

export function App() {
  // The identity is undefined until the server has answered, and null when nobody is logged in.
  const [identity, setIdentity] = useState<Identity | null>();
  const [expired, setExpired] = useState(false);
  const [problem, setProblem] = useState<Message>();
  const [unfinished, setUnfinished] = useState(false);
  const [theme, toggleTheme] = useTheme();
  const route = useRoute();

  useEffect(() => {
    resumeLogin().then(setIdentity, (error) => {
      setProblem(toMessage(error));
      setIdentity(null);
    });
    onLoginExpired(() => {
      setExpired(true);
      setIdentity(null);
    });
  }, []);

  async function leave() {
    if (unfinished && !confirm("The editor has an open transaction or a running statement. Log out and roll it back?"))
      return;
    await logOut();
    setExpired(false);
    setIdentity(null);
  }

  function enter(entered: Identity) {
    setProblem(undefined);
    setIdentity(entered);
  }

  if (identity === undefined) return <Loading />;
  if (identity === null) return <LoginPage expired={expired} problem={problem} onLogin={enter} />;
  return (
    <ThemeContext.Provider value={theme}>
      <Header identity={identity} page={route.page} onToggleTheme={toggleTheme} onLogOut={leave} />
      <main>
        {/* The editor stays mounted, so that its transaction and running statement outlive a visit to another page. */}
        <QueryPage user={identity.user} hidden={route.page !== "query"} onUnfinished={setUnfinished} />
        <MonitoringPage route={route} identity={identity} />
      </main>
    </ThemeContext.Provider>
  );
}

function MonitoringPage({ route, identity }: { route: Route; identity: Identity }) {
  switch (route.page) {
    case "query":
      return null;
    case "tables":
      return route.table ? <TablePage key={JSON.stringify(route.table)} table={route.table} /> : <TablesPage />;
    case "jobs":
      return <JobsPage superuser={identity.superuser} />;
    case "sessions":
      return <SessionsPage />;
    case "databases":
      return <DatabasesPage />;
    case "cluster":
      return <ClusterPage ownNode={identity.node} />;
    case "statements":
      return <StatementsPage />;
  }
}
