// The programs and libraries of earlier releases, extracted from git history into .artifacts/releases.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { CLUSTER_VERSION } from '#core/base/cluster-version.ts';
import { connect } from '#core/index.ts';
import { extractRelease } from '#sim/cli/releases.ts';
import { type ListedRelease, PREVIOUS_RELEASE, RELEASES, type ReleaseCommit } from '#sim/release-list.ts';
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

/** The folder with a release's sources. */
export function releaseFolder(commit: ReleaseCommit): string {
  return extractRelease(commit);
}

export async function release(commit: ReleaseCommit): Promise<Program> {
  const folder = releaseFolder(commit);
  const library = (await import(pathToFileURL(join(folder, 'core', 'index.ts')).href)) as Pick<
    Program,
    'connect'
  >;
  const entry = join(folder, 'agent', 'main.js');
  const { clusterVersion } = RELEASES.find((each) => each.commit === commit) as ListedRelease;
  return { name: commit, version: clusterVersion, entry, connect: library.connect };
}

export const previousRelease = (): Promise<Program> => release(PREVIOUS_RELEASE.commit);

/** The folder with the previous release's sources. */
export const previousReleaseFolder = (): string => extractRelease(PREVIOUS_RELEASE.commit);
