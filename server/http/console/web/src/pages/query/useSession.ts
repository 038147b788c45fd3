import { useEffect, useRef, useState } from "preact/hooks";
import { ApiError, cancelQuery, closeSession, openSession, query, toMessage } from "../../api/client";
import type { Message, QueryResponse, TransactionState } from "../../api/types";
import { tabStore } from "../../lib/storage";
import { withoutRolledBack } from "./rollback";

const sessionBusy = 409;
const sessionGone = 410;
const stateTimeoutMs = 3000;

const sessionReplaced: Message = {
  severity: "WARNING",
  message: "The editor's session had ended, so this statement ran in a new one.",
  detail: "Settings and temporary tables of the old session are gone.",
};

const transactionLost: Message = {
  message: "The editor's session has ended. Whatever it had not committed was rolled back.",
  detail: "This statement did not run.",
};

const earlierWorkLost: Message = {
  message: "The editor's earlier session has ended in a transaction. Whatever it had not committed was rolled back.",
};

// This outlives the session, which a new login or a reload replaces.
const inTransactionKey = "inTransaction";

const outcomeUnknown: Message = {
  message: "The connection to the node was lost.",
  hint: "The statement may have taken effect. Check before you run it again.",
};

const statusOf = (error: unknown) => (error instanceof ApiError ? error.status : 0);

/** Reports whether a call may have run although it failed. A proxy answers 502 or 504 in that case. */
const isAnswerLost = (error: unknown) => [0, 502, 504].includes(statusOf(error));

/** Asks for the state of a session with an empty statement. The session may still be ending the previous one. */
async function askState(session: string): Promise<TransactionState> {
  const timeout = AbortSignal.timeout(stateTimeoutMs);
  for (;;) {
    try {
      return (await query({ sql: "", session }, timeout)).transaction;
    } catch (error) {
      if (statusOf(error) !== sessionBusy) return "unknown";
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}

/** The editor's SQL session, which keeps settings and an open transaction between statements. */
export function useSession() {
  const [transaction, setTransaction] = useState<TransactionState>("idle");
  const state = useRef({ id: "", queryId: "", transaction }).current;
  const [lostWork] = useState(() => (tabStore.get(inTransactionKey) ? earlierWorkLost : undefined));

  useEffect(() => {
    tabStore.set(inTransactionKey, null);
    const close = () => state.id && closeSession(state.id);
    const warn = (event: Event) => (state.transaction !== "idle" || state.queryId !== "") && event.preventDefault();
    addEventListener("pagehide", close);
    addEventListener("beforeunload", warn);
    return () => {
      removeEventListener("pagehide", close);
      removeEventListener("beforeunload", warn);
    };
  }, [state]);

  async function send(sql: string, maxRows?: number): Promise<QueryResponse> {
    state.id ||= await openSession();
    state.queryId = crypto.getRandomValues(new Uint32Array(2)).join("-");
    try {
      return withoutRolledBack(sql, await query({ sql, maxRows, session: state.id, id: state.queryId }));
    } catch (error) {
      if (!isAnswerLost(error)) throw error;
      state.transaction = await askState(state.id);
      throw new ApiError(0, outcomeUnknown);
    } finally {
      state.queryId = "";
    }
  }

  async function sendOrReopen(sql: string, maxRows?: number): Promise<QueryResponse> {
    try {
      return await send(sql, maxRows);
    } catch (error) {
      if (statusOf(error) !== sessionGone) throw error;
      state.id = "";
      // A statement that was meant for a transaction must not commit by itself in a new session.
      if (state.transaction !== "idle") {
        return { results: [], notices: [], elapsedMs: 0, transaction: "idle", error: transactionLost };
      }
      const response = await send(sql, maxRows);
      return { ...response, notices: [sessionReplaced, ...response.notices] };
    }
  }

  /** Runs SQL text. Every failure is reported in the response. */
  async function run(sql: string, maxRows?: number): Promise<QueryResponse> {
    const response = await sendOrReopen(sql, maxRows).catch(
      (error): QueryResponse => ({
        results: [],
        notices: [],
        elapsedMs: 0,
        transaction: state.transaction,
        error: toMessage(error),
      }),
    );
    state.transaction = response.transaction;
    setTransaction(response.transaction);
    tabStore.set(inTransactionKey, response.transaction === "idle" ? null : "true");
    return response;
  }

  /** Runs SQL text and then rolls back what it changed, also inside the user's own transaction. */
  async function runAndRollBack(sql: string): Promise<QueryResponse> {
    const [begin, rollBack] =
      state.transaction === "idle"
        ? ["BEGIN", "ROLLBACK"]
        : ["SAVEPOINT console_plan", "ROLLBACK TO console_plan; RELEASE console_plan"];
    const begun = await run(begin);
    if (begun.error) return begun;
    const response = await run(sql);
    const undone = await run(rollBack);
    return { ...response, notices: [...begun.notices, ...response.notices], error: response.error ?? undone.error };
  }

  function cancel() {
    // If the node does not answer, the running statement reports that.
    cancelQuery(state.queryId).catch(() => {});
  }

  return { transaction, lostWork, run, runAndRollBack, cancel };
}
