/**
 * Scenario: the leader crashes while the servers are CPU-starved and many clients are waiting for locks. The waiters'
 * requests must not prevent the election of a new leader.
 */

import type { ScenarioContext, Steps } from './context.ts';

/** The time to process one datagram with 1% of a core. */
const DATAGRAM_MS = 8;
const WAITERS = 150;
const LOCKS = 10;
const QUEUED_MS_MAX = 20_000;
/** Many times the duration of an election without waiters. */
const ELECTION_MS_MAX = 60_000;

export function* waitOnBusyMachine(context: ScenarioContext): Steps {
  const { servers, leader, isServing, startClient, advance, fail } = context;
  const voters = leader()?.raft?.configuration.members.filter(({ voter }) => voter) ?? [];
  // With fewer voters, the others cannot elect a leader while this one is down.
  if (voters.length < 3) return;
  let queuedCount = 0;
  const sharedClient = startClient(async ({ client, clock }) => {
    const wait = async (number: number): Promise<void> => {
      for (;;) {
        const onQueued = (): void => {
          queuedCount += 1;
        };
        await client
          .lock(`busy_${number % LOCKS}`, { ttlMs: 10_000, onQueued })
          .then(() => clock.pause(3_600_000))
          .catch(() => clock.pause(100));
      }
    };
    await Promise.all(Array.from({ length: WAITERS }, (_, number) => wait(number)));
  });
  yield* advance(QUEUED_MS_MAX, () => queuedCount >= WAITERS - LOCKS);
  for (const { life } of servers) if (life !== null) life.datagramMs = DATAGRAM_MS;
  const killedLeader = leader();
  killedLeader?.kill();
  let isWritten = false;
  const writer = startClient(async ({ client }) => {
    while (!isWritten)
      await client.kv.put('busy', 'yes').then(
        () => {
          isWritten = true;
        },
        () => {},
      );
  });
  if (!(yield* advance(ELECTION_MS_MAX, () => isWritten)))
    fail(`${WAITERS} lock waiters keep slow servers from committing a write for ${ELECTION_MS_MAX} ms`);
  sharedClient.dead = true;
  writer.dead = true;
  for (const { life } of servers) if (life !== null) life.datagramMs = 0;
  killedLeader?.start();
  yield* advance(ELECTION_MS_MAX, isServing);
}
