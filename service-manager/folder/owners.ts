/** Translates between the numbers and the names of this machine's users and groups, as tar does. */

import { readFileSync } from 'node:fs';
import type { RunAs } from '../job/job.ts';

export class Accounts {
  readonly #names = new Map<number, string>();
  readonly #ids = new Map<string, number>();

  /** `text` has the form of /etc/passwd or /etc/group. */
  constructor(text: string) {
    for (const [, name = '', id] of text.matchAll(/^([\w.@$-]{1,256}):[^:\n]*:(\d{1,9}):/gm)) {
      if (!this.#names.has(Number(id))) this.#names.set(Number(id), name);
      this.#ids.set(name, Number(id));
    }
  }

  nameOf(id: number): string | null {
    return this.#names.get(id) ?? null;
  }

  /** The number of `name` here, or else the number that it had where it was saved. */
  idOf(name: string | null, savedId: number): number {
    return this.#ids.get(name ?? '') ?? savedId;
  }
}

type Translation = Pick<Accounts, 'nameOf' | 'idOf'>;

export interface Owners {
  readonly users: Translation;
  readonly groups: Translation;
}

export function readOwners(): Owners {
  const read = (path: string): Accounts => {
    try {
      return new Accounts(readFileSync(path, 'latin1'));
    } catch {
      return new Accounts('');
    }
  };
  return { users: read('/etc/passwd'), groups: read('/etc/group') };
}

/**
 * A container's numbers come from its image, so the hosts' names for them mean nothing. An owner is translated only if
 * this node's container runs as the result, as with `--user $(id -u pi)`. Saves have the names in either case.
 *
 * If `runAs` is unknown, a restore that depends on it fails, because the node would later keep the wrong owners.
 */
export function readContainerOwners(runAs: RunAs | null, { users, groups } = readOwners()): Owners {
  const restrict = (accounts: Translation, ids: readonly number[] | undefined): Translation => ({
    nameOf: (id) => accounts.nameOf(id),
    idOf(name, savedId) {
      const id = accounts.idOf(name, savedId);
      if (id === savedId) return id;
      if (ids === undefined)
        throw new Error('the files’ owners depend on the container, which cannot be inspected');
      return ids.includes(id) && !ids.includes(savedId) ? id : savedId;
    },
  });
  return { users: restrict(users, runAs?.uids), groups: restrict(groups, runAs?.gids) };
}
