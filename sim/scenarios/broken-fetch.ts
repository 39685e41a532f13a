/**
 * Scenario: n3 restarts and fetches a snapshot from the leader n1, which crashes during the transfer. n2 restarts and
 * does not yet know that the latest entries are committed. n2 and n3 form a majority, so they must serve requests.
 */

import { votersOf } from '../../core/raft/configuration.ts';
import type { QuietTime, Steps } from '../run.ts';
import type { ServerProcess } from '../world/server-process.ts';

const WORK_MS_MAX = 30_000;
const SERVED_MS_MAX = 30_000;
/** A server fetches this log first, since a snapshot lists the logs by name. */
const FIRST_LOG = 'a';
const LATER_LOGS = ['x', 'y', 'z'];
const RECORDS = 5;

export function* breakFetchOff({ servers, leader, administer, pass, fail }: QuietTime): Steps {
  const old = leader();
  const inside = old?.server?.inside;
  if (old === null || inside === undefined) return;
  const voters = votersOf(inside.raft.configuration);
  if (voters.length !== 3) return;
  const others = servers.filter((one) => one !== old && voters.some(({ node }) => node === one.node));
  const [away, other] = others as [ServerProcess, ServerProcess];
  away.kill();
  let isDone = false;
  administer(async (client) => {
    for (const log of [...LATER_LOGS, FIRST_LOG]) {
      await client.logs.create(log);
      for (let count = 0; count < RECORDS; count++) await client.append(log, 'x');
    }
    isDone = true;
  });
  if (!(yield* pass(WORK_MS_MAX, () => isDone)))
    return fail('two of three servers do not serve while the third is down');
  const { id = 0 } = inside.machine.log(FIRST_LOG) ?? {};
  away.start();
  // If the leader still has all entries, it sends them instead of a snapshot. They fill this log as well.
  const hasBegun = (): boolean => away.storage?.fileState(id)?.count === RECORDS;
  if (!(yield* pass(WORK_MS_MAX, hasBegun))) return fail(`${away.node} receives no records after its restart`);
  old.kill();
  other.kill();
  other.start();
  if (!(yield* pass(SERVED_MS_MAX, () => leader()?.server?.inside.raft.serving === true)))
    fail(`${away.node} and ${other.node} form a majority but do not serve`);
}
