/** Finds this user's running labs, each of which has a temporary folder with its lab.json. */

import { lstatSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { shellWord } from '../parsing/paths.ts';

export const LAB_FOLDER_PREFIX = 'bramble-lab-';

/** The part of lab.json that a client needs. */
export interface LabAccess {
  readonly servers: readonly { readonly address: string }[];
  readonly agents: readonly { readonly url: string }[];
  readonly keyFile: string;
  readonly tokenFile: string;
}

/** The lines that point a shell's commands at a lab. */
export const labExports = ({ servers, agents, keyFile, tokenFile }: LabAccess): string[] => [
  `export BRAMBLE_SERVERS=${servers.map(({ address }) => address).join(',')} BRAMBLE_KEY_FILE=${shellWord(keyFile)}`,
  `export BRAMBLE_AGENTS=${agents.map(({ url }) => new URL(url).host).join(',')} BRAMBLE_AGENT_TOKEN_FILE=${shellWord(tokenFile)}`,
];

/** Undefined if `read` throws, as it does for a lab that is starting or stopping. */
function unlessFailing<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** The `labExports` of a running lab, or null. The user pastes them into a shell, so other users' folders do not count. */
export function exportsOfRunningLab(root = tmpdir()): string[] | null {
  const read = (folder: string): string[] | undefined =>
    lstatSync(folder).uid === process.getuid?.()
      ? labExports(JSON.parse(readFileSync(join(folder, 'lab.json'), 'utf8')))
      : undefined;
  const names = unlessFailing(() => readdirSync(root))?.filter((name) => name.startsWith(LAB_FOLDER_PREFIX));
  return names?.map((name) => unlessFailing(() => read(join(root, name)))).find(Boolean) ?? null;
}
