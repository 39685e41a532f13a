// A pause is active once its process has stopped, not as soon as the signal is sent.

import { spawn } from 'node:child_process';
import test from 'ava';
import { isStopped, signal, whenStopped } from '../../../agent/faults/process.ts';

test('whenStopped: resolves only when a busy process has stopped', async (t) => {
  const child = spawn(process.execPath, ['-e', 'for (;;);'], { stdio: 'ignore' });
  t.teardown(() => child.kill('SIGKILL'));
  for (let round = 0; round < 20; round += 1) {
    signal(child.pid!, 'SIGSTOP');
    await whenStopped(child.pid!);
    t.true(await isStopped(child.pid!));
    signal(child.pid!, 'SIGCONT');
  }
});

test('whenStopped: does not wait for a process that is gone', async (t) => {
  await whenStopped(2 ** 30);
  t.pass();
});
