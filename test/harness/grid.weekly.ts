// The grid must find what past releases made worse.

import test from 'ava';
import { samplerOf } from '#sim/cli/grid-results.ts';
import { compare } from '#sim/grid/comparison.ts';
import type { Cell, Measured } from '#sim/grid/simulation.ts';

const REGRESSIONS: readonly [version: string, before: string, Cell, keyof Measured][] = [
  ['0.12.0', '0.11.0', ['lan', 'dropout', 'holders', 'none'], 'writeWaitMs'],
  ['0.12.0', '0.11.0', ['lan', 'dropout', 'holders', 'none'], 'stoppedJobs'],
  ['0.12.0', '0.11.0', ['lan', 'lan', 'holders', 'runaway-writer'], 'lostLocks'],
  ['0.12.0', '0.11.0', ['lan', 'distance', 'watchers', 'none'], 'loadWaitMs'],
  ['0.11.0', '0.10.0', ['distance', 'lan', 'lock-cycles', 'dead-follower'], 'callsPerSecond'],
  ['0.11.0', '0.10.0', ['low-rate', 'lan', 'log-readers', 'none'], 'leaseLeftMs'],
  ['0.11.0', '0.9.0', ['lan', 'lan', 'many-lock-cycles', 'none'], 'callsPerSecond'],
];

for (const [version, before, cell, measure] of REGRESSIONS)
  test.serial(`grid: it finds that ${version} made ${measure} worse in ${cell}`, async (t) => {
    const findings = await compare(samplerOf(cell), version, before);
    t.true(findings.some((finding) => finding.measure === measure));
  });
