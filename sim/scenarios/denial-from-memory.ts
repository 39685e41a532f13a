/**
 * Scenario: the leader n1 is paused while a client waits for a lock. n2 is elected and grants the lock. The client's
 * next request reuses the window slot of that acquire and reaches only n1, which resumes and still considers itself the
 * leader. In n1's stale state the slot is occupied, but n1 must not reject the request without confirming its
 * leadership (denials.ts).
 */

import { votersOf } from '../../core/raft/configuration.ts';
import type { ScenarioContext, Steps } from '../run.ts';
import { Life } from '../world/events.ts';
import { clientStarter } from './start-client.ts';

const LOCK = 'awaited';
const TTL_MS = 1_600;
const TIMEOUT_MS = 15_000;
/** The time that the client needs to try every server once. */
const SERVER_SWEEP_MS = 3_000;

export function* rejectFromStaleState(context: ScenarioContext): Steps {
  const { events, network, servers, clientProcess, leader, advance } = context;
  if (!(yield* advance(TIMEOUT_MS, () => leader()?.server?.inside.raft.serving === true))) return;
  const oldLeader = leader();
  const { server, life: oldLife } = oldLeader ?? {};
  if (!oldLeader || !server || !oldLife || votersOf(server.inside.raft.configuration).length < 3) return;
  const others = servers.filter((other) => other !== oldLeader).map(({ node }) => node);
  const cutOff = (host: string, change: 1 | -1): void => {
    for (const node of others) {
      network.cut(host, node, change);
      network.cut(node, host, change);
    }
  };
  const ignore = (): void => {};
  const holder = clientStarter(context)(({ client }) =>
    client.lock(LOCK, { ttlMs: TTL_MS }).then(ignore, ignore),
  );
  yield* advance(TIMEOUT_MS, () => server.inside.machine.lock(LOCK) !== null);

  const waiter = new Life('denied');
  let isGranted = false;
  events.soon(waiter, () => {
    const { client } = clientProcess.connect(waiter, waiter.name);
    const work = async (): Promise<void> => {
      await client.lock(LOCK, { ttlMs: TTL_MS });
      cutOff(waiter.name, 1);
      isGranted = true;
      await client.kv.put('denied', 'no');
    };
    work().catch(ignore);
  });
  yield* advance(TIMEOUT_MS, () => server.inside.machine.lock(LOCK)?.waiters.length === 1);
  holder.dead = true;
  oldLife.paused = true;
  cutOff(oldLeader.node, 1);
  if (yield* advance(TIMEOUT_MS, () => isGranted)) yield* advance(SERVER_SWEEP_MS, () => false);
  events.resume(oldLife);
  yield* advance(SERVER_SWEEP_MS, () => false);
  cutOff(oldLeader.node, -1);
  waiter.dead = true;
}
