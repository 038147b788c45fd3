import { useCallback, useEffect, useState } from "preact/hooks";
import { select, toMessage } from "../api/client";
import type { Message, Value } from "../api/types";

export interface Rows<Row> {
  /** Undefined until the first answer. A failed refresh keeps the earlier rows. */
  rows?: Row[];
  /** Say, for example, that the rows of a node are missing. */
  warnings?: Message[];
  error?: Message;
  reload: () => void;
}

const slowAnswerMs = 15_000;
const slowUrgentAnswerMs = 2000;
const slowAnswer: Message = {
  message: "The node is slow to answer. Still waiting, so any figures below are old.",
  hint: "It may be overloaded, or cut off from the majority of the cluster.",
};

interface Options {
  params?: Value[];
  /** The pause between two refreshes. Without it the statement runs once. */
  refreshMs?: number;
  /** Says that the rows matter most when answers are slow, as those about the health of nodes do. */
  urgent?: boolean;
}

/** Runs a statement and keeps its rows up to date while the tab is visible. */
export function useRows<Row>(sql: string, { params = [], refreshMs, urgent }: Options = {}): Rows<Row> {
  const request = JSON.stringify([sql, params]);
  const [state, setState] = useState<{ request: string } & Omit<Rows<Row>, "reload">>({ request });
  const [reloads, setReloads] = useState(0);

  // The request stands for sql and params, and reloads restarts the effect.
  useEffect(() => {
    const abort = new AbortController();
    let timer: number | undefined;

    async function load() {
      const started = performance.now();
      const report = (error: Message) =>
        abort.signal.aborted ||
        setState((old) => ({ request, rows: old.request === request ? old.rows : undefined, error }));
      // A statement can wait for long when the cluster has lost its majority. The earlier rows must not look current meanwhile.
      timer = window.setTimeout(() => report(slowAnswer), urgent ? slowUrgentAnswerMs : slowAnswerMs);
      try {
        const answer = await select<Row>(sql, params, abort.signal);
        if (!abort.signal.aborted) setState({ request, ...answer });
      } catch (error) {
        report(toMessage(error));
      }
      clearTimeout(timer);
      // A slow statement is repeated less often, so that an open console adds little load to a busy cluster.
      const backoffMs = urgent ? 0 : Math.min(5 * (performance.now() - started), 60_000);
      if (refreshMs && !abort.signal.aborted) schedule(Math.max(refreshMs, backoffMs));
    }
    function schedule(delayMs: number) {
      timer = window.setTimeout(() => (document.hidden ? schedule(500) : load()), delayMs);
    }

    void load();
    return () => {
      abort.abort();
      clearTimeout(timer);
    };
  }, [request, refreshMs, urgent, reloads]);

  const reload = useCallback(() => setReloads((n) => n + 1), []);
  return state.request === request ? { ...state, reload } : { reload };
}
