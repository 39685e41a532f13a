// A client that sends every kind of request in rounds, and asserts each response. It owns its logs, keys and locks, and
// every record follows from its offset, so any copy of the cluster can be checked against what was acknowledged.

import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '#core/index.ts';
import { collect } from '../support/collect.ts';

/** One datagram, just above one datagram, and many fragments. */
const RECORD_BYTES = [20, 1_160, 1_500, 70_000];
const KEPT_BYTES = 100_000;
/** No lock expires during a failover on a busy machine. */
const TTL_MS = 60_000;
const PAUSE_MS = 400;

/** What the cluster has acknowledged to one worker. */
export interface Acknowledged {
  readonly name: string;
  readonly rounds: number;
  readonly logs: Readonly<Record<string, { readonly start: number; readonly count: number }>>;
}

function recordOf(log: string, offset: number): string {
  return `${log} ${offset} `.padEnd(RECORD_BYTES[offset % RECORD_BYTES.length] as number, `${offset % 10}`);
}

export class Worker {
  readonly #client: Client;
  readonly #name: string;
  readonly #logs: Record<string, { start: number; count: number }> = {};
  readonly #ended: Promise<void>;
  #rounds = 0;
  #sum = 0;
  #token = 0;
  #clientId: string | null = null;
  #failure: Error | null = null;
  #isStopping = false;

  constructor(client: Client, name: string) {
    this.#client = client;
    this.#name = name;
    this.#ended = this.#run().catch((cause: Error) => {
      this.#failure = new Error(`client ${name} failed in round ${this.#rounds}: ${cause.stack}`, { cause });
    });
  }

  /** Throws if a request has failed. */
  get acknowledged(): Acknowledged {
    if (this.#failure !== null) throw this.#failure;
    return { name: this.#name, rounds: this.#rounds, logs: structuredClone(this.#logs) };
  }

  stop(): Promise<void> {
    this.#isStopping = true;
    return this.#ended;
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      await this.#useLogs();
      await this.#useLocks();
      await this.#useKeys();
      await this.#useKeyedWrites();
      await this.#useLeases();
      await this.#useClientId();
      await this.#client.kv.put(`${this.#name}/rounds`, `${this.#rounds + 1}`);
      this.#rounds++;
      await sleep(PAUSE_MS, undefined, { ref: false });
    }
  }

  /** Creates the log at its first use. */
  async #log(kind: string, options: Parameters<Client['logs']['create']>[1] = {}) {
    const log = `${this.#name}-${kind}`;
    if (!(log in this.#logs)) await this.#client.logs.create(log, options);
    return { log, state: (this.#logs[log] ??= { start: 0, count: 0 }) };
  }

  async #append(log: string, options: Parameters<Client['append']>[2] = {}): Promise<void> {
    const state = this.#logs[log] as { count: number };
    const { offset } = await this.#client.append(log, recordOf(log, state.count), options);
    assert.equal(offset, state.count++, log);
  }

  async #useLogs(): Promise<void> {
    const { logs } = this.#client;
    const { log, state } = await this.#log('plain');
    await this.#append(log);
    const [last] = await collect(this.#client.tail(log, { from: state.count - 1 }));
    assert.ok(last?.text === recordOf(log, state.count - 1), `the last record of ${log}`);

    const trimmed = await this.#log('trimmed');
    for (let count = 0; count < 3; count++) await this.#append(trimmed.log);
    await logs.trim(trimmed.log, trimmed.state.count - 2);
    trimmed.state.start = trimmed.state.count - 2;

    const temporary = `temporary-${this.#name}`;
    await logs.create(temporary);
    assert.equal((await this.#client.append(temporary, 'x')).offset, 0);
    await logs.delete(temporary);
  }

  async #useLocks(): Promise<void> {
    const client = this.#client;
    // All workers wait for this one.
    const { log } = await this.#log('guarded', { guard: 'contended' });
    const lock = await client.lock('contended', { ttlMs: TTL_MS });
    try {
      assert.ok(lock.token > this.#token, 'fencing tokens grow');
      this.#token = lock.token;
      await this.#append(log, { lock });
      await client.kv.put(`${this.#name}/fenced`, `${lock.token}`, { lock });
      await assert.rejects(client.lock('contended', { try: true }), { definite: true });
    } finally {
      await lock.release();
    }
    await assert.rejects(client.append(log, 'x'), { reason: 'token-required' });
    const shared = await client.lock('shared', { shared: true, ttlMs: TTL_MS });
    assert.ok((await client.locks.list()).some((one) => one.lock === 'shared'));
    await shared.release();
  }

  async #useKeys(): Promise<void> {
    const { kv } = this.#client;
    const key = `${this.#name}/changing`;
    const value = 'v'.repeat(60_000);
    const { revision } = await kv.put(key, 'first');
    await kv.cas(key, 'first', value);
    await assert.rejects(kv.cas(key, 'first', 'x'), { reason: 'value-differs' });
    assert.ok((await kv.get(key))?.value === value);
    assert.equal((await collect(kv.list(key))).length, 1);
    await kv.delete(key);
    const lengths: (number | undefined)[] = [];
    for await (const change of kv.watch(key, { since: revision }))
      if (lengths.push(change.value?.length) === 2) break;
    assert.deepEqual(lengths, [value.length, undefined]);
  }

  async #useKeyedWrites(): Promise<void> {
    const client = this.#client;
    const { log, state } = await this.#log('retained', { keep: { bytes: KEPT_BYTES, ageMs: 3_600_000 } });
    const keyed = { idempotencyKey: `${log} ${state.count}` };
    await this.#append(log, keyed);
    const retried = await client.append(log, recordOf(log, state.count - 1), keyed);
    assert.equal(retried.offset, state.count - 1);
    await client.logs.keep(log, { bytes: KEPT_BYTES + (this.#rounds % 2), ageMs: 3_600_000 });

    const sum = `${this.#name}/sum`;
    const ifRevision = (await client.kv.get(sum))?.revision ?? 0;
    await client.write([
      { put: sum, value: `${this.#sum}`, ifRevision },
      { add: sum },
      { append: log, data: recordOf(log, state.count) },
    ]);
    state.count++;
    this.#sum += 3;
    assert.equal((await client.kv.add(sum, 2)).value, this.#sum);
  }

  /** One id serves all rounds, so it has to survive restarts and snapshots. */
  async #useClientId(): Promise<void> {
    const { log, state } = await this.#log('numbered');
    this.#clientId ??= await this.#client.newClientId();
    const numbered = { clientId: this.#clientId, sequence: state.count + 1 };
    await this.#append(log, numbered);
    const retried = await this.#client.append(log, recordOf(log, state.count - 1), numbered);
    assert.equal(retried.offset, state.count - 1);
    await this.#client.kv.put(`${this.#name}/expiring/${this.#rounds}`, 'x', { ttlMs: 1_000 });
  }

  async #useLeases(): Promise<void> {
    const { leases, kv } = this.#client;
    const name = `${this.#name}-leased`;
    const { lease, token } = await leases.acquire(name, { ttlMs: TTL_MS });
    assert.ok(token !== null && token > this.#token);
    assert.equal((await leases.renew(lease)).token, token);
    await kv.put(`${this.#name}/leased`, 'x', { token: { lock: name, token } });
    await leases.release(lease);
    await assert.rejects(leases.renew(lease), { reason: 'lease-ended' });

    const bound = `${this.#name}/bound`;
    const lock = await this.#client.lock('semaphore', { slots: 2, ttlMs: TTL_MS });
    await kv.put(bound, 'x', { lock, bound: true });
    await lock.release({ durable: true });
    assert.equal(await kv.get(bound), null);
  }
}

/** Asserts that the client's server has everything that was acknowledged. No client may write meanwhile. */
export async function verify(client: Client, all: readonly Acknowledged[]): Promise<void> {
  const stale = { stale: true };
  const present = new Map((await client.logs.list()).map((log) => [log.name, log]));
  for (const { name, rounds, logs } of all) {
    assert.ok(Number((await client.kv.get(`${name}/rounds`, stale))?.value) >= rounds, `rounds of ${name}`);
    for (const [log, acknowledged] of Object.entries(logs)) {
      const { start = -1, count = -1 } = present.get(log) ?? {};
      assert.ok(count >= acknowledged.count && start >= acknowledged.start, `${log} is [${start}, ${count})`);
      if (log.endsWith('-trimmed')) assert.ok(count - start >= 2, `${log} has lost records`);
      else if (!log.endsWith('-retained')) assert.equal(start, 0, log);
      const { records } = await client.read(log, { from: start, limit: 1_000_000, ...stale });
      assert.equal(records.length, count - start, log);
      for (const { offset, text } of records)
        assert.ok(text === recordOf(log, offset), `${log} at ${offset}`);
    }
  }
}
