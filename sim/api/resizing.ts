/**
 * Grows a cluster by one server, and then retires some or all of its founders, while clients that were given only one
 * founder work or stay idle. Each server is killed as soon as it is removed. Every client must still reach the cluster.
 */

import { MEMBER_DISCOVERY_DELAY_MS } from '../../core/base/timeouts.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { eventually, readAll } from './liveness.ts';
import { close } from './operations/locks.ts';
import { singleWrite } from './operations/requests.ts';
import { weightedOperations } from './operations/table.ts';
import { perform } from './operations/writes.ts';
import { User } from './user.ts';

const PAUSE_MS_MAX = 1_000;
const CATCH_UP_MS_MAX = 30_000;

export async function resizeUnderClients({ workload, prng }: User): Promise<void> {
  const { cluster, plan } = workload;
  const founders = cluster.servers.slice(0, plan.servers);
  const seed = prng.pick(founders);
  const users = ['idle', 'busy-1', 'busy-2'].map((name) => new User(workload, name, seed.address));
  const operations = weightedOperations({
    ...plan,
    features: plan.features.filter((it) => it !== 'members'),
  });
  let isResized = false;
  const work = async (user: User): Promise<void> => {
    while (!isResized) {
      await prng.pick(operations)(user);
      await user.clock.pause(prng.fraction() * PAUSE_MS_MAX);
    }
  };
  const retired = [seed, ...founders.filter((server) => server !== seed && prng.chance(0.7))];
  const operator = new User(workload, 'operator', seed.address);
  const resizing = resize(operator, retired).then(() => (isResized = true));
  await Promise.all([resizing, ...users.slice(1).map(work)]);
  for (const user of users) {
    await eventually(user, () =>
      perform(user, singleWrite(user, { put: 'b', value: workload.uniqueText(0) })),
    );
    await close(user);
  }
  await readAll(operator);
}

async function resize(operator: User, retired: readonly ServerProcess[]): Promise<void> {
  const { workload, client, clock, prng } = operator;
  const spare = workload.cluster.servers.at(-1) as ServerProcess;
  const change = (action: 'add' | 'remove', { node }: ServerProcess) =>
    eventually(operator, () =>
      operator.call([`members.${action}`, node], () => client.members[action](node)),
    );
  // Half of the time, the clients first request the members while those change.
  await clock.pause(prng.fraction() * 2 * MEMBER_DISCOVERY_DELAY_MS);
  const knownAt = clock.pause(1.5 * MEMBER_DISCOVERY_DELAY_MS);
  if (!spare.isUp) spare.start();
  await change('add', spare);
  const votes = (): boolean => spare.raft?.role === 'follower' || spare.raft?.role === 'leader';
  if (!(await workload.cluster.waitUntil(votes, CATCH_UP_MS_MAX)))
    throw new Error(`${spare.node} never votes`);
  await knownAt;
  for (const server of retired) {
    await change('remove', server);
    server.kill();
  }
}
