/**
 * Scenario: all servers pause for longer than the session timeout, as when their host is suspended. Their socket
 * buffers overflow, so the clients' requests are lost. All sessions must survive, and lock queues must keep their
 * order.
 */

import { BrambleError } from '../../core/base/errors.ts';
import { SESSION_TIMEOUT_MS } from '../../core/base/limits.ts';
import type { Life } from '../world/events.ts';
import { HEALTHY } from '../world/network.ts';
import type { ScenarioContext, Steps } from './context.ts';

const STALL_MS = SESSION_TIMEOUT_MS + 3_000;
/** The holder's lease outlasts the stall. */
const TTL_MS = 2 * SESSION_TIMEOUT_MS;
const LOCK = 'files';
const WAITERS = 3;
const SLACK_MS = 3_000;
/** Time for all waiters to retransmit and to acquire the lock in turn. */
const DRAIN_MS = 15_000;
/** The leader resumes this much earlier than the followers, so that it keeps its leadership. */
const LEADER_HEAD_START_MS = 20;

export function* stallCluster(context: ScenarioContext): Steps {
  const { events, network, servers, leader, startClient, advance, fail } = context;
  const grantOrder: number[] = [];
  let arrivedCount = 0;
  let isReleasing = false;
  let isIndefinite = false;
  /** A call may fail if the client's timeout is short. The queue order then proves nothing. */
  const markIndefinite = (error: unknown): void => {
    if (!(error instanceof BrambleError)) throw error;
    isIndefinite = true;
  };
  const holder = startClient(async ({ client, clock }) => {
    const handle = await client.lock(LOCK, { ttlMs: TTL_MS });
    arrivedCount += 1;
    while (!isReleasing) await clock.pause(10);
    await handle.release().catch(markIndefinite);
  });
  yield* advance(SLACK_MS, () => arrivedCount === 1);
  const waiters: Life[] = [];
  for (let number = 0; number < WAITERS; number++) {
    const onQueued = (): void => {
      arrivedCount += 1;
    };
    const waiter = startClient(async ({ client }) => {
      try {
        const handle = await client.lock(LOCK, { ttlMs: 1_600, onQueued });
        grantOrder.push(number);
        await handle.release();
      } catch (error) {
        markIndefinite(error);
      }
    });
    yield* advance(SLACK_MS, () => arrivedCount === 2 + number);
    waiters.push(waiter);
  }
  const idleClient = startClient(({ client }) => client.kv.put('idle', 'yes'));
  yield* advance(SLACK_MS);
  const sessions = (): readonly number[] => leader()?.server?.inside.machine.sessions() ?? [];
  const existingSessions = sessions();

  const oldLeader = leader();
  network.conditions = { ...HEALTHY, loss: 1 };
  for (const { life } of servers) if (life !== null) life.paused = true;
  yield* advance(STALL_MS);
  network.conditions = HEALTHY;
  isReleasing = true;
  if (oldLeader?.life != null) events.resume(oldLeader.life);
  yield* advance(LEADER_HEAD_START_MS);
  for (const { life } of servers) if (life?.paused === true) events.resume(life);

  const isServed = yield* advance(DRAIN_MS, () => grantOrder.length === WAITERS || isIndefinite);
  const order = grantOrder.join(', ');
  if (!isServed)
    return fail(
      `after a cluster-wide stall, not all waiters acquired lock ${LOCK}, only: ${order || 'none'}`,
    );
  if (!isIndefinite && order !== Array.from(grantOrder.keys()).join(', '))
    return fail(`after a cluster-wide stall, the waiters acquired lock ${LOCK} in the order ${order}`);
  const expiredSessions = existingSessions.filter((session) => !sessions().includes(session));
  if (expiredSessions.length > 0)
    fail(`sessions ${expiredSessions.join(', ')} expired because of a cluster-wide stall`);
  for (const life of [holder, ...waiters, idleClient]) life.dead = true;
}
