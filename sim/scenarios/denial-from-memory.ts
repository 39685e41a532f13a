/**
 * Scenario: the leader n1 is paused while a client waits for a lock. n2 is elected and grants the lock. The client's
 * next request reuses the window slot of that acquire and reaches only n1, which resumes and still considers itself the
 * leader. In n1's stale state the slot is occupied, but n1 must not reject the request without confirming its
 * leadership (denials.ts).
 */

import type { Client } from '../../core/client/client.ts';
import type { ScenarioContext, Steps } from './context.ts';

const LOCK = 'awaited';
const TTL_MS = 1_600;
const TIMEOUT_MS = 15_000;
/** The time that the client needs to try every server once. */
const SERVER_SWEEP_MS = 3_000;

export function* rejectFromStaleState(context: ScenarioContext): Steps {
  const { events, network, servers, startClient, advance } = context;
  const roles = yield* context.awaitRoles(TIMEOUT_MS);
  if (roles === null) return;
  const { oldLeader } = roles;
  const [server, oldLife] = [oldLeader.server!, oldLeader.life!];
  const others = servers.filter((other) => other !== oldLeader);
  const holder = startClient(({ client }) => client.lock(LOCK, { ttlMs: TTL_MS }).catch(() => {}));
  yield* advance(TIMEOUT_MS, () => server.inside.machine.lock(LOCK) !== null);

  let isGranted = false;
  const work = async (client: Client): Promise<void> => {
    await client.lock(LOCK, { ttlMs: TTL_MS });
    network.partition(['denied'], others);
    isGranted = true;
    await client.kv.put('denied', 'no');
  };
  const waiter = startClient(({ client }) => work(client).catch(() => {}), 'denied');
  yield* advance(TIMEOUT_MS, () => server.inside.machine.lock(LOCK)?.waiters.length === 1);
  holder.dead = true;
  oldLife.paused = true;
  const heal = network.partition([oldLeader], others);
  if (yield* advance(TIMEOUT_MS, () => isGranted)) yield* advance(SERVER_SWEEP_MS);
  events.resume(oldLife);
  yield* advance(SERVER_SWEEP_MS);
  heal();
  waiter.dead = true;
}
