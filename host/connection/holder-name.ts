/** Chooses the name shown for a lock's holder: the program that runs under the lock, or else the user. */

import { hostname, userInfo } from 'node:os';
import { programName } from '../../core/node/program-name.ts';
import type { Context, Flag } from '../parsing/command.ts';

export const CLIENT_NAME_FLAG: Flag = {
  name: 'client-name',
  type: 'text',
  placeholder: 'NAME',
  help: 'holder name (default: CMD or user@host)',
};

export function holderName({ child, settings }: Pick<Context, 'child' | 'settings'>): string {
  return settings.text('client-name') ?? (child === null ? userAtHost() : programName(child));
}

export function userAtHost(): string {
  const [machine = ''] = hostname().split('.');
  try {
    return `${userInfo().username}@${machine}`;
  } catch {
    // In a container, the uid may have no user name.
    return machine;
  }
}

/** The display name of a holder or waiter. */
export function clientDisplayName({
  client,
  session,
}: {
  readonly client?: string;
  readonly session: number;
}): string {
  return client ?? `session ${session}`;
}
