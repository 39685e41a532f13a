// The additional measurements of a full run: machine baselines, failover, packet loss, memory, profiles and scaling.

import { measureFailover, measureIdleWrites, measureProfiles, memoryWithSessions } from './extras.ts';
import { measureEcho, measureSyncedWrites, measureThreeWriters } from './floors.ts';
import { ECHO_BASELINE, WRITERS_BASELINE } from './goals.ts';
import { measureScaling } from './growth.ts';
import { measurePacketLoss } from './loss.ts';
import { type Figures, findMetric, summarize } from './results.ts';
import { measure } from './rounds.ts';
import type { Run } from './run.ts';
import { slowSyncsUnavailableReason } from './slow-syncs.ts';
import type { SystemUnderTest } from './systems.ts';
import { SLOW_SYNC_MS, SLOW_WORKLOADS } from './works.ts';

/** Runs a measurement on each system. A system that fails loses only its own results and gets a new cluster. */
async function measureEachSystem(
  run: Run,
  measureOne: (system: SystemUnderTest) => Promise<Figures>,
): Promise<{ systems: Figures[]; failure: string } | Figures[]> {
  const systems: Figures[] = [];
  const failures: string[] = [];
  for (const system of run.systems) {
    try {
      systems.push(await measureOne(system));
    } catch (error) {
      failures.push(`${system.name}: ${(error as Error).message}`);
      await run.discardCluster(system.cluster);
    }
  }
  return failures.length === 0 ? systems : { systems, failure: failures.join('; ') };
}

/** Measures the workloads with slow synced writes, in clusters of their own. */
async function measureSlowSyncs(
  run: Run,
  { seconds, rounds }: { seconds: number; rounds: number },
): Promise<void> {
  const workloads = SLOW_WORKLOADS.filter(({ id, title }) => run.shouldRun(id, title));
  if (workloads.length === 0) return;
  const unavailableReason = slowSyncsUnavailableReason();
  if (unavailableReason !== null) return run.note(`workloads with slow syncs: ${unavailableReason}`);
  const systems: SystemUnderTest[] = [];
  try {
    systems.push(await run.startBramble(3, SLOW_SYNC_MS));
    if (run.hasEtcd) systems.push(await run.startEtcd(SLOW_SYNC_MS));
    for (const { id, title, work } of workloads) {
      await run.row(id, title, async () => {
        const all = systems.map((one) => ({ ...one, rounds }));
        const { figures, failures } = await measure(all, work, seconds);
        const failure = failures.map(({ system, error }) => `${system.name}: ${error.message}`).join('; ');
        return failure === '' ? figures : { systems: figures, failure };
      });
    }
  } catch (error) {
    run.note(`workloads with slow syncs: ${(error as Error).message}`);
  } finally {
    await Promise.all(systems.map(({ cluster }) => cluster.stop()));
  }
}

/** Runs the measurements that only `--full` includes. `small` shortens them to a smoke test of a few minutes. */
export async function measureFullRun(
  run: Run,
  { seconds, rounds, small }: { seconds: number; rounds: number; small: boolean },
): Promise<void> {
  const repeat = async (
    system: string,
    one: () => Promise<Record<string, number>> | Record<string, number>,
  ): Promise<Figures> => {
    const all = [];
    for (let round = 0; round < rounds; round++) all.push(await one());
    return summarize(system, all);
  };
  await run.row('idle', 'disk writes of an idle server', async () => {
    await Promise.all(run.systems.map(({ cluster }) => cluster.stopGenerators()));
    return measureIdleWrites(
      run.systems,
      small ? { settleSeconds: 3, seconds: 5 } : { settleSeconds: 5, seconds: 20 },
    );
  });
  await run.row('echo', 'UDP echo between two processes, 64 requests in flight', async () => {
    const perDatagram = Math.max(
      1,
      Math.round(findMetric(run.results, 'append-64', 'bramble', 'perDatagram')?.median ?? 1),
    );
    const options = { seconds: seconds / 2, inFlight: 64 };
    return [
      await repeat(ECHO_BASELINE, () => measureEcho({ ...options, isEncrypted: true, perDatagram })),
      await repeat('sealed, one to a datagram', () =>
        measureEcho({ ...options, isEncrypted: true, perDatagram: 1 }),
      ),
      await repeat('bare', () => measureEcho({ ...options, isEncrypted: false, perDatagram: 1 })),
      await repeat('sealed, one on the way', () =>
        measureEcho({ ...options, isEncrypted: true, perDatagram: 1, inFlight: 1 }),
      ),
    ];
  });
  await run.row('disk', 'synced disk writes', async () => [
    await repeat('100 B each', () => measureSyncedWrites(run.folder, { size: 100, seconds: seconds / 4 })),
    await repeat('64 kB each', () => measureSyncedWrites(run.folder, { size: 65_536, seconds: seconds / 4 })),
    await repeat(WRITERS_BASELINE, () => measureThreeWriters(run.folder, seconds / 2)),
  ]);
  await run.row('failover', 'from kill -9 of the leader to the next acknowledged write', () =>
    measureEachSystem(run, (system) => measureFailover(system, small ? 2 : 15)),
  );
  await run.row('sessions', 'memory of a server with 10,000 sessions', () =>
    measureEachSystem(run, (system) => memoryWithSessions(system, small ? 1_000 : 10_000)),
  );
  await run.stopClusters();
  await measureSlowSyncs(run, { seconds, rounds });
  await measureProfiles(run, seconds);
  await run.row('loss', 'append 100 B, one client, 5 % of packets lost, in user-mode Linux', () =>
    measurePacketLoss(run.folder, { percent: 5, seconds: small ? 5 : 15 }),
  );
  await measureScaling(run, { seconds, small });
}
