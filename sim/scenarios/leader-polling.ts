/**
 * Scenario: one client waits for a lock many times over, while no server answers, and then while no server leads. Its
 * requests must take turns in asking. If each asked for itself, they would keep slow servers from electing a leader
 * (busy-machine.ts). Few elections are slow enough to show that, so this scenario counts the questions.
 */

import type { QuietTime, Steps } from '../run.ts';
import { FINE } from '../world/network.ts';
import type { StartClient } from './start-client.ts';

const WAITERS = 100;
const QUEUED_MS_MAX = 20_000;
const ELECTED_MS_MAX = 60_000;
const STEPPED_DOWN_MS_MAX = 5_000;
/** By then each request has found out about the outage by itself. */
const NOTICED_MS = 5_000;
const COUNTED_MS = 5_000;
/** Requests that take turns ask some 50 times. Those that ask for themselves mostly do so over 400 times. */
const ASKED_MAX = 300;

export function* askInTurns(options: QuietTime, startClient: StartClient): Steps {
  const { network, servers, leader, pass, fail } = options;
  let queued = 0;
  let sent = (): number => 0;
  const crowd = startClient(async ({ client, endpoint }) => {
    sent = () => endpoint.counters.messagesSent;
    const onQueued = (): void => {
      queued += 1;
    };
    const wait = () => client.lock('in_turns', { ttlMs: 60_000, onQueued }).catch(() => {});
    await Promise.all(Array.from({ length: WAITERS + 1 }, wait));
  });
  function* count(outage: string): Steps {
    yield* pass(NOTICED_MS, () => false);
    const before = sent();
    yield* pass(COUNTED_MS, () => false);
    const asked = sent() - before;
    if (asked > ASKED_MAX)
      fail(`${WAITERS} waiting locks of one client ask ${asked} times in ${COUNTED_MS} ms while ${outage}`);
  }
  const cutServers = (change: 1 | -1): void => {
    for (const from of servers)
      for (const to of servers) if (from !== to) network.cut(from.node, to.node, change);
  };
  yield* pass(QUEUED_MS_MAX, () => queued >= WAITERS);
  network.conditions = { ...FINE, loss: 1 };
  yield* count('no server answers');
  network.conditions = FINE;
  cutServers(1);
  // A leader that is the only voter leads on.
  const isLeaderless = (): boolean => servers.every(({ server }) => server?.inside.raft.serving !== true);
  if (yield* pass(STEPPED_DOWN_MS_MAX, isLeaderless)) yield* count('no server leads');
  cutServers(-1);
  crowd.dead = true;
  yield* pass(ELECTED_MS_MAX, () => leader()?.server?.inside.raft.serving === true);
}
