/** Finds the Debian package of a service, and notices its removal. */

import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { findProgram } from '../../core/node/programs.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { programOf, readUnitState, UnitError } from './unit-state.ts';

const DPKG_TIMEOUT_MS = 60_000;
/** It has files only while dpkg is at work, or after it was interrupted. */
const DPKG_JOURNAL = '/var/lib/dpkg/updates';
/** A sandbox may hide other folders, and a program there may also arrive with a restore. */
const PACKAGED_PROGRAM = /^\/(usr|s?bin)\//;

/** Empty if nothing matches, or if this machine has no dpkg. */
export async function queryDpkg(...args: readonly string[]): Promise<string> {
  const { stdout, isLate } = await tryTool('dpkg-query', args, DPKG_TIMEOUT_MS);
  if (isLate) throw new UnitError('dpkg-query does not respond');
  return stdout;
}

/** The package of the first file that has one, with any architecture after a colon. */
export async function findOwner(files: readonly string[]): Promise<string | null> {
  // dpkg knows only one of the two names that a file has with a merged /usr.
  const paths = files
    .filter((path) => path.startsWith('/'))
    .flatMap((path) => [path, path.startsWith('/usr/') ? path.slice('/usr'.length) : `/usr${path}`]);
  const owners = paths.length === 0 ? '' : await queryDpkg('--search', ...paths);
  return /^([a-z\d][a-z\d+.-]+(?::\w+)?)[:,] /m.exec(owners)?.[1] ?? null;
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
