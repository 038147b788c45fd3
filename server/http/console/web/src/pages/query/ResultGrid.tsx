import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Result, Value } from "../../api/types";
import { ariaSort } from "../../components/DataTable";
import { largest, sum } from "../../lib/format";
import { nextOrder, type SortKey, type SortOrder, sortBy } from "../../lib/sort";
import { isNumericType, isTimeType } from "../../lib/sql";
import { parseTime } from "../../lib/time";

// Only the rows in view are in the page, so all rows must have the height that query.css gives them.
const rowHeight = 28;
const extraRows = 10;
const maxCellLength = 300;

const keyMoves: Record<string, [rows: number, columns: number]> = {
  ArrowUp: [-1, 0],
  ArrowDown: [1, 0],
  ArrowLeft: [0, -1],
  ArrowRight: [0, 1],
  PageUp: [-15, 0],
  PageDown: [15, 0],
  Home: [-Infinity, 0],
  End: [Infinity, 0],
};

function sortKey(value: Value, type: string, isoTimes: Result["times"]): SortKey {
  if (value === null) return null;
  if (type === "int8") return BigInt(value);
  if (isNumericType(type)) return value === "NaN" ? Infinity : Number(value);
  if (isTimeType(type)) return parseTime(isoTimes?.[value] ?? value) ?? (/^-|BC$/.test(value) ? -Infinity : Infinity);
  return value;
}

/** Returns each column's width in characters, judged by its header and a sample of rows. */
function columnWidths({ columns, rows }: Result): number[] {
  const sample = rows.filter((_, i) => i < 100 || i % Math.ceil(rows.length / 500) === 0);
  const limit = columns.length === 1 ? maxCellLength : 60;
  return columns.map(({ name, type }, i) => {
    const longest = largest(sample, (row) => (row[i] ?? "NULL").length);
    return Math.min(limit, Math.max(longest, name.length + type.length + 2)) + 4;
  });
}

/** A scrolling table of up to 100,000 rows. Selecting a cell shows its whole value. */
export function ResultGrid({ result }: { result: Result }) {
  const { columns } = result;
  const scroller = useRef<HTMLDivElement>(null);
  const [scrollTop, setScrollTop] = useState(0);
  const [order, setOrder] = useState<SortOrder | null>(null);
  const [selected, setSelected] = useState<{ row: number; column: number }>();
  const widths = useMemo(() => [String(result.rows.length).length + 4, ...columnWidths(result)], [result]);
  const rows = useMemo(() => {
    if (!order) return result.rows;
    const type = result.columns[order.column]?.type ?? "";
    return sortBy(result.rows, (row) => sortKey(row[order.column] ?? null, type, result.times), order.descending);
  }, [result, order]);

  useLayoutEffect(() => {
    const box = scroller.current;
    if (!box || !selected) return;
    // The header covers one row at the top.
    const top = selected.row * rowHeight;
    box.scrollTop = Math.min(top, Math.max(box.scrollTop, top + 2 * rowHeight + 4 - box.clientHeight));
    box.querySelector(".selected")?.scrollIntoView({ block: "nearest", inline: "nearest" });
  }, [selected]);

  function moveSelection(event: KeyboardEvent) {
    if (event.key === "Escape") setSelected(undefined);
    const move = keyMoves[event.key];
    if (!move || rows.length === 0) return;
    event.preventDefault();
    const clamp = (n: number, count: number) => Math.max(0, Math.min(count - 1, n));
    const { row, column } = selected ?? { row: -1, column: 0 };
    setSelected({ row: clamp(row + move[0], rows.length), column: clamp(column + move[1], columns.length) });
  }

  const first = Math.max(0, Math.floor(scrollTop / rowHeight) - extraRows);
  const visible = rows.slice(first, first + Math.ceil(innerHeight / rowHeight) + 2 * extraRows);
  const alignment = columns.map(({ type }) => (isNumericType(type) ? "number" : ""));

  return (
    <>
      <div class="grid" ref={scroller} onScroll={(event) => setScrollTop(event.currentTarget.scrollTop)}>
        <div style={{ height: `${(rows.length + 1) * rowHeight}px`, paddingTop: `${first * rowHeight}px` }}>
          <table
            // biome-ignore lint/a11y/noNoninteractiveElementToInteractiveRole: a table is the standard element for a grid.
            role="grid"
            tabIndex={0}
            aria-label="Result"
            aria-rowcount={rows.length + 1}
            style={{ width: `${sum(widths, (width) => width)}ch` }}
            onKeyDown={moveSelection}
          >
            <colgroup>
              {widths.map((width, i) => (
                <col key={i} style={{ width: `${width}ch` }} />
              ))}
            </colgroup>
            <thead>
              <tr>
                <th aria-label="Row" />
                {columns.map(({ name, type }, i) => (
                  <th key={i} class={alignment[i]} aria-sort={ariaSort(order, i)}>
                    <button type="button" title={name} onClick={() => setOrder(nextOrder(order, i))}>
                      {name} <small>{type}</small>
                    </button>
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {visible.map((values, offset) => {
                const row = first + offset;
                return (
                  <tr key={row} aria-rowindex={row + 2}>
                    <th scope="row">{row + 1}</th>
                    {values.map((value, column) => (
                      <td
                        key={column}
                        class={`${alignment[column]} ${selected?.row === row && selected.column === column ? "selected" : ""}`}
                        onPointerUp={() => setSelected({ row, column })}
                      >
                        {value === null ? <i>NULL</i> : value.slice(0, maxCellLength).replace(/\r?\n/g, "↵")}
                      </td>
                    ))}
                  </tr>
                );
              })}
            </tbody>
          </table>
        </div>
        {rows.length === 0 && <p class="empty">The statement returned no rows.</p>}
      </div>
      {selected && (
        <div class="cell-value" aria-live="polite">
          <span class="muted">{columns[selected.column]?.name}</span>
          <pre>{rows[selected.row]?.[selected.column] ?? <i>NULL</i>}</pre>
        </div>
      )}
    </>
  );
}
