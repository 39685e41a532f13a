/** Requests that wait until a majority has confirmed that this server still leads (ReadIndex, dissertation §6.4). */

import { critical } from '../../base/assert.ts';
import { ChurnMap } from '../../base/churn.ts';
import type { Ready } from '../../raft/interface.ts';
import type { Raft } from '../../raft/raft.ts';

/** Receives the index that must be applied before a linearizable read, or null if this server no longer leads. */
export type ConfirmCallback = (index: number | null) => void;

export class Confirmations {
  readonly #raft: Raft;
  readonly #waiting = new ChurnMap<number, ConfirmCallback>();
  #nextId = 1;

  constructor(raft: Raft) {
    this.#raft = raft;
  }

  /** If this server does not lead, calls back with null at once and returns false. */
  request(done: ConfirmCallback): boolean {
    const id = this.#nextId++;
    if (!critical(() => this.#raft.confirm(id))) {
      done(null);
      return false;
    }
    this.#waiting.set(id, done);
    return true;
  }

  settle({ confirmed, abandoned }: Pick<Ready, 'confirmed' | 'abandoned'>): void {
    for (const { id, index } of confirmed) this.#settle(id, index);
    for (const { id } of abandoned) this.#settle(id, null);
  }

  #settle(id: number, index: number | null): void {
    const done = this.#waiting.get(id);
    this.#waiting.delete(id);
    done?.(index);
  }
}
