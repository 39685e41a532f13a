// A virtual address whose `ip` is a script, so that it can stall or fail.

import { existsSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { delimiter, join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { VirtualAddress } from '#service-manager/vip/network.ts';
import { temporaryFolder } from '../../support/processes.ts';

function addressWith(t: ExecutionContext, script: string) {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'ip'), `#!/bin/sh\ncd '${folder}'\n${script}\n`, { mode: 0o755 });
  process.env.PATH = `${folder}${delimiter}${process.env.PATH}`;
  return { folder, address: new VirtualAddress('192.0.2.1', Object.keys(networkInterfaces())[0]!) };
}

test.serial('an `ip` that stalls until the lease ends never adds the address', async (t) => {
  const { folder, address } = addressWith(t, 'for step in $(seq 200); do sleep 0.1; done; touch added');
  t.is(await address.extend(1), 'retry');
  t.false(existsSync(join(folder, 'added')));
});

test.serial('an `ip` that fails is reported with its message', async (t) => {
  const { address } = addressWith(t, 'echo No such device >&2; exit 1');
  await t.throwsAsync(address.extend(6), { message: /^ip address replace .* failed: No such device$/ });
});
