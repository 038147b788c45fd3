// What a page shows in place of its data: nothing yet, nothing at all, or an error.
import type { ComponentChildren } from "preact";
import type { Message } from "../api/types";
import type { Rows } from "../hooks/useRows";
import { Icon, type IconName } from "./Icon";

export function Loading() {
  return (
    <div class="empty loading" role="status">
      <span class="spinner" /> Loading…
    </div>
  );
}

export function Empty({ icon, title, children }: { icon: IconName; title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <Icon name={icon} />
      <strong>{title}</strong>
      {children && <div>{children}</div>}
    </div>
  );
}

interface AlertProps {
  message: Message;
  tone?: "bad" | "warn" | "info";
  children?: ComponentChildren;
}

export function Alert({ message, tone = "bad", children }: AlertProps) {
  return (
    <div class={`alert ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <div>
        <strong>{message.message}</strong>
        {message.detail && <p>{message.detail}</p>}
        {message.hint && <p>{message.hint}</p>}
        {tone === "bad" &&
          message.context?.split("\n").map((line, i) => (
            <p key={i} class="muted">
              {line}
            </p>
          ))}
      </div>
      {message.code && message.code !== "00000" && <code title="SQLSTATE">{message.code}</code>}
      {children}
    </div>
  );
}

/** Shows rows once they have arrived. After a failed refresh it shows the error above the earlier rows, which it dims. */
export function Loaded<Row>({ from, children }: { from: Rows<Row>; children: (rows: Row[]) => ComponentChildren }) {
  return (
    <>
      {from.error && (
        <Alert message={from.error}>
          <button type="button" onClick={from.reload}>
            Retry
          </button>
        </Alert>
      )}
      {[...new Set(from.warnings?.map((warning) => warning.message))].map((message) => (
        <Alert key={message} tone="warn" message={{ message }} />
      ))}
      {from.rows ? <div class={from.error ? "stack stale" : "stack"}>{children(from.rows)}</div> : null}
      {!from.rows && !from.error && <Loading />}
    </>
  );
}
