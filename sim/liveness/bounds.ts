/** Scripts that assert the published bounds on a failover and on idle traffic, from the formulas that bramble uses. */

import { failoverMs, renewalMs } from '../../core/base/failover-time.ts';
import {
  FAILOVER_BOUND_MS,
  IDLE_AFTER_MS,
  KILL_GRACE_FRACTION,
  ROUND_TRIP_MS_MAX,
  SYNC_MS_MAX,
  TTL_DEFAULT_MS,
  TTL_MIN_MS,
} from '../../core/base/limits.ts';
import type { LockHandle } from '../../core/client/options/lock-handle.ts';
import { slowness } from '../../problems/slowness.ts';
import { stallRepeatedly } from './leader-changes.ts';
import type { Stage } from './stage.ts';

/** The servers have forgotten earlier conditions after this time. */
const ADAPTED_MS = 35_000;
/** An idle member receives at most this many bytes per second from each other server, and this many for each renewal. */
const IDLE_BYTES_PER_SECOND = 1_500;
const BYTES_PER_RENEWAL = 250;

/** Ends the leader's term in one of the ways that a healthy holder must survive, and requires a successor in time. */
async function replaceLeader(stage: Stage, withinMs: number): Promise<void> {
  const { cluster, prng } = stage;
  const leader = cluster.leader!;
  const fault = prng.pick(['crash', 'crash', 'graceful-stop', 'isolate', 'pause'] as const);
  stage.recordFault(fault, leader.node);
  if (fault === 'crash') leader.kill();
  else if (fault === 'graceful-stop') leader.stop();
  else if (fault === 'isolate') cluster.isolate(leader.host);
  else leader.life!.paused = true;
  const isReplaced = (): boolean => cluster.leader !== null && cluster.leader !== leader;
  await stage.require('a successor serves', withinMs, stage.until(isReplaced, 2));
}

/** Fails the run if, within one TTL, the lock is lost or `bramble lock` would begin to stop its job. */
async function requireKept(stage: Stage, lock: LockHandle): Promise<void> {
  const { ttlMs } = lock;
  const until = stage.now + ttlMs;
  const isAtRisk = (): boolean => !lock.held || lock.remainingMs < ttlMs * KILL_GRACE_FRACTION;
  await stage.until(() => isAtRisk() || stage.now > until, ttlMs / 200);
  if (isAtRisk()) stage.runner.fail(`a failover stops the job of a healthy holder with a TTL of ${ttlMs} ms`);
}

/** On any links and disks, idle or busy, a failover keeps its bound, and a lock with the advised TTL survives it. */
export async function failOverWithAdvisedTtl(stage: Stage): Promise<void> {
  const { cluster, prng } = stage;
  const roundTripMs =
    prng.pick([0, 20, 40, 60, 80, 150, 500, ROUND_TRIP_MS_MAX]) * (0.7 + 0.3 * prng.fraction());
  const syncMs = prng.pick([5, 5, 5, 30, 100, 200, 700, SYNC_MS_MAX]);
  const jitter = prng.pick([0, 0.1, 0.25]);
  stage.recordFault(
    'slowness',
    `round trips of ${Math.round(roundTripMs)} ms ± ${jitter}, syncs of ${syncMs} ms`,
  );
  cluster.network.latencyMs = [0.1 + (roundTripMs / 2) * (1 - 2 * jitter), 1 + roundTripMs / 2];
  for (const { disk } of cluster.servers) disk.syncMs = [syncMs * (1 - jitter), syncMs];
  const { client } = stage.connect({ timeoutMs: 600_000 });
  const { client: holder } = stage.connect({ timeoutMs: 600_000 });
  for (let count = 0; count < 4; count++, await stage.pause(200)) await client.kv.put('key', 'value');
  await stage.pause(roundTripMs + syncMs > 100 ? ADAPTED_MS : 3_000);
  const ttlMs = slowness(await client.status())?.neededTtlMs ?? TTL_DEFAULT_MS;
  const lock = await holder.lock('held', { ttlMs });
  const isBusy = prng.chance(0.5);
  if (isBusy) stage.startLoad();
  await stage.pause((isBusy ? 1_500 : IDLE_AFTER_MS + 1_500) + ttlMs * prng.fraction());
  const electionTimeoutMs = Math.max(...cluster.servers.map(({ raft }) => raft?.electionTimeoutMs ?? 0));
  const conditions = {
    electionTimeoutMs,
    roundTripMs: roundTripMs + 2,
    syncMs,
    loss: 0,
    isBusy,
  };
  await Promise.all([replaceLeader(stage, failoverMs(conditions)), requireKept(stage, lock)]);
}

/** Stalls raise the election timeout. A failover on fast links must keep the bound on which the shortest TTL rests. */
export async function failOverAfterStalls(stage: Stage): Promise<void> {
  const { cluster, prng } = stage;
  const { client } = stage.connect();
  if (prng.chance(0.5)) stage.startLoad(100);
  const stop = stallRepeatedly(stage, prng.pick([450, 700, 880]));
  await stage.pause(30_000);
  await stop();
  await stage.until(() => cluster.leader !== null);
  const lock = await client.lock('held', { ttlMs: TTL_MIN_MS });
  await stage.pause(1_500 + TTL_MIN_MS * prng.fraction());
  const isAdvised = slowness(await client.status()) !== null;
  if (isAdvised) stage.runner.fail('the status advises a longer TTL although links and disks are fast');
  await Promise.all([replaceLeader(stage, FAILOVER_BOUND_MS + renewalMs(0) / 2), requireKept(stage, lock)]);
}

/** An idle member's traffic must not depend on how many sessions exist, nor on what its earlier process subscribed to. */
export async function boundIdleTraffic(stage: Stage): Promise<void> {
  const { cluster, prng } = stage;
  const { client } = stage.connect();
  const acquire = (_: unknown, at: number) => client.leases.acquire(`device/${at}`, { ttlMs: 600_000 });
  const leases = await Promise.all(Array.from({ length: prng.pick([1, 300, 300, 300]) }, acquire));
  await stage.pause(1_000);
  const member = prng.pick(cluster.servers.filter((server) => server !== cluster.leader));
  member.kill();
  member.release = stage.releases.length === 0 ? null : prng.pick(stage.releases);
  stage.recordFault(member.release === null ? 'crash' : 'rollback', member.node);
  member.start();
  await Promise.all(leases.map(({ lease }) => client.leases.renew(lease)));
  await stage.pause(IDLE_AFTER_MS + 2_000);
  const [seconds, renewals] = [10, 20];
  let bytes = 0;
  cluster.network.onSent = ({ length }, { from, to }) => {
    if (to === member.address && cluster.addresses.includes(from)) bytes += length;
  };
  for (let count = 0; count < renewals; count++, await stage.pause((1_000 * seconds) / renewals))
    await client.leases.renew(prng.pick(leases).lease);
  const bytesMax =
    seconds * (cluster.servers.length - 1) * IDLE_BYTES_PER_SECOND + renewals * BYTES_PER_RENEWAL;
  stage.runner.log?.(`${member.node} was sent ${bytes} of ${bytesMax} bytes`);
  if (bytes > bytesMax)
    stage.runner.fail(`an idle member is sent ${bytes} bytes, and the bound is ${bytesMax}`);
}
