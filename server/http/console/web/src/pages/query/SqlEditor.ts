import {
  acceptCompletion,
  autocompletion,
  closeBrackets,
  closeBracketsKeymap,
  closeCompletion,
  completionStatus,
  moveCompletionSelection,
} from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { bracketMatching, syntaxHighlighting } from "@codemirror/language";
import { Compartment, RangeSet, StateEffect, StateField } from "@codemirror/state";
import {
  Decoration,
  type DecorationSet,
  EditorView,
  GutterMarker,
  gutterLineClass,
  keymap,
  lineNumbers,
  placeholder,
} from "@codemirror/view";
import { classHighlighter } from "@lezer/highlight";
import type { Relation } from "./catalog";
import { nameCompletion, sqlLanguage } from "./completion";
import { type Span, statementAtCursor } from "./statements";

/** What the user can do with the editor's text. */
export type Action = "run" | "runAll" | "explain" | "analyze";

/** SQL text, with its offset in the editor. */
export interface Source {
  sql: string;
  from: number;
}

const setErrorSpan = StateEffect.define<Span | null>();

/** Underlines the place of an error until the text changes. */
const errorUnderline = StateField.define<DecorationSet>({
  create: () => Decoration.none,
  update(marks, transaction) {
    const effect = transaction.effects.find((e) => e.is(setErrorSpan));
    if (!effect) return transaction.docChanged ? Decoration.none : marks;
    const span: Span | null = effect.value;
    return span
      ? Decoration.set(Decoration.mark({ class: "cm-sql-error" }).range(span.from, span.to))
      : Decoration.none;
  },
  provide: (field) => EditorView.decorations.from(field),
});

const statementMarker = new (class extends GutterMarker {
  override elementClass = "cm-current-statement";
})();

/** Marks the line numbers of the statement that Run would send. */
const currentStatementGutter = gutterLineClass.compute(["doc", "selection"], (state) => {
  const span = state.selection.main.empty ? statementAtCursor(state) : state.selection.main;
  if (!span) return RangeSet.empty;
  const markers = [];
  for (let line = state.doc.lineAt(span.from).number; line <= state.doc.lineAt(span.to).number; line++) {
    markers.push(statementMarker.range(state.doc.line(line).from));
  }
  return RangeSet.of(markers);
});

interface Options {
  parent: HTMLElement;
  text: string;
  onChange: (text: string) => void;
  onAction: (action: Action) => void;
}

/** Wraps CodeMirror in the few operations that the query page needs. */
export class SqlEditor {
  private readonly view: EditorView;
  private readonly names = new Compartment();

  constructor({ parent, text, onChange, onAction }: Options) {
    const bind = (key: string, action: Action) => ({
      key,
      run: (view: EditorView) => {
        closeCompletion(view);
        onAction(action);
        return true;
      },
    });
    this.view = new EditorView({
      parent,
      doc: text,
      extensions: [
        EditorView.cspNonce.of(document.querySelector<HTMLMetaElement>("meta[name=csp-nonce]")?.content ?? ""),
        EditorView.contentAttributes.of({ "aria-label": "SQL editor" }),
        EditorView.updateListener.of((update) => update.docChanged && onChange(update.state.doc.toString())),
        EditorView.lineWrapping,
        keymap.of([
          bind("Mod-Enter", "run"),
          bind("Shift-Mod-Enter", "runAll"),
          bind("Mod-e", "explain"),
          bind("Shift-Mod-e", "analyze"),
          // Without an open list of completions, Tab moves the focus as usual.
          {
            key: "Tab",
            run: (view) => acceptCompletion(view) || (moveCompletionSelection(true)(view) && acceptCompletion(view)),
          },
          ...closeBracketsKeymap,
          ...defaultKeymap,
          ...historyKeymap,
        ]),
        sqlLanguage,
        this.names.of([]),
        // No completion is selected at first, so that Enter after a word starts a new line.
        autocompletion({ icons: false, selectOnOpen: false, interactionDelay: 0 }),
        syntaxHighlighting(classHighlighter),
        placeholder("Write SQL here…"),
        lineNumbers(),
        history(),
        bracketMatching(),
        closeBrackets(),
        currentStatementGutter,
        errorUnderline,
      ],
    });
  }

  /** Returns the text that an action applies to. A plan is always for one statement, so that no second one runs by accident. */
  source(action: Action): Source | null {
    const { state } = this.view;
    let span: Span | null;
    if (action === "runAll") span = { from: 0, to: state.doc.length };
    else if (action === "run" && !state.selection.main.empty) span = state.selection.main;
    else span = statementAtCursor(state);
    const sql = span ? state.sliceDoc(span.from, span.to) : "";
    return span && sql.trim() ? { sql, from: span.from } : null;
  }

  /** Underlines a part of a source, if that is still in its place. */
  markError(source: Source, place: Span | null) {
    const isUnchanged = this.view.state.sliceDoc(source.from, source.from + source.sql.length) === source.sql;
    const span = place && isUnchanged ? { from: source.from + place.from, to: source.from + place.to } : null;
    const reveal = span ? [EditorView.scrollIntoView(span.from)] : [];
    this.view.dispatch({ effects: [setErrorSpan.of(span), ...reveal] });
  }

  /** Selects a statement, after adding it at the end unless the text ends with it already. */
  append(sql: string) {
    const old = this.view.state.doc.toString().trimEnd();
    let text = old;
    if (old !== sql && !old.endsWith(`\n\n${sql}`)) {
      // An unfinished statement would swallow the new one. The semicolon cannot follow a comment on its line.
      const terminator = old.endsWith(";") ? "" : /--[^\n]*$/.test(old) ? "\n;" : ";";
      text = old === "" ? sql : `${old}${terminator}\n\n${sql}`;
    }
    const added = this.view.state.toText(text.slice(old.length));
    const end = old.length + added.length;
    this.view.dispatch({
      changes: { from: old.length, to: this.view.state.doc.length, insert: added },
      selection: { anchor: end - this.view.state.toText(sql).length, head: end },
      scrollIntoView: true,
    });
    this.focus();
  }

  insert(text: string) {
    this.view.dispatch(this.view.state.replaceSelection(text));
    this.focus();
  }

  setRelations(relations: Relation[]) {
    this.view.dispatch({ effects: this.names.reconfigure(nameCompletion(relations)) });
  }

  isCompleting(): boolean {
    return completionStatus(this.view.state) === "active";
  }

  focus() {
    this.view.focus();
  }

  destroy() {
    this.view.destroy();
  }
}
