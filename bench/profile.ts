// Breaks down a server's CPU time by category, from the profile that Node writes on exit.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Series } from './results.ts';
import { startSystem } from './systems.ts';
import type { Workload } from './workloads.ts';

interface Node {
  readonly id: number;
  readonly callFrame: { readonly functionName: string; readonly url: string };
  readonly children?: readonly number[];
}

export interface CpuProfile {
  readonly nodes: readonly Node[];
  /** Microseconds of the monotonic clock. */
  readonly startTime: number;
  readonly samples: readonly number[];
  readonly timeDeltas: readonly number[];
}

const CATEGORIES: readonly (readonly [pattern: RegExp, name: string])[] = [
  [/internal\/crypto|node:crypto|core\/node\/(crypto|sodium)|wasm:|wire\/seal/, 'encryption'],
  [/node:dgram|internal\/dgram|transport\/udp/, 'sockets'],
  [/node:(internal\/)?fs/, 'files'],
  [/core\/transport\//, 'datagrams and fragments'],
  [/core\/wire\//, 'encoding and decoding'],
  [/core\/raft\//, 'raft'],
  [/core\/state-machine\//, 'state machine'],
  [/core\/server\//, 'server loop'],
  [/core\/storage\//, 'storage'],
  [/core\/base\//, 'checksums, queues and assertions'],
  [/node:/, "Node's own scheduling"],
];

/** A native function's time is attributed to its caller. */
function categorize({ callFrame }: Node, caller: string): string {
  if (callFrame.functionName === '(garbage collector)') return 'garbage collection';
  if (callFrame.functionName === '(program)') return 'native code (system calls, thread pool)';
  if (callFrame.functionName === '(idle)') return 'idle';
  return CATEGORIES.find(([pattern]) => pattern.test(callFrame.url))?.[1] ?? caller;
}

/**
 * Returns each category's share of the non-idle CPU time between `from` and `to`, which are microseconds of the
 * monotonic clock.
 */
export function cpuBreakdown(
  profile: CpuProfile,
  from = 0,
  to = Number.POSITIVE_INFINITY,
): { name: string; part: number }[] {
  const byId = new Map(profile.nodes.map((node) => [node.id, node]));
  const categories = new Map<number, string>();
  const visit = (node: Node, caller: string): void => {
    const category = categorize(node, caller);
    categories.set(node.id, category);
    for (const id of node.children ?? []) visit(byId.get(id) as Node, category);
  };
  const [root] = profile.nodes;
  if (root !== undefined) visit(root, 'other');
  const times = new Map<string, number>();
  let at = profile.startTime;
  profile.samples.forEach((id, index) => {
    const delta = profile.timeDeltas[index] ?? 0;
    at += delta;
    const category = categories.get(id) ?? 'other';
    if (at >= from && at < to && category !== 'idle') times.set(category, (times.get(category) ?? 0) + delta);
  });
  const busy = [...times.values()].reduce((sum, time) => sum + time, 0);
  return [...times].map(([name, time]) => ({ name, part: time / busy })).sort((a, b) => b.part - a.part);
}

/** Profiles a new cluster, which runs from source so that the profile has file names. */
export async function profileWorkload(
  folder: string,
  workload: Workload,
  seconds: number,
): Promise<Series[]> {
  const profiles = join(folder, 'profiles');
  const cluster = await startSystem('bramble', folder, {
    nodeFlags: ['--cpu-prof', `--cpu-prof-dir=${profiles}`],
  });
  try {
    const leader = await cluster.leader();
    const boundaries: number[] = [];
    await cluster.runRound(workload, seconds, () =>
      boundaries.push(Number(process.hrtime.bigint() / 1_000n)),
    );
    await cluster.stop('SIGTERM');
    return Object.entries({ leader, follower: (leader + 1) % 3 }).flatMap(([role, index]) => {
      const file = readdirSync(profiles).find(
        (name) => name.split('.')[3] === String(cluster.members[index]?.pid),
      );
      if (file === undefined) throw new Error(`the ${role} wrote no CPU profile`);
      const profile = JSON.parse(readFileSync(join(profiles, file), 'utf8')) as CpuProfile;
      return cpuBreakdown(profile, boundaries[0], boundaries[1]).map(({ name, part }) => ({
        system: `${role}: ${name}`,
        samples: [{ percentOfBusyTime: 100 * part }],
      }));
    });
  } finally {
    await cluster.stop();
  }
}
