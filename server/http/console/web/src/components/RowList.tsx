import type { ComponentChildren } from "preact";
import type { Rows } from "../hooks/useRows";
import { DataTable, type Field } from "./DataTable";
import { Loaded } from "./states";

interface Props<Row> {
  from: Rows<Row>;
  fields: Field<Row>[];
  rowKey: (row: Row) => string;
  /** Stands in for a table without rows. */
  empty: ComponentChildren;
  pageSize?: number;
}

/** Shows the rows of a statement as a table. */
export function RowList<Row>({ from, empty, ...table }: Props<Row>) {
  return (
    <Loaded from={from}>
      {(rows) => (rows.length > 0 ? <DataTable rows={rows} {...table} /> : <p class="remark muted">{empty}</p>)}
    </Loaded>
  );
}
