/** The environment variable in which a lab passes its restart command to its agents, for the console to show. */

import process from 'node:process';

export const LAB_VARIABLE = 'BRAMBLE_LAB_COMMAND';

/** Returns the lab's restart command, or null outside a lab. Unsets it, so that child processes do not inherit it. */
export function takeLabCommand(): string | null {
  const command = process.env[LAB_VARIABLE];
  delete process.env[LAB_VARIABLE];
  return command ?? null;
}
