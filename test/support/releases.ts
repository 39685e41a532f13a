// The program and library of the previous release, extracted from git history into .artifacts/releases.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { CLUSTER_VERSION } from '#core/base/cluster-version.ts';
import { connect } from '#core/index.ts';
import { extractRelease } from '#sim/cli/releases.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { ENTRY } from './processes.ts';

export interface Program {
  readonly name: string;
  /** The highest cluster version that it supports. */
  readonly version: number;
  /** The first file of its command line, for `RunOptions.entry`. */
  readonly entry: string;
  /** Its library. The types are today's; an earlier client lacks what later cluster versions added. */
  readonly connect: typeof connect;
}

export const CURRENT: Program = { name: 'current', version: CLUSTER_VERSION, entry: ENTRY, connect };

/** The folder with the previous release's sources. */
export const previousReleaseFolder = (): string => extractRelease(PREVIOUS_RELEASE.commit);

export async function previousRelease(): Promise<Program> {
  const folder = previousReleaseFolder();
  const library = (await import(pathToFileURL(join(folder, 'core', 'index.ts')).href)) as Pick<
    Program,
    'connect'
  >;
  const entry = join(folder, 'bin', 'main.js');
  return { name: 'previous', version: PREVIOUS_RELEASE.clusterVersion, entry, connect: library.connect };
}
