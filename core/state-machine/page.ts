/** Pagination of listings. */

/** Returns the first `limit` items, but at least one if there is one, and whether there are more. */
export function page<T>(items: Iterable<T>, limit: number): { items: T[]; more: boolean } {
  const pageItems: T[] = [];
  for (const item of items) {
    if (pageItems.length > 0 && pageItems.length >= limit) return { items: pageItems, more: true };
    pageItems.push(item);
  }
  return { items: pageItems, more: false };
}
