/**
 * Scenario: a client's machine falls asleep while the client holds a lock. It wakes at another address after the lock
 * has passed to another client.
 *
 * The client must soon learn that it has lost the lock, however long its lease was. The servers must serve it at its
 * new address.
 */

import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { QuietTime, Steps } from '../run.ts';
import { Life } from '../world/events.ts';

const TTL_MS = 8_000;
const PATIENCE_MS = 20_000;
/**
 * The client checks every second whether its machine has slept. By the client's own clock, it would renew its lease
 * only after two seconds.
 */
const NEWS_MS_MAX = 1_500;

export function* travel({ events, network, people, administer, pass, fail }: QuietTime): Steps {
  const life = new Life('traveller');
  let lock: LockHandle | null = null;
  let isServed = false;
  const journey = async (): Promise<void> => {
    const { client } = people.connect(life, life.name);
    const held = await client.lock('luggage', { ttlMs: TTL_MS });
    lock = held;
    await new Promise<void>((resolve) => held.signal.addEventListener('abort', () => resolve()));
    await client.kv.put('arrived', 'yes');
    isServed = true;
  };
  events.soon(life, () => {
    journey().catch((error: unknown) => fail(`a traveller is not served: ${(error as Error).message}`));
  });
  if (!(yield* pass(PATIENCE_MS, () => lock !== null))) return fail('a traveller gets no lock');
  events.sleep(life);
  let isPassedOn = false;
  administer(async (client) => {
    const next = await client.lock('luggage');
    isPassedOn = true;
    await next.release();
  });
  if (!(yield* pass(PATIENCE_MS, () => isPassedOn)))
    return fail('the lock of a machine that sleeps is not passed on');
  network.move(life);
  events.resume(life);
  if (!(yield* pass(NEWS_MS_MAX, () => (lock as LockHandle | null)?.signal.aborted === true)))
    return fail(`a lock passed on while its holder slept, who has not heard of it after ${NEWS_MS_MAX} ms`);
  if (!(yield* pass(PATIENCE_MS, () => isServed)))
    return fail('a client that wakes in another place is not served there');
  life.dead = true;
}
