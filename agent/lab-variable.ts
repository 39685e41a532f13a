/** The environment variables in which a lab passes its restart command and its folder to its agents. */

import process from 'node:process';

export const LAB_VARIABLE = 'BRAMBLE_LAB_COMMAND';
export const LAB_FOLDER_VARIABLE = 'BRAMBLE_LAB_FOLDER';

/** Returns null outside a lab. Unsets the variable, so that child processes do not inherit it. */
function take(name: string): string | null {
  const value = process.env[name];
  delete process.env[name];
  return value ?? null;
}

export const takeLabCommand = (): string | null => take(LAB_VARIABLE);
export const takeLabFolder = (): string | null => take(LAB_FOLDER_VARIABLE);
