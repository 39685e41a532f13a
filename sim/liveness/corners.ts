/** Scripts for conditions that random draws rarely combine, or that need a tighter bound than a random run can have. */

import { RENEW_FRACTION, ROUND_TRIP_MS_MAX, SYNC_MS_MAX, VALUE_BYTES_MAX } from '../../core/base/limits.ts';
import { RESERVE_FILE_NAME } from '../../core/storage/space.ts';
import { decodePeerMessage } from '../../core/wire/peer-codec.ts';
import { mount } from '../world/mounted.ts';
import { DATA } from '../world/server-process.ts';
import { BYTES_PER_MS_MIN } from './conditions.ts';
import { boundMs, failOverQuickly, leaderStays } from './lasting-faults.ts';
import { CLIENT_HOST, type Stage } from './stage.ts';

/** All disks suddenly become as slow as they may be, and the leader dies. */
export async function voteSlowly(stage: Stage): Promise<void> {
  const { cluster } = stage;
  stage.recordFault('slowest-disks');
  for (const { disk } of cluster.servers) disk.syncMs = [SYNC_MS_MAX, SYNC_MS_MAX];
  cluster.leader?.kill();
  const withinMs = boundMs({ roundTripMs: 0, syncMs: SYNC_MS_MAX, loss: 0 });
  await stage.require(
    'a new leader serves',
    withinMs,
    stage.until(() => cluster.leader !== null),
  );
}

/** All disks are equally slow, so a leader whose own disk stalls has no better successor. */
export async function writeOnEquallySlowDisks(stage: Stage): Promise<void> {
  const syncMs = stage.prng.between(SYNC_MS_MAX / 2, SYNC_MS_MAX);
  stage.recordFault('slow-disks', `${syncMs} ms`);
  for (const { disk } of stage.cluster.servers) disk.syncMs = [syncMs, syncMs];
  stage.startLoad(100);
  const withinMs = boundMs({ roundTripMs: 0, syncMs, loss: 0 });
  await stage.require('one leader stays for a minute', 60_000 + withinMs, leaderStays(stage, 60_000));
}

/** Several leaders in a row commit nothing, which makes the election timeout back off. It must shrink again. */
export async function failOverWhenFastAgain(stage: Stage): Promise<void> {
  const { cluster } = stage;
  stage.recordFault('leaders-that-never-commit');
  for (const { disk } of cluster.servers) disk.syncMs = [50, 50];
  for (let count = 0; count < 6; count++) {
    await stage.until(() => cluster.elected !== null, 1);
    const leader = cluster.elected!;
    const heal = cluster.isolate(leader.host);
    await stage.until(() => cluster.elected !== leader, 1);
    heal();
  }
  await failOverQuickly(stage, []);
}

/** The leader's disk fills up, so the leadership must move. The server must recover once it has space again. */
export async function fillDisk(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const leader = cluster.leader!;
  const { disk } = leader;
  const { capacityBytes } = disk;
  stage.recordFault('full-disk', leader.node);
  disk.capacityBytes = disk.usedBytes;
  const hasMoved = (): boolean => cluster.leader !== null && cluster.leader !== leader;
  await stage.require('a server with free space leads', 10_000, stage.until(hasMoved));
  // Somebody deletes the reserve file, and another program takes most of its space.
  leader.stop();
  await stage.until(() => !leader.isUp);
  await mount(disk, cluster.newLife('operator')).remove(`${DATA}/${RESERVE_FILE_NAME}`);
  disk.capacityBytes = disk.usedBytes + 4_096;
  leader.start();
  await stage.pause(3_000);
  disk.capacityBytes = capacityBytes;
  const hasSpace = (): boolean => leader.storage?.space === 'ok';
  await stage.require('the disk counts as free again', 10_000, stage.until(hasSpace));
}

/** A holder dies, and nobody waits for its lock. Its ephemeral key must still end with the lease. */
export async function abandonEphemeralKey(stage: Stage): Promise<void> {
  const { client, life } = stage.connect();
  const lock = await client.lock('lock');
  await client.kv.put('ephemeral', 'value', { lock, bound: true });
  stage.recordFault('client-killed');
  life.dead = true;
  const isDeleted = (): boolean => stage.cluster.leader?.server?.inside.machine.kv.get('ephemeral') === null;
  await stage.require('the key of a dead holder is deleted', 2 * lock.ttlMs, stage.until(isDeleted));
}

/** A client that has measured fast links is suddenly far away, and its leader has changed. */
export async function moveClientAway(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const { client } = stage.connect({ timeoutMs: 600_000 });
  const large = 'x'.repeat(VALUE_BYTES_MAX);
  await client.kv.put('large', large);
  stage.recordFault('distant-client');
  const link = { delayMs: ROUND_TRIP_MS_MAX / 2, loss: 0, bytesPerMs: BYTES_PER_MS_MIN };
  for (const { host } of cluster.servers)
    cluster.network.links.set(`${host}>${CLIENT_HOST}`, link).set(`${CLIENT_HOST}>${host}`, link);
  for (let count = 0; count < 5; count++) await client.kv.get('key');
  await stage.require('a large write succeeds', 20 * ROUND_TRIP_MS_MAX, client.kv.put('large', large));
  const { leader } = cluster;
  await stage.connect({ servers: [leader!.address], timeoutMs: 600_000 }).client.members.transferLeader();
  await stage.require('a distant client finds the leader', 10 * ROUND_TRIP_MS_MAX, client.kv.get('key'));
  // Each response comes after the longest retransmission timeout, and the client knows no other server.
  const { client: newcomer } = stage.connect({ servers: [leader!.address], timeoutMs: 600_000 });
  await newcomer.ping();
  await newcomer.ping();
  await stage.require('a redirect is followed', 10 * ROUND_TRIP_MS_MAX, newcomer.kv.get('key'));
}

/** No server runs for as long as a TTL, so only the log can carry the time. */
export async function restartInTurns(stage: Stage): Promise<void> {
  const { cluster } = stage;
  const ttlMs = 10_000;
  await stage.connect().client.kv.put('expiring', 'value', { ttlMs });
  void (async () => {
    for (;;) {
      for (const server of cluster.servers) {
        await stage.until(() => cluster.leader !== null);
        await stage.pause(600);
        stage.recordFault('crash', server.node);
        server.kill();
        server.start();
      }
    }
  })();
  const hasExpired = (): boolean => cluster.leader?.server?.inside.machine.kv.get('expiring') === null;
  await stage.require('a key expires', 12 * ttlMs, stage.until(hasExpired));
}

/** One follower misses a holder's last renewal, and may become the next leader. */
export async function missLastRenewal(stage: Stage): Promise<void> {
  const { cluster, prng, runner } = stage;
  const ttlMs = 12_000;
  const holder = stage.connect();
  const lock = await holder.client.lock('wanted', { ttlMs });
  const granted = stage.retry(() => stage.connect().client.lock('wanted'));
  const { deadline } = lock;
  await stage.pause(ttlMs * RENEW_FRACTION - 500);
  const leader = cluster.leader!;
  stage.recordFault('crash-after-partial-partition', leader.node);
  cluster.network.cut(leader.host, prng.pick(cluster.servers.filter((server) => server !== leader)).host, 1);
  await stage.until(() => lock.deadline > deadline);
  holder.life.dead = true;
  leader.kill();
  await stage.require('a waiter gets the lock of a dead holder', 2 * ttlMs, granted);
  if (stage.now < lock.deadline)
    runner.fail(`a lease ends ${Math.round(lock.deadline - stage.now)} ms early`);
}

/**
 * The leader's table of session activity is stuck in transit while its receiver acknowledges later rounds and restarts.
 * The new process must not get it, or it would vouch for a table that lacks confirmed renewals (activity.ts).
 */
export async function delayActivityPastRestart(stage: Stage): Promise<void> {
  const { cluster, runner } = stage;
  const { client } = stage.connect();
  const acquire = (_: unknown, at: number) => client.leases.acquire(`device/${at}`, { ttlMs: 600_000 });
  await Promise.all(Array.from({ length: 400 }, acquire));
  await stage.pause(1_000);
  const leader = cluster.leader!;
  const follower = cluster.servers.find((server) => server !== leader)!;
  stage.recordFault('restarts-behind-a-tunnel', follower.node);
  // The table needs several datagrams, and only small ones arrive.
  cluster.network.filter = ({ datagram, to }) => to !== follower.address || datagram.length < 400;
  follower.kill();
  follower.start();
  await stage.pause(1_500);
  const { term } = leader.raft!;
  const acknowledgedRound = leader.raft!.progress(follower.node)?.repliedRound ?? 0;
  follower.kill();
  cluster.network.filter = null;
  follower.onMessage = (message) => {
    const decoded = decodePeerMessage(message);
    if (!decoded.ok || decoded.value.type !== 'activity' || decoded.value.ofTerm !== term) return;
    if (decoded.value.round < acknowledgedRound)
      runner.fail(
        `${follower.node} gets the activity of round ${decoded.value.round} after it saw ${acknowledgedRound}`,
      );
  };
  follower.start();
  await stage.pause(5_000);
}
