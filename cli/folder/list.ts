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
import { formatSize } from '../../host/parsing/sizes.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { saveInBackup } from '../../node-manager/backup/backup-saves.ts';
import { ROOT } from '../../service-manager/folder/format.ts';
import { readIndex } from '../../service-manager/folder/history-index.ts';
import { type LocalFolder, unlessMissing } from '../../service-manager/folder/local-folder.ts';
import { readMarker } from '../../service-manager/folder/markers.ts';
import { listCopies } from '../../service-manager/folder/set-aside.ts';
import { listSaves, NoSaveError, untilUnchanged } from '../../service-manager/folder/sources.ts';
import type { Summary } from '../../service-manager/folder/summaries.ts';
import { measure, Totals } from '../../service-manager/folder/walk.ts';
import { saveName } from '../../service-manager/records/folders.ts';
import { localTime } from '../times.ts';
import { labelOf } from './label.ts';
import { notableSaves } from './notable-saves.ts';
import { describeError, findPlace, isIncomplete, LAST_SAVE, openPlace, THIS_NODE } from './versions.ts';

const NAMES_SHOWN_MAX = 3;

/** Only a save in the cluster has the optional fields. */
interface Row
  extends Partial<Pick<Summary, 'isEstimate' | 'isRestore' | 'changed' | 'changedFiles' | 'changedBytes'>> {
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
  /** The cluster's saves, the last one first, and the other versions. */
  readonly saves: Row[] = [];
  readonly rows: Row[] = [];
  /** Includes the saves that are not listed. */
  saveCount = 0;
  #formerNames: readonly string[] = [];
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
    this.#formerNames = (await readIndex(client, name)).formerNames;
    const saves = await listSaves(client, name, ({ message }) =>
      this.#context.output.message(`Warning: the list lacks some saves: ${message}`),
    );
    this.saveCount = saves.length;
    const listed = this.#context.settings.switch('all')
      ? saves
      : [...notableSaves(saves), ...saves.slice(-1)];
    for (const { side: _side, from: _from, digest, isLast, changedAt, ...details } of listed.toReversed())
      this.saves.push({
        version: isLast ? LAST_SAVE : saveName({ digest }),
        path: null,
        savedAt: changedAt,
        ...details,
      });
  }

  /** The saves keep their true order, whatever their times say. The other versions go between them by time. */
  merge(): Row[] {
    const others = this.rows.toSorted((a, b) => b.savedAt - a.savedAt);
    const merged = this.saves.flatMap((save) => {
      const newer = others.filter(({ savedAt }) =>
        save.version === LAST_SAVE ? savedAt > save.savedAt : savedAt >= save.savedAt,
      );
      return [...others.splice(0, newer.length), save];
    });
    return [...merged, ...others];
  }

  async addBackup(version: string, path: string, name: string): Promise<void> {
    const source = saveInBackup(path, name, async () => this.#formerNames);
    const { entries, savedAt } = await untilUnchanged(() => source(null));
    const { files, bytes } = new Totals(entries.values());
    this.rows.push({ version, path, savedAt, files, bytes });
  }

  async addBackups(name: string): Promise<void> {
    const given = this.#context.settings.text('backup');
    const folder = backupsOf(this.#context);
    if (given !== null && !(await stat(folder)).isDirectory()) return this.addBackup(folder, folder, name);
    const files = ((await unlessMissing(readdir(folder))) ?? []).filter((file) => file.endsWith('.backup'));
    for (const file of files.sort().reverse()) {
      const path = join(folder, file);
      await this.attempt(escapeControls(file), () =>
        this.addBackup(given === null ? file : path, path, name),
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

const timeOf = ({ savedAt, isEstimate }: Row): string => `${isEstimate ? '~' : ''}${localTime(savedAt)}`;
const ageOf = ({ savedAt }: Row): string => compactDuration(Math.max(0, Date.now() - savedAt));

function describeChanges({ changed, changedFiles = 0, changedBytes = 0, isRestore }: Row): string {
  if (changed === undefined) return '';
  const names = changed.slice(0, NAMES_SHOWN_MAX).map((path) => escapeControls(path));
  const more = changedFiles > names.length ? ` and ${changedFiles - names.length} more` : '';
  const size = changedBytes === 0 ? '' : ` (${formatSize(changedBytes, 1_024)})`;
  return `${isRestore ? 'restored: ' : ''}${names.join(', ') || 'no change'}${more}${size}`;
}

function describeReach({ saves, saveCount }: History): string {
  const oldest = saves.at(-1) as Row;
  const sentences = [`The cluster’s saves reach back to ${timeOf(oldest)}, ${ageOf(oldest)} ago.`];
  if (saves.length < saveCount) sentences.push(`--all lists all ${saveCount.toLocaleString('en')}.`);
  if (saves.some(({ isEstimate }) => isEstimate))
    sentences.push('A time with ~ is an estimate, because that save has no time recorded.');
  return sentences.join(' ');
}

export async function listHistory(context: Context, name: string): Promise<number> {
  const history = new History(context);
  // Each save is read, which takes a while for a large folder.
  context.output.progress('Reading the saves…');
  await history.attempt('the last save', () =>
    withClient(context, (client) => history.addClusterSaves(client, name)),
  );
  await history.attempt('the backups', () => history.addBackups(name));
  await history.attempt('this node’s copies', async () =>
    history.addCopies(await openPlace(findPlace(context, name), name)),
  );
  context.output.progress('');
  const rows = history.merge();
  if (rows.length === 0)
    throw new CommandError(
      `This node has found no files of "${labelOf(context, name)}". Name a service as bramble status does`,
      EXIT.no,
    );
  await printList(context, rows, {
    header: ['VERSION', 'TIME', 'AGE', 'FILES', 'SIZE', 'CHANGED'],
    row: (row) => [
      escapeControls(row.version),
      timeOf(row),
      ageOf(row),
      String(row.files),
      formatSize(row.bytes, 1_024),
      describeChanges(row),
    ],
    json: (row) => row,
  });
  const { settings, output } = context;
  if (history.saveCount > 0 && !settings.switch('json') && !settings.switch('quiet'))
    await output.line(describeReach(history));
  return EXIT.fine;
}
