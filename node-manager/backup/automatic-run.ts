/**
 * One automatic backup: it is taken, verified by a trial restore, stored, and copied over SFTP.
 *
 * Invariant: a backup gets its final name only once it is verified or completely uploaded, and older ones expire only after
 * that. Only files with this node's prefix and a time in their name can expire.
 */

import { accessSync, constants, existsSync, readdirSync, statfsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { commitDraft, createFolder, removeFile, replaceWithLink } from '../../core/node/durable-files.ts';
import { isBackupName } from '../../host/installation/backups.ts';
import type { BackupFile } from '../../host/installation/schema.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { readOrigin } from './backup-origin.ts';
import { expiredBackups, type RunKind, type StoredBackup } from './retention.ts';
import { attempt, RunState } from './run-state.ts';

const OTHER_FOLDER =
  'with bramble auto-backup enable --folder, or with the Ansible variable bramble_backup_folder';
const MIB = 2 ** 20;

/** The programs that a run starts. Each rejects with a CommandError. */
export interface BackupTools {
  backUp(path: string): Promise<void>;
  restore(path: string, data: string): Promise<void>;
  syncFileSystem(folder: string): Promise<void>;
  /** Runs these commands at the destination, and resolves to their output. */
  sftp(commands: readonly string[]): Promise<string>;
}

export interface RunRequest {
  readonly kind: RunKind;
  readonly timeMs: number;
  /** Whether bramble-backup-retry.service has started the run. */
  readonly isRetry: boolean;
  report(line: string): Promise<void> | void;
}

export class AutomaticRun {
  readonly #settings: Required<BackupFile>;
  readonly #tools: BackupTools;
  readonly #state: RunState;

  constructor(settings: Required<BackupFile>, tools: BackupTools) {
    this.#settings = settings;
    this.#tools = tools;
    this.#state = new RunState(settings);
  }

  async run(request: RunRequest): Promise<void> {
    const { folder, copy_to: copyTo } = this.#settings;
    try {
      const awaited = request.isRetry ? this.#awaitingCopy() : undefined;
      const name = awaited ?? (await this.#state.record('local', () => this.#store(request)));
      if (awaited === undefined) await request.report(`Stored and verified ${join(folder, name)}`);
      if (copyTo === '') return;
      await this.#state.record('remote', () => this.#copy(name));
      await request.report(`Copied it to ${copyTo}`);
    } finally {
      // Old metrics only raise the alert, whereas an error here would hide the run's own.
      attempt(() => this.#state.writeMetrics());
    }
  }

  /** A retry repeats only the step that has failed. */
  #awaitingCopy(): string | undefined {
    const { folder, copy_to: copyTo } = this.#settings;
    if (copyTo === '' || this.#state.hasFailed('local') || !this.#state.hasFailed('remote')) return undefined;
    const timeOf = (name: string): number => statSync(join(folder, name)).mtimeMs;
    return attempt(() => this.#localNames().toSorted((a, b) => timeOf(b) - timeOf(a)))?.[0];
  }

  #localNames(): string[] {
    const { folder, prefix } = this.#settings;
    return readdirSync(folder).filter((name) => isBackupName(name, prefix));
  }

  #localBackups(): Promise<StoredBackup[]> {
    const withOrigin = async (backup: StoredBackup): Promise<StoredBackup> => ({
      ...backup,
      origin: await readOrigin(join(this.#settings.folder, backup.name)).catch(() => null),
    });
    return Promise.all(this.#state.recall(this.#localNames()).map(withOrigin));
  }

  /** A run within the same second must not replace the backup of another. */
  #newName(timeMs: number): string {
    const { folder, prefix } = this.#settings;
    const name = `${prefix}-${new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, '')}.backup`;
    return existsSync(join(folder, name)) ? this.#newName(timeMs + 1_000) : name;
  }

  /** Resolves to the new backup's name. */
  async #store({ kind, timeMs }: RunRequest): Promise<string> {
    const { folder, prefix, keep, copy_to: copyTo } = this.#settings;
    requireWritable(folder);
    const name = this.#newName(timeMs);
    const scratch = join(folder, `.${prefix}-scratch`);
    const draft = join(scratch, name);
    const cleanUp = (): void => {
      for (const path of [scratch, this.#state.path('trial')])
        attempt(() => removeFile(path, { recursive: true }));
    };
    cleanUp();
    try {
      const trial = this.#prepareTrial(scratch);
      await this.#tools.backUp(draft);
      await this.#tools.restore(draft, trial);
      // The record comes first, because a file without one counts as scheduled.
      const copies = copyTo === '' ? [] : this.#state.recall(this.#state.rememberedNames());
      this.#state.remember([
        ...copies,
        ...(await this.#localBackups()),
        { name, kind, origin: await readOrigin(draft) },
      ]);
      commitDraft(draft, join(folder, name));
    } finally {
      cleanUp();
    }
    // FAT and FUSE may ignore the sync of a folder.
    await this.#tools.syncFileSystem(folder);
    for (const old of expiredBackups(await this.#localBackups(), name, keep)) removeFile(join(folder, old));
    return name;
  }

  /** Creates `scratch`, checks the free space, and returns the data directory for the trial restore. */
  #prepareTrial(scratch: string): string {
    const { folder, data, state } = this.#settings;
    const bytes = folderBytes(data);
    const moreSpace = `Free some space, or choose a larger disk ${OTHER_FOLDER}`;
    requireSpace(folder, bytes, moreSpace);
    createFolder(scratch);
    // A data directory needs symbolic links, which FAT and exFAT lack.
    if (attempt(() => replaceWithLink(join(scratch, 'link'), 'target')) !== null) {
      requireSpace(folder, 2 * bytes, moreSpace);
      return join(scratch, 'data');
    }
    requireSpace(
      state,
      bytes,
      `The trial restore runs there, because ${folder} has no links. Free some space`,
    );
    return this.#state.path('trial');
  }

  async #copy(name: string): Promise<void> {
    const { folder, prefix, keep, copy_to: copyTo } = this.#settings;
    const sftp = (...commands: string[]) => this.#tools.sftp([...enterFolder(copyTo), ...commands]);
    const draft = `${prefix}.part`;
    // With -f, the destination syncs the file before older ones are deleted. A server that cannot do so ignores it.
    const listing = await sftp(
      `put -f "${join(folder, name)}" ${draft}`,
      `rename ${draft} ${name}`,
      'ls -ln',
    );
    // With -n, the client formats the lines, so their columns do not depend on the server.
    const rows = listing.matchAll(/^(?:\S+ +){4}(\d+) +(?:\S+ +){3}(\S+)$/gm);
    const sizes = new Map(rows.map(([, bytes, file = '']) => [file, Number(bytes)]));
    const local = await this.#localBackups();
    const copies = this.#state
      .recall([...sizes.keys()].filter((file) => isBackupName(file, prefix)))
      .map((copy) => local.find((own) => own.name === copy.name && own.origin !== null) ?? copy);
    // Without the new copy in the listing, nothing shows that it has arrived.
    const expired = sizes.has(name) ? expiredBackups(copies, name, keep) : [];
    if (expired.length > 0) await sftp(...expired.map((file) => `rm ${file}`));
    const kept = copies.filter((copy) => !expired.includes(copy.name));
    this.#state.remember([...kept, ...local]);
    const ownCluster = local.find((own) => own.name === name)?.origin?.clusterId;
    const files = kept
      .filter(({ origin }) => origin?.clusterId !== ownCluster)
      .map((copy) => ({
        name: copy.name,
        bytes: sizes.get(copy.name),
        clusterId: copy.origin?.clusterId ?? null,
      }))
      .sort((a, b) => (a.name < b.name ? 1 : -1));
    this.#state.write('other-copies.json', { copyTo, files });
  }
}

/** The SFTP commands that create and enter the folder of USER@HOST:FOLDER. */
function enterFolder(copyTo: string): string[] {
  // SFTP paths are relative to the home folder, and not every server expands ~.
  const folder = copyTo.replace(/^[^:]*:(~\/?)?/, '') || '.';
  // SFTP's mkdir creates no parents.
  const levels = folder.matchAll(/[^/]+/g).map((part) => folder.slice(0, part.index + part[0].length));
  return [...levels.map((level) => `-mkdir "${level}"`), `cd "${folder}"`];
}

function requireWritable(folder: string): void {
  const may = (path: string, mode: number): boolean => attempt(() => accessSync(path, mode)) !== null;
  if (may(folder, constants.W_OK)) return;
  // The folder may be a home folder or a whole disk, which must keep its owner.
  const remedy = !may(dirname(folder), constants.X_OK)
    ? `It may not enter ${dirname(folder)}, so choose a folder elsewhere ${OTHER_FOLDER}.`
    : existsSync(folder)
      ? `Choose a new folder ${OTHER_FOLDER}. If nothing else uses this one, run instead: sudo chown bramble: ${shellWord(folder)}\nFAT and exFAT have no owners, so mount such a disk with the option uid=bramble.`
      : `Mount its disk, or create it: sudo install -d -m 0700 -o bramble -g bramble ${shellWord(folder)}`;
  throw new CommandError(`Cannot back up: the user bramble cannot write to ${folder}. ${remedy}`, EXIT.no);
}

/** The server may delete files meanwhile, and the root of a disk has a lost+found that this user cannot read. */
function folderBytes(folder: string): number {
  const bytesOf = (path: string): number => attempt(() => statSync(path).size) ?? 0;
  return (attempt(() => readdirSync(folder, { withFileTypes: true })) ?? []).reduce(
    (sum, entry) => sum + (entry.isDirectory() ? folderBytes : bytesOf)(join(folder, entry.name)),
    0,
  );
}

/** Writing `bytes` must leave a reserve, because the server may share the disk. */
function requireSpace(folder: string, bytes: number, remedy: string): void {
  const { bsize, blocks, bavail } = statfsSync(folder);
  const [free, needed] = [bavail * bsize, bytes + Math.min((blocks * bsize) / 10, 1_024 * MIB)];
  if (free >= needed) return;
  const sizes = `${Math.floor(free / MIB)} MiB free and needs ${Math.ceil(needed / MIB)} MiB`;
  throw new CommandError(`Cannot back up: ${folder} has ${sizes}. ${remedy}.`, EXIT.no);
}
