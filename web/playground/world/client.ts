/**
 * A playground client: a simulated process that runs the real client library under the user's control.
 *
 * It appends with its latest fencing token even after losing the lock, so a stale append reaches the servers and they
 * must reject it.
 */

import { BrambleError } from '#core/base/errors.ts';
import { Client } from '#core/client/client.ts';
import type { LockHandle } from '#core/client/options/lock-handle.ts';
import type { Endpoint } from '#core/transport/interface.ts';
import { decodeRequest, MESSAGE_FAMILIES } from '#core/wire/client-codec.ts';
import type { DriftingClock } from '#sim/world/clock.ts';
import type { SimulatedCluster } from '#sim/world/cluster.ts';
import { type Events, Life } from '#sim/world/events.ts';
import type { ClientView } from './view.ts';

export const LOCK = 'files';
export const LOG = 'file_0';
export const KEY = 'x';
const TTL_MS = 2_000;
/**
 * The request timeout, effectively unlimited: a client that timed out would show no result after the user heals a
 * fault.
 */
const TIMEOUT_MS = 86_400_000;

export class SimClient {
  readonly name: string;
  readonly life: Life;
  /** The session ids seen in this client's requests. */
  readonly sessions = new Set<number>();
  readonly #events: Events;
  readonly #clock: DriftingClock;
  readonly #client: Client;
  readonly #pending = new Set<{ readonly text: string }>();
  #handle: LockHandle | null = null;
  #lastResult: ClientView['lastResult'] = null;
  #appendCount = 0;
  #writeCount = 0;

  constructor(cluster: SimulatedCluster, name: string, address: string) {
    this.name = name;
    this.#events = cluster.events;
    this.life = new Life(name);
    const ports = cluster.ports(this.life, { address });
    this.#clock = ports.clock;
    this.#trackSessions(ports.endpoint);
    this.#client = new Client({ ...ports, timeoutMs: TIMEOUT_MS });
  }

  /** Records the client's session ids from its outgoing requests. */
  #trackSessions(endpoint: Endpoint): void {
    const send = endpoint.send.bind(endpoint);
    endpoint.send = (to, message, onOver) => {
      if (message[0] === MESSAGE_FAMILIES.clientRequest) {
        const decoded = decodeRequest(message);
        if (decoded.ok && decoded.value.session > 0) this.sessions.add(decoded.value.session);
      }
      return send(to, message, onOver);
    };
  }

  get view(): ClientView {
    const handle = this.#handle;
    return {
      isAsleep: this.life.isAsleep,
      held:
        handle === null
          ? null
          : {
              lock: handle.name,
              token: handle.token,
              isHeld: !handle.signal.aborted && handle.depth > 0,
              until: this.#clock.toWorld(handle.deadline),
            },
      pending: Array.from(this.#pending, ({ text }) => text),
      lastResult: this.#lastResult,
    };
  }

  lock(): void {
    if (this.#handle?.held === true) return;
    this.#request(`lock ${LOCK}`, async () => {
      this.#handle = await this.#client.lock(LOCK, { ttlMs: TTL_MS });
      return `has lock ${LOCK}, token ${this.#handle.token}`;
    });
  }

  release(): void {
    const handle = this.#handle;
    if (handle === null) return;
    this.#request(`release ${LOCK}`, async () => {
      await handle.release();
      return `released ${LOCK}`;
    });
  }

  append(): void {
    this.#appendCount += 1;
    const data = `${this.name}${this.#appendCount}`;
    const handle = this.#handle;
    this.#request(`append ${data}`, async () => {
      const fence = handle === null ? {} : { token: { lock: handle.name, token: handle.token } };
      const { offset } = await this.#client.append(LOG, `${data}\n`, fence);
      return `${data} is record ${offset} of ${LOG}`;
    });
  }

  write(): void {
    this.#writeCount += 1;
    const value = `${this.name}${this.#writeCount}`;
    this.#request(`write ${KEY} = ${value}`, async () => {
      await this.#client.kv.put(KEY, value);
      return `${KEY} is ${value}`;
    });
  }

  read(): void {
    this.#request(`read ${KEY}`, async () => {
      const entry = await this.#client.kv.get(KEY);
      return entry === null ? `${KEY} has no value` : `read ${KEY} = ${entry.value}`;
    });
  }

  sleep(): void {
    if (!this.life.isAsleep) this.#events.sleep(this.life);
  }

  wake(): void {
    if (this.life.isAsleep) this.#events.resume(this.life);
  }

  #setResult(text: string, isOk: boolean | null): void {
    this.#lastResult = { number: (this.#lastResult?.number ?? 0) + 1, text, isOk };
  }

  /** Runs a request as an event of the client's own process. */
  #request(text: string, request: () => Promise<string>): void {
    const entry = { text };
    this.#pending.add(entry);
    this.#events.soon(this.life, () => {
      request()
        .then(
          (result) => {
            this.#setResult(result, true);
          },
          (error: unknown) => {
            if (!(error instanceof BrambleError)) throw error;
            this.#setResult(error.message, error.definite ? false : null);
          },
        )
        .finally(() => this.#pending.delete(entry));
    });
  }
}
