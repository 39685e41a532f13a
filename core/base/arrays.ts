/** Lists on the path of every request, most of which never have a second item. */

/** Returns the list with `item` at its end. A `push` to an empty array would allocate room for 17 items. */
export function pushed<Item>(items: Item[], item: Item): Item[] {
  if (items.length === 0) return [item];
  items.push(item);
  return items;
}
