// Measurements other than throughput: failover time, idle disk writes, memory and CPU profiles.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readUsage, sleep, stdoutLines, stop, withTimeout } from './processes.ts';
import { type CpuProfile, cpuBreakdown } from './profile.ts';
import { type Figures, spread, summarize } from './results.ts';
import type { Run } from './run.ts';
import { runLoad, type SystemUnderTest, startBramble, startHelper } from './systems.ts';
import { WORKLOADS } from './works.ts';

/** Measures the time from kill -9 of the leader to the first acknowledged write that began after it. */
export async function measureFailover(system: SystemUnderTest, kills: number): Promise<Figures> {
  const { cluster } = system;
  const writer = startHelper(system, 'watch');
  const outages: { downMs: number }[] = [];
  let killedAt = Number.POSITIVE_INFINITY;
  let onRecovered = (_: number): void => {};
  stdoutLines(writer).on('line', (line) => {
    const [startedAt = 0, acknowledgedAt = 0] = line.split(' ').map(Number);
    if (startedAt >= killedAt) onRecovered(acknowledgedAt - killedAt);
  });
  try {
    for (let kill = 0; kill < kills; kill++) {
      const leader = await cluster.leader();
      // Let the previously killed member catch up, so that it can win the next election.
      await sleep(1_000);
      const recovered = new Promise<number>((resolve) => {
        onRecovered = resolve;
      });
      killedAt = Date.now();
      cluster.members[leader]?.kill('SIGKILL');
      outages.push({ downMs: await withTimeout(30, 'the next write', recovered) });
      killedAt = Number.POSITIVE_INFINITY;
      await cluster.restart(leader);
    }
    await cluster.leader();
    return summarize(system.name, outages);
  } finally {
    await stop(writer, 'SIGTERM');
  }
}

/** Measures what each member writes to its disk while no client sends requests. */
export async function measureIdleWrites(
  systems: readonly SystemUnderTest[],
  { settleSeconds, seconds }: { settleSeconds: number; seconds: number },
): Promise<Figures[]> {
  const bytesWritten = (): number[][] =>
    systems.map(({ cluster }) => cluster.members.map((member) => readUsage(member).writtenBytes));
  // Wait until background writes are done, and the sessions of clients that left without closing have expired.
  await sleep(settleSeconds * 1_000);
  const before = bytesWritten();
  await sleep(seconds * 1_000);
  const after = bytesWritten();
  return systems.map(({ name }, index) => {
    const members = after[index]?.map((bytes, member) => bytes - (before[index]?.[member] ?? 0)) ?? [];
    return {
      system: name,
      figures: { bytesPerMinute: spread(members.map((bytes) => (bytes * 60) / seconds)) },
    };
  });
}

export function measureMemory({ name, cluster }: SystemUnderTest): Figures {
  const usages = cluster.members.map(readUsage);
  const residentMebibytes = spread(usages.map(({ residentBytes }) => residentBytes / 1_048_576));
  const ownMebibytes = spread(usages.map(({ anonymousBytes }) => anonymousBytes / 1_048_576));
  return { system: name, figures: { residentMebibytes, ownMebibytes } };
}

/** Controls a helper process (hold.ts) that holds a given number of sessions, locks or log bytes. */
export class ResourceHolder {
  readonly #child: ReturnType<typeof startHelper>;
  readonly #lines: AsyncIterator<string>;

  constructor(system: SystemUnderTest) {
    this.#child = startHelper(system, 'hold');
    this.#lines = stdoutLines(this.#child)[Symbol.asyncIterator]();
  }

  async growTo(resource: string, count: number, secondsMax = 60): Promise<void> {
    this.#child.stdin?.write(`${resource} ${count}\n`);
    const { value } = await withTimeout(secondsMax, `${count} ${resource}`, this.#lines.next());
    if (value !== 'done') throw new Error(value ?? 'the hold.ts process exited');
  }

  stop(): Promise<void> {
    return stop(this.#child);
  }
}

export async function memoryWithSessions(system: SystemUnderTest, sessions: number): Promise<Figures> {
  const holder = new ResourceHolder(system);
  try {
    await holder.growTo('sessions', sessions);
    await sleep(2_000);
    return measureMemory(system);
  } finally {
    await holder.stop();
  }
}

const PROFILED_WORKLOADS = ['lock-64', 'append-1', 'append-64', 'append-64k', 'read-64'];

/** Measures where the servers' CPU time goes. It uses separate clusters, since profiling slows the servers down. */
export async function measureProfiles(run: Run, seconds: number): Promise<void> {
  for (const { id, work } of WORKLOADS) {
    if (!PROFILED_WORKLOADS.includes(id) || !run.shouldRun(`profile-${id}`, `profile of ${id}`)) continue;
    const folder = run.newFolder('profiled');
    try {
      const cluster = await startBramble(folder, {
        flags: ['--cpu-prof', `--cpu-prof-dir=${folder}/profiles`],
      });
      try {
        const leader = await cluster.leader();
        const timestamps: number[] = [];
        const recordTimestamp = (): void => void timestamps.push(Number(process.hrtime.bigint() / 1_000n));
        const system: SystemUnderTest = { name: 'bramble', cluster };
        await runLoad(system, { work, seconds: 1 });
        await runLoad(system, { work, seconds }, recordTimestamp);
        await cluster.stop('SIGTERM');
        for (const role of ['leader', 'follower'] as const) {
          const { pid } = cluster.members[role === 'leader' ? leader : (leader + 1) % 3] ?? {};
          const file = readdirSync(`${folder}/profiles`).find((name) => name.split('.')[3] === String(pid));
          if (file === undefined) throw new Error('a server did not write a CPU profile');
          const profile = JSON.parse(readFileSync(join(folder, 'profiles', file), 'utf8')) as CpuProfile;
          run.results.profiles.push({ id, role, parts: cpuBreakdown(profile, timestamps[0], timestamps[1]) });
        }
      } finally {
        await cluster.stop();
      }
    } catch (error) {
      run.note(`profile of ${id}: ${(error as Error).message}`);
    }
    run.save();
  }
}
