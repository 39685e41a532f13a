/**
 * The keys in which the members of groups record themselves, which are a stored format (docs/internals/recipes.md), and
 * the structure that follows from them. A dependent names its primary with --with. No IO.
 */

import { ELECTIONS_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import type { KvEntry } from '../../core/wire/client-messages.ts';
import { aliasOf, serviceOfLock } from './names.ts';

/** The members of all groups share it, because a primary knows nothing of its dependents until it finds them here. */
export const GROUPS_LOCK = 'bramble.groups';
export const MEMBERS_PREFIX = `${ELECTIONS_PREFIX}${GROUPS_LOCK}@member@`;

export interface GroupedService {
  /** Its lock. */
  readonly name: string;
  readonly alias?: string | undefined;
  /** Its primary, as the owner has named it. */
  readonly with?: string | undefined;
}

/** One service on one node. */
export interface MemberRecord extends GroupedService {
  readonly node: string;
  /** Whether it could run here, given its primary. */
  readonly isReady: boolean;
  /** Whether its last start here has failed, however long ago. --prefer does not return its group then. */
  readonly hasFailedStart?: true | undefined;
  /** Whether it is stopped here, or its saves fail. */
  readonly isPinned?: true | undefined;
}

/** The one spelling of an address, an election, a unit or a container, as --with may name each. */
export function spellingOf(word: string): string {
  const { name } = serviceOfLock(word);
  return aliasOf(name) ?? name;
}

/** The latest record of each service and node, with the fencing token of its key. A killed process leaves an older one. */
export function parseMembers(entries: readonly KvEntry[]): (MemberRecord & { readonly token: number })[] {
  const members = entries.flatMap((entry) => {
    if (!entry.key.startsWith(MEMBERS_PREFIX)) return [];
    const record = parseValue<MemberRecord>(entry, { name: 'string', node: 'string', isReady: 'boolean' });
    if (record === null) return [];
    const primary = typeof record.with === 'string' ? record.with : undefined;
    const token = Number(entry.key.slice(MEMBERS_PREFIX.length));
    return { ...record, alias: aliasOf(record.alias), with: primary, token };
  });
  members.sort((a, b) => a.token - b.token);
  return [...new Map(members.map((member) => [`${member.name}\0${member.node}`, member])).values()];
}

/** The primary of the service `name`. A service's own name wins over another's alias. */
export function findPrimary<Service extends GroupedService>(
  services: readonly Service[],
  name: string,
): Service | undefined {
  const word = services.find((each) => each.name === name && each.with !== undefined)?.with;
  if (word === undefined) return undefined;
  const wanted = spellingOf(word);
  return (
    services.find((each) => spellingOf(each.name) === wanted) ??
    services.find(({ alias }) => alias === wanted)
  );
}

/** The locks from `name` up to its root. The last one still has --with if its primary is missing, or closes a cycle. */
export function chainOf(services: readonly GroupedService[], name: string): string[] {
  const chain = new Set<string>();
  for (let next: string | undefined = name; next !== undefined && !chain.has(next);) {
    chain.add(next);
    next = findPrimary(services, next)?.name;
  }
  return [...chain];
}

/** The locks of all that run with `name`, directly or through others, in the order of their starts. */
export function dependentsOf(services: readonly GroupedService[], name: string): string[] {
  return [...new Set(services.map((each) => each.name))]
    .map((dependent) => ({ dependent, depth: chainOf(services, dependent).indexOf(name) }))
    .filter(({ depth }) => depth > 0)
    .sort((a, b) => a.depth - b.depth || (a.dependent < b.dependent ? -1 : 1))
    .map(({ dependent }) => dependent);
}

/** Those dependents of `root` that could not run on this node, also for lack of another one. */
export function missingOn(
  members: readonly MemberRecord[],
  root: string,
  node: string | undefined,
): string[] {
  const isReady = (name: string): boolean =>
    name === root || members.some((each) => each.name === name && each.node === node && each.isReady);
  return dependentsOf(members, root).filter((name) => !chainOf(members, name).every(isReady));
}
