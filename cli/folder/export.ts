/** Copies the last save of a folder out of the cluster. It needs no lock, and does not disturb the holder. */

import { mkdir, readdir, rmdir } from 'node:fs/promises';
import type { Client } from '../../core/index.ts';
import { CommandError, EXIT } from '../process/exit.ts';
import type { Head } from '../services/folders.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { DamageError, ROOT } from './format.ts';
import { LocalFolder } from './local-folder.ts';
import { readHead, replay } from './replay.ts';
import { select } from './restore.ts';
import { Staging } from './staging.ts';

/** `path` must be missing or empty. Resolves to the save's head, and the number of its files. */
export async function exportFolder(
  client: Client,
  name: string,
  path: string,
): Promise<{ head: Head; files: number }> {
  for (;;) {
    const { head } = await readHead(client, name);
    if (head === null) throw new CommandError(`No folder is saved for "${name}"`, EXIT.no);
    await mkdir(path, { recursive: true, mode: 0o700 });
    if ((await readdir(path)).some((entry) => entry !== 'lost+found')) throw new Error('it is not empty');
    const folder = new LocalFolder(path, []);
    const staging = new Staging(folder);
    try {
      await staging.begin();
      const chain = await replay(client, name, head, { sink: staging, signal: new AbortController().signal });
      const { included } = await select(chain, folder);
      await staging.place(included, new Set([ROOT]));
      return { head, files: [...included.values()].filter(({ entry }) => entry.type !== 'folder').length };
    } catch (error) {
      // The holder may have replaced the chain, and trimmed this one.
      const now = error instanceof DamageError ? (await readHead(client, name)).head : head;
      if (now?.side === head.side && now.from === head.from) throw error;
    } finally {
      await staging.discard();
      await rmdir(folder.at(STATE_FOLDER));
    }
  }
}
