/** Runs a load of calls while the links and servers change, and measures it as the grid does. */

import type { Client } from '../../core/client/client.ts';
import { type Condition, LOADS, readAtFixedRate } from '../grid/conditions.ts';
import { type Measured, measure, RESERVE_BYTES, simulateScene } from '../grid/simulation.ts';
import type { RunOptions, Steps } from '../runner.ts';
import type { Release } from '../world/server-process.ts';
import { type Change, conditionOf } from './changes.ts';

const CALLS = {
  read: (client) => client.kv.get('key'),
  'stale-read': (client) => client.kv.get('key', { stale: true }),
  write: (client) => client.kv.put('key', 'value'),
  'large-write': (client) => client.kv.put('large', 'x'.repeat(20_000)),
  'lock-cycle': async (client, number) => (await client.lock(`lock-${number}`)).release(),
} satisfies Record<string, (client: Client, number: number) => Promise<unknown>>;

/** Clients start calls without waiting for the earlier ones, as gateways do. */
interface SteadyLoad {
  readonly type: 'steady';
  readonly call: keyof typeof CALLS;
  readonly clients: number;
  /** The rate of all clients together. */
  readonly perSecond: number;
  readonly timeoutMs: number;
}

export type Load =
  | SteadyLoad
  | { readonly type: 'fixed-rate'; readonly clients: number }
  | { readonly type: Exclude<keyof typeof LOADS, 'fixed-rate'> };

export interface CallSituation {
  readonly type: 'calls';
  readonly load: Load;
  readonly changes: readonly Change[];
}

/** The background is lighter than the grid's, so that a run is cheap. */
const SETUP = { holders: 3, writePauseMs: 250, measureMs: 6_000 };

const steadyLoad =
  ({ call, clients: count, perSecond, timeoutMs }: SteadyLoad): Condition =>
  async (scene) => {
    const clients = await scene.clients(count, timeoutMs);
    return async () => {
      for (let number = 0; scene.isRunning; number++) {
        void scene.calls.time(CALLS[call](scene.prng.pick(clients), number));
        await scene.pause(((0.5 + scene.prng.fraction()) * 1_000) / perSecond);
      }
    };
  };

function loadOf(load: Load): Condition {
  if (load.type === 'steady') return steadyLoad(load);
  return load.type === 'fixed-rate' ? readAtFixedRate(load.clients) : LOADS[load.type];
}

export function simulateCalls(
  { load, changes }: CallSituation,
  release: Release | null,
  options: RunOptions,
): Steps<Measured> {
  const needsReserve = changes.some((change) => change.type === 'fault' && change.name === 'full-disks');
  const plan = { disks: needsReserve ? 'full' : 'ample', reserveBytes: RESERVE_BYTES } as const;
  return simulateScene(release, options, plan, (scene) =>
    measure(scene, { ...SETUP, load: loadOf(load), conditions: changes.map(conditionOf) }),
  );
}
