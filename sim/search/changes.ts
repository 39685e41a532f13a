/** The changes of the links and servers that begin, and may end, during a run of the search. */

import { unreachable } from '../../core/base/assert.ts';
import { type Condition, FAULTS, followerOf, leaderOf } from '../grid/conditions.ts';
import type { Scene } from '../grid/scene.ts';
import { CLIENT_HOST } from '../liveness/stage.ts';
import type { Link } from '../world/network.ts';

/** The fraction of a delay that applies some time after it has begun. */
export const DELAY_SHAPES = {
  step: () => 1,
  ramp: (ms: number) => Math.min(1, ms / 2_000),
  wave: (ms: number) => 0.8 + 0.2 * Math.sin(ms / 300),
};

type Ends = 'clients' | 'servers';

export interface Period {
  readonly atMs: number;
  /** Without it, the change lasts. */
  readonly forMs?: number;
}

export type Change = Period &
  (
    | { type: 'delay'; of: Ends; roundTripMs: number; shape: keyof typeof DELAY_SHAPES }
    | { type: 'loss'; of: Ends; fraction: number }
    | { type: 'low-rate'; of: Ends; bytesPerMs: number; queueMs?: number }
    | { type: 'slow-servers'; datagramMs: number }
    | { type: 'leader-off' }
    | { type: 'near-follower-off'; roundTripMs: number }
    | { type: 'fault'; name: keyof typeof FAULTS }
  );

const DELAY_UPDATE_MS = 25;
const DEEP_QUEUE_MS = 2_000;

/** The links between some hosts and all servers, in both directions. */
function linksOf({ cluster }: Scene, ends: Ends | { readonly host: string }): Link[] {
  const { links } = cluster.network;
  const servers = cluster.servers.map(({ host }) => host);
  const hosts = ends === 'servers' ? servers : [ends === 'clients' ? CLIENT_HOST : ends.host];
  const routes = hosts.flatMap((from) => servers.flatMap((to) => [`${from}>${to}`, `${to}>${from}`]));
  return [...new Set(routes)].map((route) => {
    if (!links.has(route)) links.set(route, { delayMs: 0, loss: 0, bytesPerMs: Infinity });
    return links.get(route)!;
  });
}

/** Changes links in place, so that they keep their queues. */
function adjust(links: readonly Link[], values: Partial<Link>): void {
  for (const link of links) Object.assign(link, values);
}

/** Prepares a change, and returns the function that begins it. */
async function prepare(scene: Scene, change: Change): Promise<() => unknown> {
  const { forMs = Infinity } = change;
  const during = (begin: () => void, end: () => void) => () => {
    begin();
    if (forMs !== Infinity) void scene.pause(forMs).then(end);
  };
  const adjusting = (ends: Ends, values: Partial<Link>, healthy: Partial<Link>) =>
    during(
      () => adjust(linksOf(scene, ends), values),
      () => adjust(linksOf(scene, ends), healthy),
    );
  const switchOff = (server = leaderOf(scene)) =>
    during(
      () => server.kill(),
      () => server.isUp || server.start(),
    );
  switch (change.type) {
    case 'delay':
      return async () => {
        const links = linksOf(scene, change.of);
        for (let ms = 0; ms < forMs; ms += DELAY_UPDATE_MS, await scene.pause(DELAY_UPDATE_MS))
          adjust(links, { delayMs: (change.roundTripMs / 2) * DELAY_SHAPES[change.shape](ms) });
        adjust(links, { delayMs: 0 });
      };
    case 'loss':
      return adjusting(change.of, { loss: change.fraction }, { loss: 0 });
    case 'low-rate':
      return adjusting(
        change.of,
        { bytesPerMs: change.bytesPerMs, queueMs: change.queueMs ?? DEEP_QUEUE_MS },
        { bytesPerMs: Infinity },
      );
    case 'slow-servers':
      return during(
        () => scene.slowServers(change.datagramMs),
        () => scene.slowServers(0),
      );
    case 'leader-off':
      return () => switchOff()();
    case 'near-follower-off': {
      const far = followerOf(scene);
      adjust(linksOf(scene, far), { delayMs: change.roundTripMs / 2 });
      return switchOff(scene.cluster.servers.find((each) => each !== far && each !== leaderOf(scene)));
    }
    case 'fault':
      return FAULTS[change.name](scene);
    default:
      return unreachable(change);
  }
}

export const conditionOf =
  (change: Change): Condition =>
  async (scene) => {
    const begin = await prepare(scene, change);
    // The seed shifts the moment, so that it falls differently among the timers.
    return () => scene.pause(change.atMs + scene.prng.between(0, 300)).then(begin);
  };
