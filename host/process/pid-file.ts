/**
 * Writes `bramble.pid` (the process id and a newline) in the directory of a server or agent, for operators and scripts.
 */

import { existsSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import type { Logger } from '../../core/base/ports.ts';

const NAME = 'bramble.pid';

/** Before `writePidFile`, this tells that the previous process has not shut down in order. */
export const hasPidFile = (directory: string): boolean => existsSync(join(directory, NAME));

/**
 * Resolves to a function that removes the file. A failed write only logs a warning, so that a server can still start on
 * a full disk.
 */
export async function writePidFile(directory: string, logger: Logger): Promise<() => Promise<void>> {
  const path = join(directory, NAME);
  const text = `${process.pid}\n`;
  await writeFile(path, text).catch((error: Error) => {
    logger.log('warn', `Cannot write ${path}: ${error.message}`);
  });
  return async () => {
    // Another process may have taken over the directory and written its own pid.
    const contents = await readFile(path, 'utf8').catch(() => text);
    if (contents === text || contents === '') await rm(path, { force: true });
  };
}
