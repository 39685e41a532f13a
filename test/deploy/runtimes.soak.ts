// The packed library on Bun and Deno, with encryption and with a test server.

import { join } from 'node:path';
import process from 'node:process';
import test from 'ava';
import { ENCRYPTED_PROGRAM, installedApplication } from '../support/application.ts';
import { npmTools } from '../support/npm-tools.ts';
import { startServer } from '../support/processes.ts';

const BUN = `@oven/bun-linux-${process.arch === 'arm64' ? 'aarch64' : 'x64'}`;
const DENO = `@deno/linux-${process.arch}-glibc`;

test('Bun and Deno use an encrypted cluster, and lose a lock on a test server', async (t) => {
  const modules = join(await npmTools([`${BUN}@1.5.0`, `${DENO}@2.9.11`]), 'node_modules');
  const { write, run } = await installedApplication(t);
  const server = await startServer(t, { secure: true });
  write('main.mjs', ENCRYPTED_PROGRAM);
  write(
    'lose.mjs',
    `import { startServer } from 'bramble/testing';
    const server = await startServer();
    const lock = await (await server.connect()).lock('a');
    await server.disconnect();
    await new Promise((resolve) => lock.signal.addEventListener('abort', resolve));
    await server.stop();
    console.log(lock.signal.reason.name);`,
  );
  const runtimes = [[join(modules, BUN, 'bin/bun')], [join(modules, DENO, 'deno'), 'run', '-A']] as const;
  for (const [program, ...args] of runtimes) {
    const keyFile = server.environment.BRAMBLE_KEY_FILE!;
    t.is(await run(program, ...args, 'main.mjs', server.address, keyFile), '500000\n', program);
    t.is(await run(program, ...args, 'lose.mjs'), 'LockLostError\n', program);
  }
});
