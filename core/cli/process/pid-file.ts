/**
 * `bramble.pid` in the directory of a server or an agent: the process id and a newline, for a person or a script that
 * wants to stop the process.
 */

import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import type { Logger } from '../../base/ports.ts';

/**
 * Resolves to a function that removes the file. If the file cannot be written, the log has a warning and the server
 * still serves: the file takes a block, which a full disk may not have.
 */
export async function writePidFile(directory: string, logger: Logger): Promise<() => Promise<void>> {
  const path = join(directory, 'bramble.pid');
  const text = `${process.pid}\n`;
  await writeFile(path, text).catch((error: Error) => {
    logger.log('warn', `Cannot write ${path}: ${error.message}`);
  });
  return async () => {
    // Another process may use the directory by now, and have its own id in the file.
    const present = await readFile(path, 'utf8').catch(() => text);
    if (present === text || present === '') await rm(path, { force: true });
  };
}
