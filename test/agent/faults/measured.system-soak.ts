// Real servers with real netem between them, in user-mode Linux.

import { join } from 'node:path';
import test from 'ava';
import type { Way } from '../../support/kernel-network.ts';
import { runInGuest } from '../../support/user-mode-linux.ts';

test('a server measures the delay, loss, duplication and reordering that netem causes on the way to it', async (t) => {
  t.timeout(20 * 60_000, 'a kernel starts, and in it three programs');
  const oppositeDirection = await runInGuest<Way>(t, join(import.meta.dirname, 'measured-guest.ts'));
  t.like(oppositeDirection, { duplicated: 0, reordered: 0 });
});
