// A smoke test of the benchmark harness: its rows yield figures for bramble. A release measures a single row, and
// `npm run bench:check` every row of the manual's table.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { measureAllocations } from '../../bench/allocations.ts';
import { disksUnavailableReason } from '../../bench/disks.ts';
import type { Results } from '../../bench/results.ts';
import { slowSyncsUnavailableReason } from '../../bench/slow-syncs.ts';
import { comparisonTable } from '../../bench/table.ts';
import { CARD_BYTES_PER_SECOND } from '../../bench/workloads.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';
import { isSearch } from '../support/scale.ts';

const MAIN = fileURLToPath(new URL('../../bench/main.ts', import.meta.url));

async function measure(t: ExecutionContext, ...flags: string[]): Promise<Results & { stdout: string }> {
  const file = join(temporaryFolder(t), 'results.json');
  const args = [MAIN, '--small', '--seconds', '0.5', '--no-etcd', '--json', file, ...flags];
  const { code, stdout, stderr } = await startProgram(t, process.execPath, args).ended;
  t.is(code, 0, stderr);
  t.regex(String(stdout), /^\| linearizable read, 1 client \| reads\/s \| \d/m);
  const results = JSON.parse(readFileSync(file, 'utf8')) as Results;
  t.is(results.network, process.getuid?.() === 0 ? 'bridge' : 'loopback');
  return { ...results, stdout: String(stdout) };
}

test.serial('npm run bench -- --only: measures that row', async (t) => {
  t.deepEqual(
    (await measure(t, '--only', 'read-1')).rows.map(({ id }) => id),
    ['read-1'],
  );
});

if (isSearch) {
  test.serial('the bytes that an operation allocates repeat within 2 %', (t) => {
    t.timeout(600_000);
    const allocate = () => Object.values(measureAllocations()).flatMap((roles) => Object.values(roles));
    const [first, second] = [allocate(), allocate()];
    t.is(first.filter((bytes, at) => Math.abs(bytes / second[at]! - 1) < 0.02).length, 9);
  });

  test.serial('npm run bench -- --comparison: measures every row, and records the cipher', async (t) => {
    t.timeout(30 * 60_000);
    t.is(slowSyncsUnavailableReason(), null);
    const results = await measure(t, '--comparison');
    t.regex(results.stdout, /^\| lock cycle: client( \| [\d,.]+){5} \|$/m);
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
    t.true(results.ciphers.includes('libsodium'));
  });
}
