/** The lasting faults of a liveness run: slow links and disks anywhere, and failures outside the chosen majority. */

import { ROUND_TRIP_MS_MAX, SYNC_MS_MAX } from '../../core/base/limits.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { CLIENT_HOST, FAST_SYNC_MS, type Stage } from './stage.ts';

const LOSS_MAX = 0.2;
/** The slowest link carries 256 kbit/s. */
export const BYTES_PER_MS_MIN = 32;

/** The worst values that were drawn. */
export interface Slowness {
  readonly roundTripMs: number;
  readonly syncMs: number;
  readonly loss: number;
}

/** Returns a source of fractions for one property. In some runs all are 0 or all are equal, which are special cases. */
function fractions(prng: Prng): () => number {
  const scale = prng.pick([0, 1, 1, prng.fraction(), prng.fraction() ** 3]);
  if (prng.chance(0.3)) return () => scale;
  return () => scale * prng.pick([0, 1, prng.fraction(), prng.fraction()]);
}

/** Suddenly gives each link a new delay, loss and bandwidth, and each disk a new latency. */
export function slowDown(stage: Stage): Slowness {
  const { prng, cluster } = stage;
  const [delay, narrowness, sync] = [fractions(prng), fractions(prng), fractions(prng)];
  const loss = prng.chance(0.5) ? fractions(prng) : () => 0;
  const hosts = [...cluster.servers.map(({ host }) => host), ...(prng.chance(0.4) ? [CLIENT_HOST] : [])];
  const { links } = cluster.network;
  links.clear();
  for (const from of hosts)
    for (const to of hosts.filter((host) => host !== from))
      links.set(`${from}>${to}`, {
        delayMs: Math.round((delay() * ROUND_TRIP_MS_MAX) / 2),
        loss: Math.round(100 * loss() * LOSS_MAX) / 100,
        bytesPerMs: Math.round(BYTES_PER_MS_MIN * 1_000 ** (1 - narrowness())),
      });
  for (const { disk } of cluster.servers) {
    const syncMs = Math.max(1, Math.round(sync() * SYNC_MS_MAX));
    disk.syncMs = [prng.pick([0.5, syncMs]), syncMs];
  }
  const disks = cluster.servers.map(({ node, disk }) => `${node} syncs in ${disk.syncMs.join('-')} ms`);
  const paths = Array.from(links, ([path, link]) => `${path} ${Object.values(link).join('/')}`);
  stage.recordFault('slowness', [...disks, ...paths].join(', '));
  return {
    roundTripMs: 2 * Math.max(...Array.from(links.values(), (link) => link.delayMs)),
    loss: Math.max(...Array.from(links.values(), (link) => link.loss)),
    syncMs: Math.max(...cluster.servers.map(({ disk }) => disk.syncMs[1])),
  };
}

export function speedUp({ cluster }: Stage): void {
  cluster.network.links.clear();
  for (const { disk } of cluster.servers) disk.syncMs = FAST_SYNC_MS;
}

const FAILURES = [
  'none',
  'kill',
  'kill',
  'pause',
  'isolate',
  'receive-only',
  'send-only',
  'some-links',
  'stalled-disk',
] as const;

/** Gives a server outside the majority a failure that never heals. */
export function breakForGood(stage: Stage, victim: ServerProcess): void {
  const { prng, cluster } = stage;
  const failure = prng.pick(FAILURES);
  if (failure === 'none') return;
  stage.recordFault(failure, victim.node);
  if (failure === 'kill') victim.kill();
  else if (failure === 'pause') victim.life!.paused = true;
  else if (failure === 'stalled-disk') victim.disk.stalledUntil = Number.MAX_SAFE_INTEGER;
  else {
    const isCut = (spared: string): boolean =>
      failure === 'some-links' ? prng.chance(0.5) : failure !== spared;
    for (const { host } of cluster.servers) {
      if (isCut('send-only')) cluster.network.cut(victim.host, host, 1);
      if (isCut('receive-only')) cluster.network.cut(host, victim.host, 1);
    }
  }
}
