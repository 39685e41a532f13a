/**
 * Scenario: n3 restarts and fetches a snapshot from the leader n1, which crashes during the transfer. n2 restarts and
 * does not yet know that the latest entries are committed. n2 and n3 form a majority, so they must serve requests.
 */

import { votersOf } from '../../core/raft/configuration.ts';
import type { ServerProcess } from '../world/server-process.ts';
import type { ScenarioContext, Steps } from './context.ts';

const WORK_MS_MAX = 30_000;
const RECOVERY_MS_MAX = 30_000;
/** A server fetches this log first, since a snapshot lists the logs by name. */
const FIRST_LOG = 'a';
/** More than a server prefetches, so that the transfer is still incomplete when the first log has arrived. */
const LATER_LOGS = [...'klmnopqrstuvwxyz'];
const RECORDS = 2;

export function* interruptSnapshotFetch(context: ScenarioContext): Steps {
  const { servers, leader, isServing, administer, advance, fail } = context;
  const oldLeader = leader();
  const inside = oldLeader?.server?.inside;
  if (oldLeader === null || inside === undefined) return;
  const voters = votersOf(inside.raft.configuration);
  if (voters.length !== 3) return;
  const others = servers.filter(
    (candidate) => candidate !== oldLeader && voters.some(({ node }) => node === candidate.node),
  );
  const [restartedServer, other] = others as [ServerProcess, ServerProcess];
  restartedServer.kill();
  let isDone = false;
  administer(async (client) => {
    for (const log of [...LATER_LOGS, FIRST_LOG]) {
      await client.logs.create(log);
      for (let count = 0; count < RECORDS; count++) await client.append(log, 'x');
    }
    isDone = true;
  });
  if (!(yield* advance(WORK_MS_MAX, () => isDone)))
    return fail('two of three servers do not serve while the third is down');
  const { id = 0 } = inside.machine.log(FIRST_LOG) ?? {};
  restartedServer.start();
  // If the leader still has all entries, it sends them instead of a snapshot. The log fills up in either case.
  const hasFirstLog = (): boolean => restartedServer.storage?.fileState(id)?.count === RECORDS;
  if (!(yield* advance(WORK_MS_MAX, hasFirstLog)))
    return fail(`${restartedServer.node} receives no records after its restart`);
  oldLeader.kill();
  other.kill();
  other.start();
  if (!(yield* advance(RECOVERY_MS_MAX, isServing)))
    fail(`${restartedServer.node} and ${other.node} form a majority but do not serve`);
}
