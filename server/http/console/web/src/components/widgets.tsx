// Small building blocks that several pages share.
import type { ComponentChildren } from "preact";
import { nodeColor } from "../lib/colors";

export type Tone = "good" | "warn" | "bad" | "info" | "plain";

export function Badge({ tone = "plain", children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** Names a node next to its colour. Null stands for a missing leader. */
export function NodeLabel({ node }: { node: string | null }) {
  return (
    <span class="node-label">
      <i style={{ background: nodeColor(node) }} />
      {node === null ? "no leader" : `node ${node}`}
    </span>
  );
}

/** Shows a figure next to a bar of its share, which is between 0 and 1. */
export function Meter({ share, children }: { share: number; children: ComponentChildren }) {
  return (
    <span class="meter">
      {children}
      <span class="track">
        <i style={{ width: `${100 * Math.min(1, share || 0)}%` }} />
      </span>
    </span>
  );
}

export function Stats({ items }: { items: [label: string, value: string, tone?: Tone][] }) {
  return (
    <dl class="stats">
      {items.map(([label, value, tone]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd class={tone}>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

interface CardProps {
  title: string;
  note?: string;
  actions?: ComponentChildren;
  children: ComponentChildren;
}

export function Card({ title, note, actions, children }: CardProps) {
  return (
    <section class="card" aria-label={title}>
      <header>
        <h2>{title}</h2>
        <span class="muted">{note}</span>
        {actions}
      </header>
      {children}
    </section>
  );
}

interface ChoiceProps<T> {
  label: string;
  options: readonly T[];
  value: T;
  onChange: (value: T) => void;
}

/** A row of buttons of which one is pressed. */
export function Choice<T extends string>({ label, options, value, onChange }: ChoiceProps<T>) {
  return (
    <fieldset class="choice" aria-label={label}>
      {options.map((option) => (
        <button key={option} type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {option}
        </button>
      ))}
    </fieldset>
  );
}

export function Search({ label, value, onChange }: { label: string; value: string; onChange: (text: string) => void }) {
  return (
    <input
      type="search"
      placeholder={label}
      aria-label={label}
      value={value}
      onInput={(event) => onChange(event.currentTarget.value)}
    />
  );
}

export function matchesSearch(text: string, search: string): boolean {
  return text.toLowerCase().includes(search.trim().toLowerCase());
}
