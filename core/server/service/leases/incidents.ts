/**
 * Lock incidents seen by this leader: leases that expired while another client waited, and writes with a stale fencing
 * token. Each names both clients, for operators. Only the most recent incidents are kept, in memory.
 */

import type { Command, Effects, Fence, Grant, Holder, Operation } from '../../../state-machine/commands.ts';
import type { LockIncident } from '../../../wire/client-messages.ts';
import { fenceOf } from '../../../wire/traits.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { ReplicatedState } from '../../replica/interface.ts';
import type { ClientNames } from '../sessions/client-names.ts';

const INCIDENTS_MAX = 100;
/** How many revoked fencing tokens are remembered with their holders. */
const FORMER_HOLDERS_MAX = 1_000;

/** The former or current holder of the lock. Its name may arrive after the incident. */
interface IncidentClient {
  readonly token: number;
  readonly holder: Holder;
  readonly client: string | null;
}

interface Incident extends Pick<LockIncident, 'number' | 'type' | 'lock'> {
  readonly formerHolder: IncidentClient;
  readonly current: IncidentClient | null;
  readonly at: number;
}

export interface IncidentsOptions {
  readonly replica: Pick<ReplicatedState, 'machine'>;
  readonly names: ClientNames;
  readonly clock: PauseAwareTime;
}

export class Incidents {
  readonly #options: IncidentsOptions;
  #incidents: Incident[] = [];
  #nextNumber = 1;
  readonly #formerHolders = new Map<number, IncidentClient>();

  constructor(options: IncidentsOptions) {
    this.#options = options;
  }

  /**
   * Returns the incidents after number `since`, oldest first. If that number has not been issued yet, the caller got it
   * before this server restarted, so all incidents are returned.
   */
  since(since: number): LockIncident[] {
    const { clock } = this.#options;
    const now = clock.now();
    const from = since >= this.#nextNumber ? 0 : since;
    return this.#incidents
      .filter(({ number }) => number > from)
      .map(({ number, type, lock, formerHolder, current, at }) => ({
        number,
        type,
        lock,
        ...this.#describe(formerHolder),
        msAgo: now - at,
        current: current === null ? null : this.#describe(current),
      }));
  }

  #describe({ token, holder, client }: IncidentClient): { readonly token: number; readonly client?: string } {
    const name = client ?? this.#options.names.of(holder);
    return name === null ? { token } : { token, client: name };
  }

  /** Call this before `ClientNames.applied`, which removes the names of former holders. */
  applied(command: Command, { ended, hasStaleToken }: Effects): void {
    for (const { session, owner, token, lock, cause } of ended) {
      if (cause === 'released') continue;
      const formerHolder = this.#clientInfo({ session, owner, token });
      this.#rememberFormerHolder(formerHolder);
      if (cause === 'expired') this.#add('lease-expired', lock, formerHolder);
    }
    if (!hasStaleToken || command.type !== 'request') return;
    const fence = this.#staleOuterToken(command.operation) ?? fenceOf(command.operation);
    if (fence === null) return;
    const { lock, token } = fence;
    // If the former holder is unknown, it is most likely the writer.
    const writer = { session: command.session, owner: 0, token };
    this.#add('write-refused', lock, this.#formerHolders.get(token) ?? this.#clientInfo(writer));
  }

  #staleOuterToken(operation: Operation): Fence | undefined {
    if (operation.type === 'once') return this.#staleOuterToken(operation.operation);
    const { machine } = this.#options.replica;
    return operation.type === 'if-held'
      ? operation.tokens.find(({ lock, token }) => machine.grant(token)?.lock !== lock)
      : undefined;
  }

  #clientInfo({ session, owner, token }: Pick<Grant, 'session' | 'owner' | 'token'>): IncidentClient {
    const holder = { session, owner };
    return { token, holder, client: this.#options.names.of(holder) };
  }

  #rememberFormerHolder(clientInfo: IncidentClient): void {
    if (this.#formerHolders.size >= FORMER_HOLDERS_MAX)
      this.#formerHolders.delete(this.#formerHolders.keys().next().value as number);
    this.#formerHolders.set(clientInfo.token, clientInfo);
  }

  #add(type: LockIncident['type'], lock: string, formerHolder: IncidentClient): void {
    const { replica, clock } = this.#options;
    const [grant] = replica.machine.grants(lock);
    const current = grant === undefined ? null : this.#clientInfo(grant);
    const incident = { number: this.#nextNumber++, type, lock, formerHolder, current, at: clock.now() };
    this.#incidents = [...this.#incidents, incident].slice(-INCIDENTS_MAX);
  }
}
