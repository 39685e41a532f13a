// Measures scaling with the number of servers, clients and held locks, and with log length. Each curve uses its own
// cluster, so that only one variable changes.

import { measureMemory, ResourceHolder } from './extras.ts';
import { sleep } from './processes.ts';
import { type Figures, summarize } from './results.ts';
import { runRound } from './rounds.ts';
import type { CurveSetup, Run } from './run.ts';
import type { SystemUnderTest } from './systems.ts';
import { append, lock, type Workload } from './works.ts';

async function measurePoint(system: SystemUnderTest, work: Workload, seconds: number): Promise<Figures> {
  return summarize(system.name, [await runRound(system, work, seconds)]);
}

export async function measureScaling(
  run: Run,
  { seconds, small }: { seconds: number; small: boolean },
): Promise<void> {
  const servers = {
    id: 'grow-servers',
    title: 'append 100 B, 64 clients, by number of servers',
    unit: 'servers',
  };
  await run.curve(servers, [3, 5, 7], async () => ({
    measure: async (count) => {
      const system = await run.startBramble(count);
      try {
        return [await measurePoint(system, append(64), seconds)];
      } finally {
        await system.cluster.stop();
      }
    },
    close: async () => {},
  }));

  const clients = { id: 'grow-clients', title: 'append 100 B, by number of clients', unit: 'clients' };
  await run.curve(clients, [1, 4, 16, 64, 256, 1_000], async () => {
    const systems = [await run.startBramble()];
    if (run.hasEtcd) systems.push(await run.startEtcd());
    const measure = async (count: number): Promise<Figures[]> => {
      const figures: Figures[] = [];
      for (const system of systems) figures.push(await measurePoint(system, append(count), seconds));
      return figures;
    };
    return { measure, close: () => Promise.all(systems.map(({ cluster }) => cluster.stop())) };
  });

  /** Sets up a curve along which a helper process grows `resource` in one cluster. */
  const holderCurve =
    (resource: string, work: Workload): CurveSetup =>
    async () => {
      const system = await run.startBramble();
      const holder = new ResourceHolder(system);
      const measure = async (count: number): Promise<Figures[]> => {
        await holder.growTo(resource, count, 100);
        await sleep(1_000);
        const { figures } = await measurePoint(system, work, seconds);
        return [{ system: system.name, figures: { ...figures, ...measureMemory(system).figures } }];
      };
      return { measure, close: () => Promise.all([holder.stop(), system.cluster.stop()]) };
    };
  const locks = {
    id: 'grow-locks',
    title: 'acquire + release, 64 clients, by number of other held locks',
    unit: 'locks',
  };
  const counts = [1, 100, 1_000, 10_000, ...(small ? [] : [100_000])];
  await run.curve(locks, counts, holderCurve('locks', lock(64)));

  const log = { id: 'grow-log', title: 'append 100 B, 16 clients, by log size', unit: 'bytes' };
  const lengths = [1e3, 1e6, 1e7, 1e8, ...(small ? [] : [1e9])];
  await run.curve(log, lengths, holderCurve('bytes', append(16)));
}
