// Breaks down a server's CPU time by category, from the profile that Node writes on exit.

import type { Profile } from './results.ts';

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
  [/internal\/crypto|node:crypto|core\/node\/crypto|wire\/seal/, 'sealing and opening'],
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
export function cpuBreakdown(profile: CpuProfile, from = 0, to = Number.POSITIVE_INFINITY): Profile['parts'] {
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
