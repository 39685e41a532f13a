/** Names a service in the messages of the `folder` commands. */

import type { Context } from '../../host/parsing/command.ts';

/**
 * What the messages of a `folder` command call the service in its first argument. A person reads the name that they
 * have typed, whereas a script may look for that of the lock.
 */
export const labelOf = ({ output, positionals }: Context, lock: string): string =>
  output.isTerminal || output.errorIsTerminal ? (positionals[0] as string).trim() : lock;
