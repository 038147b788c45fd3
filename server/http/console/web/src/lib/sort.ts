export interface SortOrder {
  column: number;
  descending: boolean;
}

export type SortKey = number | bigint | string | null;

/** Returns the order after a click on a column's header: ascending, then descending, then the original order. */
export function nextOrder(order: SortOrder | null, column: number): SortOrder | null {
  if (order?.column !== column) return { column, descending: false };
  return order.descending ? null : { column, descending: true };
}

/** Returns a sorted copy, with NULL last in both directions. */
export function sortBy<T>(items: readonly T[], key: (item: T) => SortKey, descending: boolean): T[] {
  const compare = (a: SortKey, b: SortKey) => {
    if (a === null || b === null) return Number(a === null) - Number(b === null);
    return (a < b ? -1 : Number(a > b)) * (descending ? -1 : 1);
  };
  return items
    .map((item) => ({ item, key: key(item) }))
    .sort((a, b) => compare(a.key, b.key))
    .map(({ item }) => item);
}
