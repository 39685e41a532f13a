// A rolling upgrade from a program limited to the lowest cluster version to the current one: upgrade each server, roll
// back, upgrade again, and finalize by raising the cluster version.

import type { ExecutionContext } from 'ava';
import { CLUSTER_VERSION, CLUSTER_VERSION_MIN } from '#core/base/cluster-version.ts';
import { Cluster, startWorkload } from '../support/cluster.ts';
import { bramble, eventually, type RunOptions } from '../support/processes.ts';

const OLD: RunOptions = { environment: { BRAMBLE_CLUSTER_VERSION_MAX: String(CLUSTER_VERSION_MIN) } };
const NEW: RunOptions = {};

export async function upgrade(t: ExecutionContext): Promise<void> {
  const cluster = await Cluster.start(t, 3, { run: OLD });
  const client = await cluster.connect();
  await cluster.leader(client);
  const work = await startWorkload(cluster, 4);
  const restart = async (program: RunOptions, ids: readonly string[]): Promise<void> => {
    cluster.run = program;
    for (const id of ids) {
      const member = cluster.member(id);
      t.is(await cluster.stop(member), 0);
      await cluster.launch(member);
      await cluster.until(client, `${id} follows again`, ({ members }) =>
        members.every((one) => one.reachable),
      );
    }
  };
  const run = async (...words: string[]) => {
    const environment = { BRAMBLE_SERVERS: cluster.addresses.join(), BRAMBLE_INSECURE: '1' };
    const { code, stdout, stderr } = await bramble(t, words, { environment });
    return { code, stdout: stdout.toString(), stderr };
  };
  await restart(NEW, ['n1', 'n2']);
  const refused = await run('cluster-version', 'raise');
  t.is(refused.code, 4, refused.stderr);
  t.regex(refused.stderr, /supports no higher version/);
  await restart(OLD, ['n1', 'n2']);
  await restart(NEW, ['n1', 'n2', 'n3']);
  // A busy server may respond late.
  const shows = (pattern: RegExp) =>
    eventually(async () => pattern.test((await run('cluster-version')).stdout), `it shows ${pattern}`);
  await shows(
    new RegExp(`^cluster version ${CLUSTER_VERSION_MIN}\\n(n\\d: supports up to ${CLUSTER_VERSION}\\n){3}$`),
  );
  t.regex((await run('status')).stdout, /`bramble cluster-version raise` is due/);
  // The raise is refused while a busy server is late with its heartbeat.
  const raise = async () => (await run('cluster-version', 'raise')).code === 0;
  await eventually(raise, 'the cluster version rises');
  await shows(new RegExp(`^cluster version ${CLUSTER_VERSION}\\n`));
  t.notRegex((await run('status')).stdout, /is due/);
  await restart(NEW, ['n2']);
  t.is(await cluster.stop(cluster.member('n3')), 0);
  cluster.run = OLD;
  const ended = await cluster.begin(cluster.member('n3')).ended;
  t.is(ended.code, 78);
  const tooNew = `the cluster is at version ${CLUSTER_VERSION}, this program supports only ${CLUSTER_VERSION_MIN}`;
  t.true(ended.stderr.includes(tooNew), ended.stderr);
  cluster.run = NEW;
  await cluster.launch(cluster.member('n3'));
  t.deepEqual(await work.stop(), [], 'no request failed');
  t.log(await cluster.verify(work.history, ['open', 'file_0']));
}
