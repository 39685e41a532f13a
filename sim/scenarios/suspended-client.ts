/**
 * Scenario: a client's machine is suspended while it holds a lock. It resumes at a new address after another client has
 * acquired the lock.
 *
 * The client must learn promptly that it lost the lock, however long its lease was, and the servers must serve it at
 * the new address.
 */

import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { ScenarioContext, Steps } from './context.ts';

const TTL_MS = 8_000;
const TIMEOUT_MS = 20_000;
/**
 * The client checks for a suspension every second. By its own clock, the next renewal would be due only after two
 * seconds.
 */
const DETECTION_MS_MAX = 1_500;

export function* suspendClient(context: ScenarioContext): Steps {
  const { events, network, startClient, administer, advance, fail } = context;
  let lock: LockHandle | null = null;
  const life = startClient(async ({ client }) => {
    const held = await client.lock('luggage', { ttlMs: TTL_MS });
    lock = held;
    await new Promise<void>((resolve) => held.signal.addEventListener('abort', () => resolve()));
    await client.kv.put('arrived', 'yes');
  }, 'traveller');
  if (!(yield* advance(TIMEOUT_MS, () => lock !== null)))
    return fail('the client does not get the lock before its suspension');
  events.sleep(life);
  let isReassigned = false;
  administer(async (client) => {
    const next = await client.lock('luggage');
    isReassigned = true;
    await next.release();
  });
  if (!(yield* advance(TIMEOUT_MS, () => isReassigned)))
    return fail('the lock of a suspended client is not granted to the next waiter');
  network.move(life);
  events.resume(life);
  if (!(yield* advance(DETECTION_MS_MAX, () => (lock as LockHandle | null)?.signal.aborted === true)))
    return fail(`a client has not noticed its lost lock ${DETECTION_MS_MAX} ms after it resumed`);
  if (!(yield* advance(TIMEOUT_MS, () => life.isDone)))
    return fail('a client that resumes at a new address is not served');
  life.dead = true;
}
