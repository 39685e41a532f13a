/**
 * Faults that one server inflicts on itself, for experiments. The client always asks the first server that it was
 * given, whether that leads or not. The server must have been started with --allow-fault-injection. Each fault ends by
 * itself.
 */

import { UsageError } from '../../base/errors.ts';
import {
  FAULT_DIRECTIONS,
  SERVER_FAULT_KINDS,
  type ServerFault,
  type StandingFault,
} from '../../base/faults.ts';
import type { RequestBody } from '../../wire/client-messages.ts';
import { checkOffset } from '../arguments.ts';
import { adaptivePace } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import { failure, readFailure } from '../request/outcome.ts';

type FaultBody = Extract<RequestBody, { type: 'fault-add' | 'fault-clear' | 'fault-list' }>;

function checkId(id: string, action: string): void {
  if (typeof id !== 'string') throw new UsageError(`${action}: its id is ${id}, not text`);
}

export class ServerFaults {
  readonly #channel: Channel;
  readonly #timeoutMs: number;

  constructor(channel: Channel, timeoutMs: number) {
    this.#channel = channel;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Starts a fault for `ttlMs` milliseconds, or prolongs the fault that has this id. Resolves to all faults that are
   * then in force.
   *
   * @throws RefusedError code 4, with reason faults-not-allowed or with what is wrong with the fault
   */
  async add(id: string, ttlMs: number, fault: ServerFault): Promise<readonly StandingFault[]> {
    const action = `Cannot inject ${fault?.kind}`;
    const { kind, direction, peer } = fault ?? {};
    const isKnown = SERVER_FAULT_KINDS.includes(kind) && FAULT_DIRECTIONS.includes(direction);
    if (!isKnown || (peer !== null && typeof peer !== 'string')) {
      throw new UsageError(`${action}: its kind, direction or peer (null: all) is none`);
    }
    checkId(id, action);
    checkOffset(ttlMs, 'ttlMs', action);
    return this.#ask({ type: 'fault-add', id, ttlMs, fault }, action);
  }

  /** Ends the fault with this id, or all faults if `id` is ''. Resolves to the faults that are still in force. */
  async clear(id = ''): Promise<readonly StandingFault[]> {
    checkId(id, 'Cannot end a fault');
    return this.#ask({ type: 'fault-clear', id }, 'Cannot end a fault');
  }

  list(): Promise<readonly StandingFault[]> {
    return this.#ask({ type: 'fault-list' }, 'Cannot list the faults');
  }

  async #ask(body: FaultBody, action: string): Promise<readonly StandingFault[]> {
    const { entropy, tracker } = this.#channel;
    const timeoutMs = this.#timeoutMs;
    const pace = adaptivePace(entropy);
    const outcome = await this.#channel.start({ body, pinned: tracker.first, pace, timeoutMs }).outcome;
    // The server may only have been starting, and have taken the last attempt after all. So the outcome of a change is
    // unknown.
    if (outcome.type !== 'response' && outcome.type !== 'refused' && body.type !== 'fault-list')
      throw failure({ action }, outcome, timeoutMs);
    if (outcome.type !== 'response') throw readFailure({ action }, outcome, timeoutMs);
    return outcome.body.type === 'faults' ? outcome.body.faults : [];
  }
}
