/** The flags that name a preferred node, and their validation. */

import { isIP } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { commandName } from '../../host/parsing/arguments.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { type PreferredNode, shortName } from '../life-cycle/preference.ts';

export const PREFER_FLAGS: readonly Flag[] = [
  {
    name: 'prefer',
    type: 'text',
    placeholder: 'NODE',
    help: 'the preferred leader, by host name, IP address or --client-name; pass the same value on every node',
  },
  {
    name: 'prefer-after',
    type: 'duration',
    placeholder: 'TIME',
    help: 'the preferred node takes over after standing by for this long without a failed check',
    default: '30s',
  },
];

/** Returns null without --prefer. */
export function readPreferredNode({ command, settings }: Context): PreferredNode | null {
  const invalid = (problem: string) => wrongUsage(`${commandName(command)}: ${problem}`);
  const name = settings.text('prefer')?.trim() ?? null;
  if (name === null) {
    if (settings.source('prefer-after') === 'flag') throw invalid('--prefer-after requires --prefer');
    return null;
  }
  if (name === '' || /[,#]/.test(name))
    throw invalid(`--prefer must name one node, not ${JSON.stringify(name)}${settings.origins('prefer')}`);
  return preferredNode(name, settings.text('client-name'), settings.number('prefer-after') as number);
}

export function preferredNode(name: string, clientName: string | null, afterMs: number): PreferredNode {
  const hasAddress = (): boolean =>
    isIP(name) !== 0 &&
    Object.values(networkInterfaces()).some((list) => list?.some(({ address }) => address === name));
  let wasThisNode = false;
  return {
    name,
    afterMs,
    // It stays true, because a pulled cable hides the address.
    get isThisNode() {
      wasThisNode ||=
        [hostname(), clientName].some((own) => own && shortName(own) === shortName(name)) || hasAddress();
      return wasThisNode;
    },
  };
}
