// Measurements other than throughput: failover time, idle disk writes, memory and CPU profiles.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { sleep, stdoutLines, stop, usage, withTimeout } from './processes.ts';
import { type CpuProfile, cpuBreakdown } from './profile.ts';
import { type Figures, spread, summarize } from './results.ts';
import type { Run } from './run.ts';
import { drive, load, type SystemUnderTest, startBramble } from './systems.ts';
import { WORKLOADS } from './works.ts';

/** Measures the time from kill -9 of the leader to the first acknowledged write that began after it. */
export async function failover(system: SystemUnderTest, kills: number): Promise<Figures> {
  const { cluster } = system;
  const watch = drive(system, 'watch');
  const outages: { downMs: number }[] = [];
  let killedAt = Number.POSITIVE_INFINITY;
  let onRecovered = (_: number): void => {};
  stdoutLines(watch).on('line', (line) => {
    const [startedAt = 0, acknowledgedAt = 0] = line.split(' ').map(Number);
    if (startedAt >= killedAt) onRecovered(acknowledgedAt - killedAt);
  });
  try {
    for (let kill = 0; kill < kills; kill++) {
      const leader = await cluster.leader();
      // Let the previously killed member catch up, so that it can win the next election.
      await sleep(1_000);
      const next = new Promise<number>((resolve) => {
        onRecovered = resolve;
      });
      killedAt = Date.now();
      cluster.members[leader]?.kill('SIGKILL');
      outages.push({ downMs: await withTimeout(30, 'the next write', next) });
      killedAt = Number.POSITIVE_INFINITY;
      await cluster.restart(leader);
    }
    await cluster.leader();
    return summarize(system.name, outages);
  } finally {
    await stop(watch, 'SIGTERM');
  }
}

/** Measures what each member writes to its disk while no client sends requests. */
export async function idle(
  systems: readonly SystemUnderTest[],
  { settleSeconds, seconds }: { settleSeconds: number; seconds: number },
): Promise<Figures[]> {
  const written = (): number[][] =>
    systems.map(({ cluster }) => cluster.members.map((member) => usage(member).written));
  // Wait until background writes are done, and the sessions of clients that left without closing have expired.
  await sleep(settleSeconds * 1_000);
  const before = written();
  await sleep(seconds * 1_000);
  const after = written();
  return systems.map(({ name }, index) => {
    const members = after[index]?.map((bytes, member) => bytes - (before[index]?.[member] ?? 0)) ?? [];
    return {
      system: name,
      figures: { bytesPerMinute: spread(members.map((bytes) => (bytes * 60) / seconds)) },
    };
  });
}

export function memory({ name, cluster }: SystemUnderTest): Figures {
  const used = cluster.members.map(usage);
  const residentMebibytes = spread(used.map(({ residentBytes }) => residentBytes / 1_048_576));
  const ownMebibytes = spread(used.map(({ ownBytes }) => ownBytes / 1_048_576));
  return { system: name, figures: { residentMebibytes, ownMebibytes } };
}

/** Controls a helper process (hold.ts) that holds a given number of sessions, locks or log bytes. */
export class Holder {
  readonly #child: ReturnType<typeof drive>;
  readonly #lines: AsyncIterator<string>;

  constructor(system: SystemUnderTest) {
    this.#child = drive(system, 'hold');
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
  const holder = new Holder(system);
  try {
    await holder.growTo('sessions', sessions);
    await sleep(2_000);
    return memory(system);
  } finally {
    await holder.stop();
  }
}

const PROFILED = ['lock-64', 'append-1', 'append-64', 'append-64k', 'read-64'];

/** Measures where the servers' CPU time goes. It uses separate clusters, since profiling slows the servers down. */
export async function profiles(run: Run, seconds: number): Promise<void> {
  for (const { id, work } of WORKLOADS) {
    if (!PROFILED.includes(id) || !run.shouldRun(`profile-${id}`, `profile of ${id}`)) continue;
    const folder = run.newFolder('profiled');
    try {
      const cluster = await startBramble(folder, {
        flags: ['--cpu-prof', `--cpu-prof-dir=${folder}/profiles`],
      });
      try {
        const leader = await cluster.leader();
        const timestamps: number[] = [];
        const note = (): void => void timestamps.push(Number(process.hrtime.bigint() / 1_000n));
        const system: SystemUnderTest = { name: 'bramble', cluster };
        await load(system, { work, seconds: 1 });
        await load(system, { work, seconds }, note);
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
