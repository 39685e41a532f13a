/** A connected majority must serve and then keep its leader, while its links and disks stay slow and the rest fails. */

import { FAILOVER_BOUND_MS, SESSION_TIMEOUT_MS, VALUE_BYTES_MAX } from '../../core/base/limits.ts';
import { majority } from '../../core/raft/quorum.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { BYTES_PER_MS_MIN, breakForGood, type Slowness, slowDown, speedUp } from './conditions.ts';
import { SNAPSHOT_AFTER_ENTRIES, type Stage } from './stage.ts';
import { startTimers } from './timers.ts';

/** A leader counts as kept after this time. */
const KEPT_MS = 20_000;
/** The servers have forgotten their slowness after this time. */
const RECOVERY_MS = 35_000;

/** The time for several elections with backoff and a few writes. Packet loss repeats each exchange. */
export function boundMs({ roundTripMs, syncMs, loss }: Slowness): number {
  return (10_000 + 30 * (roundTripMs + syncMs)) / (1 - loss) ** 6;
}

export async function outlastFaults(stage: Stage): Promise<void> {
  const { prng, cluster } = stage;
  const { leader, servers } = cluster;
  const followers = servers.filter((server) => server !== leader);
  const ranked = prng.chance(0.6) ? [...followers, leader!] : [leader!, ...followers];
  const core = ranked.slice(0, majority(servers.length));
  const laggard = prng.chance(0.15) ? await leaveBehind(stage, core[1]!) : null;
  const timers = await startTimers(stage, prng.between(2_000, 20_000), prng.between(0, 5_000));
  const { client } = stage.connect();
  void (async () => {
    for (const pauseMs = prng.pick([300, 2_000, 15_000]); ; await stage.pause(pauseMs))
      await stage.retry(() => client.kv.put('busy', 'value'));
  })();
  if (prng.chance(0.15)) stage.startLoad(prng.pick([8, 100]));
  // The effects of earlier conditions last for a while, such as a sync in progress or a long timeout.
  let earlierMs = 0;
  for (let changes = prng.between(0, 3); changes > 0; changes--) {
    earlierMs = Math.max(earlierMs, boundMs({ ...slowDown(stage), loss: 0 }) / 4);
    await stage.pause(prng.between(0, 10_000));
  }
  const slowness = slowDown(stage);
  await stage.pause(prng.pick([0, prng.between(0, 10_000)]));
  for (const victim of ranked.slice(core.length)) breakForGood(stage, victim);
  laggard?.start();
  const stepMs = boundMs(slowness);
  const servedMs = earlierMs + (laggard === null ? 1 : 3) * stepMs;
  const seeds = prng.chance(0.5) ? {} : { servers: [prng.pick(core).address] };
  const { client: newcomer } = stage.connect({ ...seeds, timeoutMs: stepMs });
  await stage.require(
    'a new client writes',
    servedMs,
    stage.retry(() => newcomer.kv.put('new', 'value')),
  );
  const largeMs = stepMs * (1 + 10 * slowness.loss) + (4 * VALUE_BYTES_MAX) / BYTES_PER_MS_MIN;
  await Promise.all([
    ...Object.entries(timers).map(([what, ended]) =>
      stage.require(what, SESSION_TIMEOUT_MS + 2 * stepMs, ended),
    ),
    stage.require(
      'a read returns',
      stepMs,
      stage.retry(() => newcomer.kv.get('new')),
    ),
    stage.require('one leader stays', KEPT_MS + 2 * stepMs, leaderStays(stage)),
  ]);
  if (prng.chance(0.2))
    await stage.require(
      'a large write succeeds',
      largeMs,
      stage.retry(() => newcomer.kv.put('large', 'x'.repeat(VALUE_BYTES_MAX))),
    );
  if (prng.chance(0.2)) await failOverQuickly(stage, ranked.slice(core.length));
}

/** Stops a server until it needs a snapshot. */
async function leaveBehind(stage: Stage, server: ServerProcess): Promise<ServerProcess> {
  stage.recordFault('needs-snapshot', server.node);
  server.kill();
  const { client } = stage.connect();
  for (let key = 0; key < 2 * SNAPSHOT_AFTER_ENTRIES; key++)
    await client.kv.put(`filler/${key}`, 'x'.repeat(200));
  await client.close();
  return server;
}

export async function leaderStays(stage: Stage, forMs = KEPT_MS): Promise<void> {
  let kept = { term: 0, since: stage.now };
  await stage.until(() => {
    const term = stage.cluster.leader?.raft?.term ?? 0;
    if (term === 0 || term !== kept.term) kept = { term, since: stage.now };
    return stage.now - kept.since >= forMs;
  });
}

/** The timeouts must shrink again when the links and disks are fast. */
export async function failOverQuickly(stage: Stage, minority: readonly ServerProcess[]): Promise<void> {
  const { cluster } = stage;
  for (const server of minority) server.kill();
  speedUp(stage);
  await stage.pause(RECOVERY_MS);
  const { leader } = cluster;
  leader?.kill();
  leader?.start();
  await stage.require(
    'a healthy cluster fails over',
    FAILOVER_BOUND_MS,
    stage.until(() => cluster.leader !== null),
  );
}
