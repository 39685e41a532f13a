/** Finds the Debian packages of a service, and notices their removal. */

import { existsSync, readFileSync, realpathSync } from 'node:fs';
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

/** The unit file and the program of an adopted unit, or the program of a command. */
export class ServicePackage {
  readonly #unit: string | null;
  #files: readonly string[];

  constructor(unit: string | null, command: string | undefined) {
    this.#unit = unit;
    const program = command === undefined || command.includes('/') ? command : findProgram(command);
    this.#files = program && PACKAGED_PROGRAM.test(program) ? [program] : [];
  }

  /** dpkg deletes these files before it purges a service's data. While they exist, this starts no program. */
  async isMissing(): Promise<boolean> {
    const lacksFile = (): boolean => !this.#files.every((file) => existsSync(file));
    if (this.#unit === null || (this.#files.length > 0 && !lacksFile())) return lacksFile();
    // An upgrade may have moved them.
    const state = await readUnitState(this.#unit).catch(() => null);
    if (state?.LoadState === 'loaded') {
      const program = programOf(state);
      const isVisible = PACKAGED_PROGRAM.test(program) && state.RootDirectory + state.RootImage === '';
      this.#files = [state.SourcePath || state.FragmentPath, isVisible ? program : ''].filter(Boolean);
    }
    return state?.LoadState === 'not-found' || lacksFile();
  }

  /** Also true during the first steps of a removal, in which the package's own script may delete data. */
  async isRemoved(): Promise<boolean> {
    if (await this.isMissing()) return true;
    if ((await readdir(DPKG_JOURNAL).catch(() => [])).length === 0) return this.isMissing();
    const owner = await findOwner(this.#files);
    const status = owner === null ? '' : await queryDpkg('--status', owner);
    return /^Status: (deinstall|purge) \S+ (?!installed)/m.test(status) || this.isMissing();
  }
}
