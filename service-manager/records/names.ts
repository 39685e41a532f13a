/**
 * The names of a service. Its own is its address or its election, and gives that of its lock. Its alias is the name of
 * the unit or container that it runs. No IO.
 */

export interface ServiceId {
  readonly kind: 'address' | 'election';
  readonly name: string;
}

export interface NamedService extends ServiceId {
  readonly alias?: string | undefined;
  readonly isDisabled?: boolean;
}

const ADDRESS_PREFIX = 'vip-';
const ADDRESS = /^\d+\.\d+\.\d+\.\d+$/;
const ALIAS = /^[a-z\d][\w.:@-]{0,127}$/i;

export const lockOfAddress = (address: string): string => ADDRESS_PREFIX + address;

export const lockOf = ({ kind, name }: ServiceId): string =>
  kind === 'address' ? lockOfAddress(name) : name;

export function serviceOfLock(lock: string): ServiceId {
  const name = lock.slice(ADDRESS_PREFIX.length);
  return lock === lockOfAddress(name) && ADDRESS.test(name)
    ? { kind: 'address', name }
    : { kind: 'election', name: lock };
}

/** `program` is the name of a unit or a container. It may come from a key or an agent, and so be anything. */
export const aliasOf = (program: unknown): string | undefined =>
  typeof program === 'string' && ALIAS.test(program) ? program.replace(/\.service$/, '') : undefined;

/** The name in a command that an owner may paste into a root shell. It may come from an agent, which is not authenticated. */
export const serviceWord = (name: string): string => (/^\w[\w.:@/-]{0,127}$/.test(name) ? name : 'NAME');

/** For people to read, such as `mosquitto (192.168.1.83)`. Two services may have the same alias. */
export const titleOf = ({ name, alias }: Pick<NamedService, 'name' | 'alias'>): string =>
  alias === undefined || alias === name ? name : `${alias} (${name})`;
