/** Compares a node's files with a save by their content. Times and owners do not count, since they are no data. */

import type { Item, Listing, LocalFolder } from './local-folder.ts';
import type { Saved } from './replay.ts';

export async function equalsSaved(
  folder: LocalFolder,
  path: string,
  item: Item,
  saved: Saved | undefined,
): Promise<boolean> {
  const { entry } = item;
  if (saved?.entry.type === 'link') return entry.type === 'link' && entry.target === saved.entry.target;
  if (saved?.entry.type !== 'file') return entry.type === saved?.entry.type;
  return (
    entry.type === 'file' && entry.size === saved.entry.size && folder.hasContent(path, item, saved.hashes)
  );
}

export async function equalsSave(
  folder: LocalFolder,
  listing: Listing,
  save: ReadonlyMap<string, Saved>,
): Promise<boolean> {
  if (listing.size !== save.size) return false;
  for (const [path, item] of listing)
    if (!(await equalsSaved(folder, path, item, save.get(path)))) return false;
  return true;
}
