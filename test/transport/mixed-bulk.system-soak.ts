// Large records between today's code and the previous release, with the kernel's own IP fragmentation.

import { join } from 'node:path';
import test from 'ava';
import { startProgram, temporaryFolder } from '../support/processes.ts';

test('servers and clients of both releases exchange large records, also under a rate limit and without IP fragments', async (t) => {
  t.timeout(600_000);
  const guest = [process.execPath, join(import.meta.dirname, 'mixed-bulk-guest.ts'), temporaryFolder(t)];
  const { code, stdout, stderr } = await startProgram(t, 'unshare', ['--net', ...guest]).ended;
  t.is(code, 0, stderr);
  const { logs, fragmentedDatagrams } = JSON.parse(String(stdout));
  t.log(String(stdout));
  t.is(logs, 16);
  t.true(fragmentedDatagrams > 1_000, 'the healthy path carried large datagrams');
});
