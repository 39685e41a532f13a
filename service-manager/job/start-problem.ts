/** Finds out whether CMD could start, without starting it. */

import { constants } from 'node:fs';
import { access, open, stat } from 'node:fs/promises';
import { delimiter, resolve } from 'node:path';
import type { Context } from '../../host/parsing/command.ts';

/** Linux reads this much of a script's first line. */
const FIRST_LINE_BYTES = 256;

const isExecutable = (path: string): Promise<boolean> =>
  Promise.all([stat(path), access(path, constants.X_OK)]).then(
    ([stats]) => stats.isFile(),
    () => false,
  );

/** The program that a script's first line names, directly or through `env`. */
async function interpreterOf(path: string): Promise<string | undefined> {
  const file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(FIRST_LINE_BYTES)).finally(() => file.close());
  const [, viaEnv, direct] =
    /^#![ \t]*(?:\S*\/env[ \t]+(\w[\w.-]*)\n|([^ \t\n\0]+))/.exec(buffer.toString()) ?? [];
  return viaEnv ?? direct;
}

/** Null if nothing is known to be wrong. A program in the folder `pending` counts as present. */
export async function findStartProblem(
  program: string,
  { folder, environment }: Pick<Context, 'folder' | 'environment'>,
  pending: string | null,
): Promise<string | null> {
  const locate = async (name: string): Promise<string | null> => {
    const folders = name.includes('/') ? [''] : (environment.PATH ?? '/usr/bin:/bin').split(delimiter);
    for (const path of folders.map((each) => resolve(folder, each, name)))
      if ((pending !== null && path.startsWith(`${pending}/`)) || (await isExecutable(path))) return path;
    return null;
  };
  const path = await locate(program);
  if (path === null) return `the program ${JSON.stringify(program)} is missing or not executable`;
  const interpreter = await interpreterOf(path).catch(() => undefined);
  if (interpreter === undefined || (await locate(interpreter)) !== null) return null;
  return `the interpreter ${JSON.stringify(interpreter)} of ${program} is missing`;
}
