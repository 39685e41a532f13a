/**
 * Finds the service that a word on a command line means. A service's own name always wins, so an alias changes no
 * command that works without it.
 */

import { isIPv4 } from 'node:net';
import { LOCK_NAME_PATTERN } from '../../core/base/limits.ts';
import { escapeControls } from '../../core/base/printable.ts';
import { ELECTIONS_PREFIX } from '../../core/client/recipes/layout.ts';
import type { Client } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { headKey } from '../records/folders.ts';
import { aliasOf, lockOf, type NamedService, type ServiceId, serviceOfLock } from '../records/names.ts';
import { readLifeCycles } from './life-cycle-facts.ts';

export const serviceNamed = (name: string): ServiceId => ({
  kind: isIPv4(name) ? 'address' : 'election',
  name,
});

export const mayBeAlias = (word: string, known: readonly NamedService[]): boolean =>
  aliasOf(word) !== undefined && !isIPv4(word) && !known.some((service) => lockOf(service) === word);

/** A disabled unit counts only if no other has the alias, because a change of address leaves one behind. */
export function servicesWithAlias(word: string, known: readonly NamedService[]): NamedService[] {
  const found = mayBeAlias(word, known) ? known.filter(({ alias }) => alias === aliasOf(word)) : [];
  const inUse = found.filter(({ isDisabled }) => !isDisabled);
  return [...new Map((inUse.length > 0 ? inUse : found).map((each) => [lockOf(each), each])).values()];
}

/** `known` may list a service once for each node. A word that is no alias stands for itself. */
export function resolveService(word: string, known: readonly NamedService[]): NamedService {
  const found = servicesWithAlias(word, known);
  if (found.length < 2) return found[0] ?? serviceNamed(word);
  const names = found.map(({ name }) => escapeControls(name)).sort();
  throw new CommandError(
    `The name ${word} is ambiguous, because ${names.join(' and ')} each run a unit or container of that name. Name one of them instead`,
    EXIT.no,
  );
}

/** Whether a lock or a saved folder has this name. */
export async function isTaken(client: Client, word: string): Promise<boolean> {
  if (!LOCK_NAME_PATTERN.test(word)) return false;
  const found = await Promise.all([client.locks.find(word), client.kv.get(headKey(word))]);
  return found.some((each) => each !== null);
}

/** What the holders, and the standbys in trouble, have reported. Unlike the units of other nodes, it needs no agent. */
export async function readReportedNames(client: Client): Promise<NamedService[]> {
  const { entries } = await client.kv.snapshot(ELECTIONS_PREFIX);
  return (await readLifeCycles(client, entries)).flatMap(({ name, candidates }) =>
    candidates.map(({ alias }) => ({ ...serviceOfLock(name), alias })),
  );
}
