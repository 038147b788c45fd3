import { useEffect, useRef, useState } from "preact/hooks";
import { type Identity, logIn, toMessage } from "../api/client";
import type { Message } from "../api/types";
import { Alert } from "../components/states";
import { chosenDatabase, databaseHref, defaultDatabase } from "../lib/database";

interface Props {
  expired: boolean;
  /** Says why the node cannot take any login at the moment. */
  problem?: Message;
  onLogin: (identity: Identity) => void;
}

export function LoginPage({ expired, problem, onLogin }: Props) {
  const [error, setError] = useState(problem);
  const [busy, setBusy] = useState(false);
  const [database, setDatabase] = useState(chosenDatabase);
  const user = useRef<HTMLInputElement>(null);
  const password = useRef<HTMLInputElement>(null);

  useEffect(() => {
    document.title = "Log in · Fasti";
    user.current?.focus();
  }, []);

  async function submit(event: Event) {
    event.preventDefault();
    setBusy(true);
    try {
      const identity = await logIn(user.current?.value ?? "", password.current?.value ?? "", database);
      if (database === chosenDatabase()) onLogin(identity);
      else location.assign(databaseHref(database, location.hash));
    } catch (failure) {
      setError(toMessage(failure));
      setBusy(false);
      password.current?.select();
    }
  }

  return (
    <main class="login">
      <form class="card" onSubmit={submit}>
        <img src="/console/icon.svg" alt="" />
        <h1>Log in to Fasti</h1>
        <p class="muted">Use an SQL role. The console has that role's privileges.</p>
        {error && <Alert message={error} />}
        {expired && !error && <Alert tone="info" message={{ message: "Your login has ended. Log in again." }} />}
        <label>
          Role
          <input ref={user} name="user" autocomplete="username" autocapitalize="off" placeholder="fasti" required />
        </label>
        <label>
          Password
          <input ref={password} name="password" type="password" autocomplete="current-password" />
        </label>
        <label>
          Database
          <input
            name="database"
            autocapitalize="off"
            placeholder={defaultDatabase}
            required
            value={database}
            onInput={(event) => setDatabase(event.currentTarget.value)}
          />
        </label>
        <button type="submit" class="primary" disabled={busy}>
          Log in
        </button>
      </form>
    </main>
  );
}
