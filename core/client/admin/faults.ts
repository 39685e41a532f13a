/**
 * Injects faults into one server, for chaos experiments. Requests always go to the first seed server, whether or not it
 * is the leader. The server must run with --allow-fault-injection. Each fault expires by itself.
 */

import { UsageError } from '../../base/errors.ts';
import {
  FAULT_DIRECTIONS,
  SERVER_FAULT_KINDS,
  type ServerFault,
  type StandingFault,
} from '../../base/faults.ts';
import type { RequestBody } from '../../wire/client-messages.ts';
import { checkNonNegativeInteger } from '../options/arguments.ts';
import { checkNoOptions } from '../options/validate-names.ts';
import type { Channel } from '../request/channel.ts';
import { failure, readFailure } from '../request/outcome.ts';

type FaultBody = Extract<RequestBody, { type: 'fault-add' | 'fault-clear' | 'fault-list' }>;

function checkId(id: string, action: string): void {
  if (typeof id !== 'string') throw new UsageError(`${action}: its id is ${id}, not a string`);
}

/** Fault injection in the first seed server, available as `client.faults`. */
export class ServerFaults {
  readonly #channel: Channel;
  readonly #timeoutMs: number;

  constructor(channel: Channel, timeoutMs: number) {
    this.#channel = channel;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Injects a fault for `ttlMs` milliseconds, or extends the fault with this id. Resolves to all active faults.
   *
   * @throws RefusedError code 4 with reason faults-not-allowed, or if the fault is invalid
   */
  async add(id: string, ttlMs: number, fault: ServerFault): Promise<readonly StandingFault[]> {
    const action = `Cannot inject ${fault?.kind}`;
    checkNoOptions(arguments[3], action);
    const { kind, direction, peer } = fault ?? {};
    const isKnown = SERVER_FAULT_KINDS.includes(kind) && FAULT_DIRECTIONS.includes(direction);
    if (!isKnown || (peer !== null && typeof peer !== 'string')) {
      throw new UsageError(`${action}: its kind, direction or peer (null: all) is invalid`);
    }
    checkId(id, action);
    checkNonNegativeInteger(ttlMs, 'ttlMs', action);
    return this.#request({ type: 'fault-add', id, ttlMs, fault }, action);
  }

  /** Clears the fault with this id, or all faults if `id` is ''. Resolves to the remaining active faults. */
  async clear(id = ''): Promise<readonly StandingFault[]> {
    checkNoOptions(arguments[1], 'Cannot end a fault');
    checkId(id, 'Cannot end a fault');
    return this.#request({ type: 'fault-clear', id }, 'Cannot end a fault');
  }

  /** Lists the active faults. */
  async list(): Promise<readonly StandingFault[]> {
    checkNoOptions(arguments[0], 'Cannot list the faults');
    return this.#request({ type: 'fault-list' }, 'Cannot list the faults');
  }

  async #request(body: FaultBody, action: string): Promise<readonly StandingFault[]> {
    const { tracker } = this.#channel;
    const timeoutMs = this.#timeoutMs;
    const outcome = await this.#channel.start({ body, pinned: tracker.firstSeed, timeoutMs }).outcome;
    // The server may have been starting, and may have executed the last attempt. So the outcome of a change is unknown.
    if (outcome.type !== 'response' && outcome.type !== 'refused' && body.type !== 'fault-list')
      throw failure({ action }, outcome, timeoutMs);
    if (outcome.type !== 'response') throw readFailure({ action }, outcome, timeoutMs);
    return outcome.body.type === 'faults' ? outcome.body.faults : [];
  }
}
