/** Translates between the numbers and the names of this machine's users and groups, as tar does. */

import { readFileSync } from 'node:fs';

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

export interface Owners {
  readonly users: Accounts;
  readonly groups: Accounts;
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
