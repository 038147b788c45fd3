import type { TransactionState } from "../../api/types";
import { Icon, IconButton } from "../../components/Icon";
import { Badge } from "../../components/widgets";
import { plural } from "../../lib/format";
import type { Action } from "./SqlEditor";

export const modifierKey = /Mac|iPhone|iPad/.test(navigator.userAgent) ? "⌘" : "Ctrl";

const rowLimits = [1000, 10_000, 100_000];

const otherActions: [action: Action, label: string, help: string][] = [
  ["runAll", "Run all", `Run every statement (${modifierKey}+Shift+Enter)`],
  ["explain", "Explain", `Show the plan without running the statement (${modifierKey}+E)`],
  ["analyze", "Analyze", `Run the statement, measure its plan and roll back its changes (${modifierKey}+Shift+E)`],
];

/** Ignores the second click of a double click, which would run a statement again or cancel it. */
const once = (action: () => void) => (event: MouseEvent) => event.detail > 1 || action();

interface Props {
  running: boolean;
  transaction: TransactionState;
  maxRows: number;
  onMaxRows: (rows: number) => void;
  onAction: (action: Action) => void;
  onCancel: () => void;
  onEndTransaction: (sql: "COMMIT" | "ROLLBACK") => void;
  onToggleSidebar: () => void;
}

export function Toolbar(props: Props) {
  const { running, transaction } = props;
  return (
    <div class="toolbar">
      <IconButton icon="sidebar" label="Show or hide the schema and history" onClick={props.onToggleSidebar} />
      {running ? (
        <button type="button" class="danger run" aria-label="Cancel" onClick={once(props.onCancel)}>
          <Icon name="stop" /> Cancel <kbd>Esc</kbd>
        </button>
      ) : (
        <button
          type="button"
          class="primary run"
          aria-label="Run"
          title="Run the selection, or the statement at the cursor"
          onClick={once(() => props.onAction("run"))}
        >
          <Icon name="run" /> Run <kbd>{modifierKey} ↵</kbd>
        </button>
      )}
      {otherActions.map(([action, label, help]) => (
        <button key={action} type="button" title={help} disabled={running} onClick={once(() => props.onAction(action))}>
          {label}
        </button>
      ))}
      <span class="spacer" />
      {transaction !== "idle" && (
        <>
          <Badge tone={transaction === "failed" ? "bad" : "warn"}>Transaction {transaction}</Badge>
          <button
            type="button"
            disabled={running || transaction === "failed"}
            onClick={once(() => props.onEndTransaction("COMMIT"))}
          >
            Commit
          </button>
          <button type="button" disabled={running} onClick={once(() => props.onEndTransaction("ROLLBACK"))}>
            Roll back
          </button>
        </>
      )}
      <select
        class="wide-only"
        aria-label="Row limit"
        value={props.maxRows}
        onChange={(event) => props.onMaxRows(Number(event.currentTarget.value))}
      >
        {rowLimits.map((limit) => (
          <option key={limit} value={limit}>
            Up to {plural(limit, "row")}
          </option>
        ))}
      </select>
    </div>
  );
}
