/** Copies a version of a service's files into a new folder. */

import { readdir, rmdir } from 'node:fs/promises';
import { createFolder } from '../../core/node/durable-files.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { ROOT } from './format.ts';
import { LocalFolder } from './local-folder.ts';
import { readOwners } from './owners.ts';
import { select } from './restore.ts';
import { type Source, untilUnchanged } from './sources.ts';
import { Staging } from './staging.ts';
import { Totals } from './walk.ts';

/** `path` must be missing or empty. With `keepsJournals`, it also gets the journals whose database is missing. */
export async function exportFolder(
  source: Source,
  path: string,
  { keepsJournals = false, owners = readOwners() } = {},
): Promise<{ savedAt: number; files: number }> {
  const isNew = createFolder(path, 0o700);
  if ((await readdir(path)).some((entry) => entry !== 'lost+found')) throw new Error('it is not empty');
  const folder = new LocalFolder(path, [], owners);
  const staging = new Staging(folder);
  let isComplete = false;
  try {
    const { entries, savedAt } = await untilUnchanged(() => staging.receive(source));
    const { included } = await select(entries, folder, { keepsJournals });
    await staging.place(included, new Set([ROOT]));
    isComplete = true;
    return { savedAt, files: new Totals(included.values()).files };
  } finally {
    await staging.discard();
    await rmdir(folder.at(STATE_FOLDER))
      .then(() => folder.sync([ROOT]))
      .catch(() => {});
    if (isNew && !isComplete) await rmdir(path).catch(() => {});
  }
}
