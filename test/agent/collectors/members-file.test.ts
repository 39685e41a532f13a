import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { mock } from 'node:test';
import test from 'ava';
import type { ServerStatus } from '#core/wire/client-messages.ts';
import { recordMembers } from '../../../agent/collectors/members-file.ts';
import { temporaryFolder } from '../../support/processes.ts';

test.serial('each list of members is written twice, because systemd may miss the first write', (t) => {
  const path = join(temporaryFolder(t), 'members');
  const member = { id: 'n1', address: '' };
  const status = { node: 'n1', leader: 'n1', members: [member] } as unknown as ServerStatus;
  using timers = mock.timers;
  timers.enable({ apis: ['setInterval'] });
  recordMembers(path, { status }, { log: () => t.fail('nothing is logged') });
  for (const address of ['127.0.0.1:7700', '127.0.0.2:7700']) {
    member.address = address;
    const writes = [];
    for (let second = 0; second < 100; second++) {
      timers.tick(1_000);
      if (existsSync(path)) writes.push(readFileSync(path, 'utf8'));
      rmSync(path, { force: true });
    }
    t.deepEqual(writes, [`${address}\n`, `${address}\n`]);
  }
});
