// Compares the heap bytes that an operation allocates with those of earlier commits. Unlike a rate, this figure repeats
// on a busy machine, so it shows a step of a few percent.

import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { RELEASES } from '#sim/release-list.ts';
import { formatNumber } from './format.ts';

const ROLES = ['client', 'leader', 'follower'] as const;

/** Bytes per operation, by workload. */
export type Allocations = Record<string, Record<(typeof ROLES)[number], number>>;

/** What the optimizer removes differs between runs, and a garbage collection would reset the count. */
const V8_FLAGS = [
  // Only two functions of the simulator are optimized, which would otherwise allocate up to a quarter of the bytes.
  '--turbo-filter=sleptMs',
  '--maglev-filter=isBefore',
  '--no-concurrent-recompilation',
  '--no-sparkplug',
  '--expose-gc',
  '--single-threaded-gc',
  '--min-semi-space-size=256',
  '--max-semi-space-size=256',
];
const PROBE = fileURLToPath(new URL('./allocation-probe.ts', import.meta.url));

/** `revision` is a release's version or a git revision. Without one, this measures the checkout. */
export function measureAllocations(revision?: string): Allocations {
  const args = [...V8_FLAGS, PROBE, ...(revision === undefined ? [] : [commitOf(revision)])];
  return JSON.parse(execFileSync(process.execPath, args, { encoding: 'utf8', stdio: 'pipe' }));
}

/** Extracted sources are cached by this name, so it must not be one that moves, such as HEAD. */
function commitOf(revision: string): string {
  const release = RELEASES.find(({ version }) => version === revision);
  const args = ['rev-parse', '--verify', '--short=8', revision];
  return release?.commit ?? execFileSync('git', args, { encoding: 'utf8', stdio: 'pipe' }).trim();
}

export function allocationTable(revisions: readonly string[]): string {
  const earlier = revisions.map(measureAllocations);
  const rows = Object.entries(measureAllocations()).flatMap(([name, own]) =>
    ROLES.map((role) => [
      `${name}: ${role}`,
      formatNumber(own[role]),
      ...earlier
        .map((other) => other[name]?.[role] as number)
        .flatMap((bytes) => [formatNumber(bytes), (own[role] / bytes).toFixed(2)]),
    ]),
  );
  const header = [
    'allocated bytes per operation',
    'checkout',
    ...revisions.flatMap((name) => [name, 'ratio']),
  ];
  const rule = header.map((_, column) => (column === 0 ? '---' : '--:'));
  return [header, rule, ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}
