/** `bramble folder history`: lists the versions of a service's files that this node can reach. */

import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { escapeControls } from '../../core/base/printable.ts';
import type { Client } from '../../core/index.ts';
import { withClient } from '../../host/connection/client.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { printList } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { saveInBackup } from '../../node-manager/backup/backup-saves.ts';
import { ROOT } from '../../service-manager/folder/format.ts';
import { type LocalFolder, unlessMissing } from '../../service-manager/folder/local-folder.ts';
import { readMarker } from '../../service-manager/folder/markers.ts';
import { listCopies } from '../../service-manager/folder/set-aside.ts';
import {
  listSaves,
  NoSaveError,
  type Source,
  saveName,
  untilUnchanged,
} from '../../service-manager/folder/sources.ts';
import { formatSize } from '../../service-manager/folder/survey.ts';
import { measure, Totals } from '../../service-manager/folder/walk.ts';
import { notableSaves } from './notable-saves.ts';
import { describeError, findPlace, isIncomplete, LAST_SAVE, openPlace, THIS_NODE } from './versions.ts';

interface Row {
  readonly version: string;
  /** Null for a save in the cluster. */
  readonly path: string | null;
  readonly savedAt: number;
  readonly files: number;
  readonly bytes: number;
}

/** A backup, or a folder of them. */
export const backupsOf = ({ settings, folder }: Context): string =>
  fromFolder(folder, settings.text('backup') ?? thisNode.backupSettings().folder);

/** One place that cannot be read must not hide the others, since the owner may need any of them now. */
class History {
  readonly rows: Row[] = [];
  readonly #context: Context;

  constructor(context: Context) {
    this.#context = context;
  }

  async attempt(what: string, read: () => Promise<unknown>): Promise<void> {
    await read().catch((error: unknown) => {
      if (!(error instanceof NoSaveError))
        this.#context.output.message(`Warning: the list lacks ${what}: ${describeError(error)}`);
    });
  }

  async addClusterSaves(client: Client, name: string): Promise<void> {
    const saves = await listSaves(client, name);
    const listed = this.#context.settings.switch('all')
      ? saves
      : [...notableSaves(saves), ...saves.slice(-1)];
    for (const [index, save] of listed.toReversed().entries()) {
      const { changedAt: savedAt, files, bytes } = save;
      this.rows.push({
        version: index === 0 ? LAST_SAVE : saveName(save),
        path: null,
        savedAt,
        files,
        bytes,
      });
    }
  }

  async addSave(version: string, path: string, source: Source): Promise<void> {
    const { entries, savedAt } = await untilUnchanged(() => source(null));
    const { files, bytes } = new Totals(entries.values());
    this.rows.push({ version, path, savedAt, files, bytes });
  }

  async addBackups(name: string): Promise<void> {
    const given = this.#context.settings.text('backup');
    const folder = backupsOf(this.#context);
    if (given !== null && !(await stat(folder)).isDirectory())
      return this.addSave(folder, folder, saveInBackup(folder, name));
    const files = ((await unlessMissing(readdir(folder))) ?? []).filter((file) => file.endsWith('.backup'));
    for (const file of files.sort().reverse()) {
      const path = join(folder, file);
      await this.attempt(escapeControls(file), () =>
        this.addSave(given === null ? file : path, path, saveInBackup(path, name)),
      );
    }
  }

  async addCopies(folder: LocalFolder): Promise<void> {
    const marker = await readMarker(folder);
    const add = (version: string, path: string): Promise<void> =>
      this.attempt(version, async () => {
        const { changedAt, files, bytes } = await measure(
          folder,
          path,
          path === ROOT ? folder.isExcluded : undefined,
          // The root's time shows a deletion. For the files that a node had at first, it shows when .bramble was made.
          path === ROOT ? marker !== null : !version.startsWith('original-'),
        );
        if (files > 0)
          this.rows.push({ version, path: join(folder.path, path), savedAt: changedAt, files, bytes });
      });
    if ((marker?.phase ?? 'held') === 'held') await add(THIS_NODE, ROOT);
    for (const { name, path } of await listCopies(folder))
      if (!(await isIncomplete(folder, name))) await add(name, path);
  }
}

/** In this node's time zone, like the journal in which the owner looks for the mistake. */
function localTime(timeMs: number): string {
  const date = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000);
  return date.toJSON()?.slice(0, 19).replace('T', ' ') ?? 'unknown';
}

export async function listHistory(context: Context, name: string): Promise<number> {
  const history = new History(context);
  await history.attempt('the last save', () =>
    withClient(context, (client) => history.addClusterSaves(client, name)),
  );
  await history.attempt('the backups', () => history.addBackups(name));
  await history.attempt('this node’s copies', async () =>
    history.addCopies(await openPlace(findPlace(context, name), name)),
  );
  if (history.rows.length === 0)
    throw new CommandError(
      `This node has found no files of "${name}". Name a service as bramble status does`,
      EXIT.no,
    );
  await printList(
    context,
    history.rows.sort((a, b) => b.savedAt - a.savedAt),
    {
      header: ['VERSION', 'TIME', 'AGE', 'FILES', 'SIZE'],
      row: ({ version, savedAt, files, bytes }) => [
        escapeControls(version),
        localTime(savedAt),
        compactDuration(Math.max(0, Date.now() - savedAt)),
        String(files),
        formatSize(bytes),
      ],
      json: (row) => row,
    },
  );
  return EXIT.fine;
}
