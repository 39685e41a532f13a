/** Liveness checks for the time after the faults have healed. The model checks only safety. */

import { RECORD_BYTES_MAX, RESERVE_BYTES_MAX, SPACE_CHECK_MS } from '../../core/base/limits.ts';
import { diskCostBytes } from '../../core/server/replica/disk-admission.ts';
import { convergedMembers, describeProgress, findDivergence } from '../checks/agreement.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { acquireLease, Leases } from './operations/leases.ts';
import { forceRelease } from './operations/locks.ts';
import { list, listLogs, read } from './operations/reads.ts';
import { createLog, deleteLog, singleWrite, trimLog } from './operations/requests.ts';
import { perform } from './operations/writes.ts';
import type { Call, User } from './user.ts';
import { LOCKS } from './workload.ts';

const RECOVERY_MS_MAX = 60_000;

/** Retries a call until `isDone` accepts it. Throws if that takes longer than RECOVERY_MS_MAX. */
export async function eventually<T>(
  user: User,
  attempt: () => Promise<Call<T>>,
  isDone = ({ type }: Call<T>): boolean => type === 'ok' || type === 'refused',
): Promise<Call<T>> {
  const untilMs = user.clock.now() + RECOVERY_MS_MAX;
  for (let pauseMs = 100; ; pauseMs = Math.min(2 * pauseMs, 3_000)) {
    const call = await attempt();
    if (isDone(call)) return call;
    if (user.clock.now() > untilMs) {
      const outcome = call.type === 'ok' ? JSON.stringify(call.value) : `${call.type}: ${call.reason}`;
      throw new Error(
        `after a minute without faults, ${call.label} is still ${outcome}; ${describeProgress(user.workload.cluster.servers)}`,
      );
    }
    await user.clock.pause(pauseMs);
  }
}

/** Reads all keys and logs, so that the model checks the final state. */
export async function readAll(user: User): Promise<void> {
  await eventually(user, () => list(user, '', {}));
  const logs = await eventually(user, () => listLogs(user, {}));
  if (logs.type !== 'ok') return;
  for (const { name, start, count } of logs.value)
    if (start < count) await eventually(user, () => read(user, name));
}

/** Checks that a lease can acquire a free lock again, regardless of its history. */
export async function reuseLease(user: User): Promise<void> {
  const { workload } = user;
  const leases = workload
    .singleton(Leases)
    .all.filter(({ name, grantRecord }) => name !== undefined && grantRecord !== null);
  if (leases.length === 0 || workload.has('many-grants')) return;
  const lease = user.prng.pick(leases);
  const attempt = async () => {
    for (const lock of LOCKS) await forceRelease(user, lock);
    return acquireLease(user, lease, lease.lock, { waitMs: 0 });
  };
  await eventually(user, attempt, (call) => call.type === 'ok' && call.value.token !== null);
}

/** Whether the entries that a server has accepted, but not yet written, may need more space than its reserve has. */
function hasBacklogBeyondReserve({ server }: ServerProcess): boolean {
  if (server === null) return false;
  const { log, durableIndex } = server.inside.raft;
  const backlog = log.slice(Math.max(durableIndex, log.snapshotIndex) + 1, log.lastIndex + 1);
  return backlog.reduce((bytes, { data }) => bytes + diskCostBytes(data.length), 0) > RESERVE_BYTES_MAX;
}

/** Checks that a new client can delete all data while the disks are full, so that the cluster accepts writes again. */
export async function freeDisks(user: User): Promise<void> {
  const logs = await eventually(user, () => listLogs(user, {}));
  const isTrimming = user.prng.chance(0.3);
  // Sometimes simulate another program that takes all remaining space until the deletions are done.
  const disks = user.prng.chance(0.5)
    ? user.workload.cluster.servers
        .filter(({ isUp }) => isUp)
        .map(({ disk }) => ({ disk, bytes: disk.capacityBytes }))
    : [];
  for (const { disk } of disks) disk.capacityBytes = disk.usedBytes;
  // Such a server may have to wait for free space, as the manual says, so the program returns it earlier.
  const backlogged = user.workload.cluster.servers.filter(hasBacklogBeyondReserve).map(({ disk }) => disk);
  for (const { disk, bytes } of disks)
    if (backlogged.includes(disk))
      void user.clock.pause(RECOVERY_MS_MAX / 2).then(() => (disk.capacityBytes = bytes));
  if (disks.length > 0) await user.clock.pause(2 * SPACE_CHECK_MS);
  for (const { name, count } of logs.type === 'ok' ? logs.value : [])
    await eventually(user, () => perform(user, isTrimming ? trimLog(name, count) : deleteLog(name)));
  const keys = await eventually(user, () => list(user, '', {}));
  for (const { key } of keys.type === 'ok' ? keys.value : [])
    await eventually(user, () => perform(user, singleWrite(user, { delete: key })));
  for (const { disk, bytes } of disks) disk.capacityBytes = bytes;
}

/** A follower restarts while a log is too large for its disk. It must catch up once that log is deleted. */
export async function outgrowFollower(user: User): Promise<void> {
  const { workload } = user;
  const { cluster } = workload;
  const follower = cluster.servers.find((server) => server !== cluster.leader) as ServerProcess;
  follower.kill();
  for (let bytes = 0; bytes < 5 * RESERVE_BYTES_MAX; bytes += RECORD_BYTES_MAX)
    await perform(user, singleWrite(user, { append: 'bulk', data: workload.uniqueText(RECORD_BYTES_MAX) }));
  follower.disk.capacityBytes = follower.disk.usedBytes + 3 * RESERVE_BYTES_MAX;
  follower.start();
  await user.clock.pause(1_000);
}

/** Checks that a log whose retention limit is 70% of the free space never fills the disk. */
export async function streamRecords(user: User): Promise<void> {
  const { workload, prng } = user;
  const freeBytes = 8 * RESERVE_BYTES_MAX;
  for (const { disk } of workload.cluster.servers)
    disk.capacityBytes = disk.usedBytes + RESERVE_BYTES_MAX + freeBytes;
  await eventually(user, () =>
    perform(user, createLog('bulk', { keep: { bytes: Math.floor(0.7 * freeBytes) } })),
  );
  for (let bytes = 0; bytes < 1.5 * freeBytes; bytes += RECORD_BYTES_MAX) {
    const request = singleWrite(user, { append: 'bulk', data: workload.uniqueText(RECORD_BYTES_MAX) });
    await eventually(user, () => perform(user, request));
    await user.clock.pause(prng.between(0, 100));
  }
}

/** Waits until all members have caught up, then checks that their state machines and files are equal. */
export async function converge(user: User): Promise<void> {
  const { cluster } = user.workload;
  const members = (): readonly ServerProcess[] | null => convergedMembers(cluster.servers, cluster.leader);
  for (let isSettled = false; !isSettled;) {
    if (!(await cluster.waitUntil(() => members() !== null, RECOVERY_MS_MAX)))
      throw new Error(
        `after a minute without faults the servers have not converged: ${describeProgress(cluster.servers)}`,
      );
    const progressBefore = describeProgress(cluster.servers);
    let pendingFlushes = 0;
    for (const { storage } of members() ?? []) {
      pendingFlushes += 1;
      void storage?.filesWritten().then(() => pendingFlushes--);
    }
    if (!(await cluster.waitUntil(() => pendingFlushes === 0, RECOVERY_MS_MAX)))
      throw new Error('after a minute without faults a server has not written its files');
    // An expiry or a trim may have been applied meanwhile.
    isSettled = describeProgress(cluster.servers) === progressBefore;
  }
  const problem = findDivergence(members() ?? []);
  if (problem !== null) throw new Error(problem);
}

/** Checks that a restart writes no more bytes than the server had written before it, even after many trims of a log. */
export async function restartAfterTrims(user: User): Promise<void> {
  const { workload } = user;
  const { cluster } = workload;
  const [rounds, recordBytes] = [24, 1_000];
  await eventually(user, () => perform(user, createLog('jobs')));
  for (let offset = 0; offset < rounds; offset++) {
    await eventually(user, () =>
      perform(user, singleWrite(user, { append: 'jobs', data: workload.uniqueText(recordBytes) })),
    );
    await eventually(user, () => perform(user, trimLog('jobs', offset)));
  }
  await converge(user);
  const server = user.prng.pick(convergedMembers(cluster.servers, cluster.leader) ?? []);
  const bytesBefore = server.storage?.counters.bytesWritten ?? 0;
  workload.isFaultFree = false;
  server.stop();
  await cluster.waitUntil(() => !server.isUp, RECOVERY_MS_MAX);
  server.start();
  await converge(user);
  const bytesAfter = server.storage?.counters.bytesWritten ?? 0;
  if (bytesAfter > bytesBefore + 2 * rounds * recordBytes)
    throw new Error(
      `${server.node} wrote ${bytesAfter} bytes at its restart, and ${bytesBefore} in total before it`,
    );
}
