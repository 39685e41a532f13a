/** Says for whom a command holds a lock: for the program that runs under it, or else for the person who runs bramble. */

import { hostname, userInfo } from 'node:os';
import { programName } from '../../node/program-name.ts';
import type { Context, Flag } from '../parsing/command.ts';

export const CLIENT_NAME: Flag = {
  name: 'client-name',
  type: 'text',
  placeholder: 'NAME',
  help: 'the name that others see; default CMD’s or yours',
};

export function holderName({ child, settings }: Pick<Context, 'child' | 'settings'>): string {
  return settings.text('client-name') ?? (child === null ? ownName() : programName(child));
}

function ownName(): string {
  const [machine = ''] = hostname().split('.');
  try {
    return `${userInfo().username}@${machine}`;
  } catch {
    // In a container the user may have a number and no name.
    return machine;
  }
}

/** What a person reads of a client that holds a lock or waits for it. */
export function clientShown({
  client,
  session,
}: {
  readonly client?: string;
  readonly session: number;
}): string {
  return client ?? `session ${session}`;
}
