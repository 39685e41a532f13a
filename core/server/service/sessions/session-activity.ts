/** Records what clients report about their sessions: that they are alive, and their display names. */

import type { ClientName } from '../../../wire/client-messages.ts';
import type { Counters } from '../../counters.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { ReplicatedState } from '../../replica/interface.ts';
import type { Caller } from '../responses/response-sender.ts';
import type { ClientNames } from './client-names.ts';
import type { SessionMemory } from './session-memory.ts';

export interface SessionActivityOptions {
  readonly replica: Pick<ReplicatedState, 'machine'>;
  readonly memory: SessionMemory;
  readonly names: ClientNames;
  readonly clock: PauseAwareTime;
  readonly counters: Counters;
}

export class SessionActivity {
  readonly #options: SessionActivityOptions;

  constructor(options: SessionActivityOptions) {
    this.#options = options;
  }

  /** Updates a session's last contact. Returns false if there is no such session. */
  touch(session: number, caller?: Caller): boolean {
    const { replica, memory, clock } = this.#options;
    if (session === 0 || !replica.machine.hasSession(session)) return false;
    memory.recordContact(session, clock.now(), caller?.remote.address);
    return true;
  }

  /** Like `touch`, for a request that renews leases. */
  touchToRenew(session: number, caller: Caller): boolean {
    const isKnown = this.touch(session, caller);
    if (isKnown) this.#options.memory.recordRenewal(session);
    return isKnown;
  }

  introduce(session: number, names: readonly ClientName[]): void {
    const dropped = this.#options.names.introduce(session, names);
    if (dropped > 0) this.#options.counters.add('dropped.client-names', dropped);
  }
}
