// A smoke test of the benchmark harness: every row of the manual's table yields a figure for bramble.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { measureAllocations } from '../../bench/allocations.ts';
import { disksUnavailableReason } from '../../bench/disks.ts';
import type { Results } from '../../bench/results.ts';
import { slowSyncsUnavailableReason } from '../../bench/slow-syncs.ts';
import { comparisonTable } from '../../bench/table.ts';
import { CARD_BYTES_PER_SECOND } from '../../bench/workloads.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

const MAIN = fileURLToPath(new URL('../../bench/main.ts', import.meta.url));

test('the bytes that an operation allocates repeat within 2 %', (t) => {
  t.timeout(600_000);
  const measure = () => Object.values(measureAllocations()).flatMap((roles) => Object.values(roles));
  const [first, second] = [measure(), measure()];
  t.is(first.filter((bytes, at) => Math.abs(bytes / second[at]! - 1) < 0.02).length, 9);
});

// The harness reads /proc, and delays syncs with strace.
const withStrace = slowSyncsUnavailableReason() === null ? test : test.skip;

withStrace('npm run bench -- --comparison --small: measures every row, and records the cipher', async (t) => {
  const file = join(temporaryFolder(t), 'results.json');
  const flags = ['--comparison', '--small', '--seconds', '0.5', '--no-etcd', '--json', file];
  const { code, stdout, stderr } = await startProgram(t, process.execPath, [MAIN, ...flags]).ended;
  t.is(code, 0, stderr);
  t.regex(String(stdout), /^\| lock cycle: client( \| [\d,.]+){5} \|$/m);
  const results = JSON.parse(readFileSync(file, 'utf8')) as Results;
  const lines = comparisonTable(results).split('\n').slice(2);
  t.true(lines.length > 30);
  const hasDisks = disksUnavailableReason({}) === null;
  const hasLimits = disksUnavailableReason({ bytesPerSecond: CARD_BYTES_PER_SECOND }) === null;
  t.deepEqual(
    lines
      .filter((line) => !/^\d/.test(line.split(' | ')[2] ?? ''))
      .filter(
        (line) => (hasDisks || !line.includes('disk writes')) && (hasLimits || !line.includes('disks of')),
      )
      .filter((line) => results.network === 'bridge' || !line.includes('idle node')),
    [],
  );
  t.is(results.network, process.getuid?.() === 0 ? 'bridge' : 'loopback');
  t.true(results.ciphers.includes('libsodium'));
});
