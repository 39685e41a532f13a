/** Finds the Debian packages of a service, and notices their removal. */

import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { findProgram } from '../../core/node/programs.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { programOf, readUnitState, UnitError } from './unit-state.ts';

const DPKG_TIMEOUT_MS = 60_000;
export const DPKG_STATUS = '/var/lib/dpkg/status';
/** It has files only while dpkg is at work, or after it was interrupted. */
const DPKG_JOURNAL = '/var/lib/dpkg/updates';
/** A sandbox may hide other folders, and a program there may also arrive with a restore. */
const PACKAGED_PROGRAM = /^\/(usr|s?bin)\//;
export const PACKAGE_NAME = /^[a-z\d][a-z\d+.-]+(:\w+)?$/;
/** While a file is missing, systemd is asked only this often whether the unit has another. */
const UNIT_READ_MS = 5_000;

/** Empty if nothing matches, or if this machine has no dpkg. */
export async function queryDpkg(...args: readonly string[]): Promise<string> {
  const { stdout, isLate } = await tryTool('dpkg-query', args, DPKG_TIMEOUT_MS);
  if (isLate) throw new UnitError('dpkg-query does not respond');
  return stdout;
}

/** A file and its package, with any architecture after a colon. */
export type OwnedFile = readonly [path: string, owner: string];

/** Those of the files that belong to a package, in the same order. */
async function findOwners(files: readonly string[]): Promise<OwnedFile[]> {
  // dpkg knows only one of the two names that a file has with a merged /usr.
  const namesOf = (path: string): string[] => [
    path,
    path.startsWith('/usr/') ? path.slice('/usr'.length) : `/usr${path}`,
  ];
  const paths = files.filter((path) => path.startsWith('/'));
  const output = paths.length === 0 ? '' : await queryDpkg('--search', ...paths.flatMap(namesOf));
  const lines = [...output.matchAll(/^([a-z\d][a-z\d+.-]+(?::\w+)?)(?:, .*?)?: (\/.*)$/gm)];
  return paths.flatMap((path): OwnedFile[] => {
    const owner = lines.find(([, , listed = '']) => namesOf(path).includes(listed))?.[1];
    return owner === undefined ? [] : [[path, owner]];
  });
}

/** The package of the first file that has one. */
export const findOwner = async (files: readonly string[]): Promise<string | null> =>
  (await findOwners(files))[0]?.[1] ?? null;

/** The file that a process runs; null if that is unknown, or has been deleted. */
export function readProgram(pid: number | null): string | null {
  const attempt = (read: () => string | null): string | null => {
    try {
      const path = read();
      return path?.startsWith('/') ? realpathSync.native(path) : null;
    } catch {
      return null;
    }
  };
  const readFirstArgument = (): string | null => {
    const [word = ''] = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split(/[\0 ]/);
    return word === '' || word.includes('/') ? word : findProgram(word);
  };
  // bramble's units lack CAP_SYS_PTRACE, without which a more privileged or another user's process hides the link.
  return pid ? (attempt(() => `/proc/${pid}/exe`) ?? attempt(readFirstArgument)) : null;
}

/** Changes whenever dpkg has finished something. Null while it is at work. */
async function readDpkgStamp(): Promise<string | null> {
  if ((await readdir(DPKG_JOURNAL).catch(() => [])).length > 0) return null;
  const stats = statSync(DPKG_STATUS, { throwIfNoEntry: false });
  return `${stats?.ino} ${stats?.ctimeMs}`;
}

/** dpkg forgets whose a file was when it removes the package, so a node must remember that. */
export interface Ownership {
  /** The unit file and the program. */
  readonly files: readonly OwnedFile[];
  /** The program of the main process, which a wrapper from another package may have started. */
  readonly main: OwnedFile | null;
}

export const NO_OWNERSHIP: Ownership = { files: [], main: null };

/**
 * `missing`: the unit file or the program is gone although dpkg has removed nothing, as during `npm install -g`.
 * `removing` and `removed`: dpkg has begun to remove one of the packages, and is still at work or not.
 */
export type PackageState = 'present' | 'missing' | 'removing' | 'removed';

/** The unit file and the program of an adopted unit, or the program of a command, and the main process of either. */
export class ServicePackage {
  ownership = NO_OWNERSHIP;
  readonly #unit: string | null;
  readonly #job: { readonly mainPid: number | null };
  #files: readonly string[];
  #hasUnit = true;
  #readUnitAfterMs = 0;
  /** What `ownership.files`, `ownership.main` and `#statuses` were last derived from. */
  readonly #sources = { files: '', main: '', statuses: '' };
  #statuses = '';
  #lastProgram: string | null = null;

  constructor(unit: string | null, command: string | undefined, job: { readonly mainPid: number | null }) {
    this.#unit = unit;
    this.#job = job;
    const program = command === undefined || command.includes('/') ? command : findProgram(command);
    this.#files = program && PACKAGED_PROGRAM.test(program) ? [program] : [];
  }

  /**
   * While nothing changes, this starts no program. dpkg deletes a package's files before it purges its data, but only
   * `isThorough` also notices the first step of a removal, in which the package's own script may delete data.
   */
  async readState(isThorough: boolean): Promise<PackageState> {
    const stamp = await readDpkgStamp();
    const isMissing = await this.#isMissing(isThorough);
    const program = readProgram(this.#job.mainPid);
    await this.#learnFiles(stamp, isMissing);
    await this.#learnMain(stamp, program);
    const { files, main } = this.ownership;
    // A service that now runs another program no longer depends on the former one.
    const hasLeftMain = stamp !== null && program !== null && program !== main?.[0];
    const owned = main === null || hasLeftMain ? files : [...files, main];
    const suspects = owned.filter(([path]) => (isThorough && stamp === null) || !existsSync(path));
    if (suspects.length > 0 && (await this.#isAnyRemoved(suspects, stamp)))
      return stamp === null ? 'removing' : 'removed';
    return isMissing ? 'missing' : 'present';
  }

  async #isMissing(isThorough: boolean): Promise<boolean> {
    const lacksFile = (): boolean => !this.#files.every((file) => existsSync(file));
    if (this.#unit === null || (this.#files.length > 0 && !lacksFile())) return lacksFile();
    if (isThorough || performance.now() >= this.#readUnitAfterMs) {
      this.#readUnitAfterMs = performance.now() + UNIT_READ_MS;
      // An upgrade may have moved them.
      const state = await readUnitState(this.#unit).catch(() => null);
      this.#hasUnit = state?.LoadState !== 'not-found';
      if (state?.LoadState === 'loaded') {
        const program = programOf(state);
        const isVisible = PACKAGED_PROGRAM.test(program) && state.RootDirectory + state.RootImage === '';
        this.#files = [state.SourcePath || state.FragmentPath, isVisible ? program : ''].filter(Boolean);
      }
    }
    return !this.#hasUnit || lacksFile();
  }

  /** Another package may have taken the files over since the last time. */
  async #learnFiles(stamp: string | null, isMissing: boolean): Promise<void> {
    const source = [stamp, ...this.#files].join();
    if (isMissing || this.#files.length === 0 || source === this.#sources.files) return;
    if (stamp === null && this.ownership.files.length > 0) return;
    const files = await findOwners(this.#files);
    // A removal that has begun meanwhile may have hidden an owner.
    if (!this.#files.every((file) => existsSync(file))) return;
    this.ownership = { ...this.ownership, files };
    this.#sources.files = source;
  }

  async #learnMain(stamp: string | null, program: string | null): Promise<void> {
    const { main } = this.ownership;
    const source = [stamp, program].join();
    const isSteady = program === this.#lastProgram;
    this.#lastProgram = program;
    if (program === null || source === this.#sources.main) return;
    // A wrapper runs for a moment at each start, also if the program that it should start has been removed.
    if (main !== null && (stamp === null || !isSteady)) return;
    const [owned = null] = await findOwners([program]);
    if (!existsSync(program)) return;
    this.ownership = { ...this.ownership, main: owned };
    this.#sources.main = source;
  }

  async #isAnyRemoved(suspects: readonly OwnedFile[], stamp: string | null): Promise<boolean> {
    const owners = suspects.map(([, owner]) => owner);
    const source = [stamp, ...owners].join();
    if (stamp === null || source !== this.#sources.statuses)
      this.#statuses = await queryDpkg('--show', `--showformat=\${Package} \${Status}\n`, ...owners);
    this.#sources.statuses = source;
    const rows = this.#statuses.split('\n').map((line) => line.split(' '));
    return suspects.some(([path, owner]) => {
      const [, wanted = 'purge', , state = 'not-installed'] =
        rows.find(([name]) => name === owner.replace(/:.*/, '')) ?? [];
      const isGone = ['not-installed', 'config-files'].includes(state);
      // The file of a package that is gone may belong to its successor.
      return isGone ? !existsSync(path) : ['deinstall', 'purge'].includes(wanted) && state !== 'installed';
    });
  }
}
