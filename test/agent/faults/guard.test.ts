import { spawn } from 'node:child_process';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { clearLeftovers } from '../../../agent/faults/guard.ts';
import { heldForMs, hold, isStopped, whenStopped } from '../../../agent/faults/process.ts';
import { bootId } from '../../../host/process/boot-id.ts';
import { temporaryFolder } from '../../support/processes.ts';

test('guard: does not write through a symbolic link that the agent’s user has planted', async (t) => {
  // The guard runs as root when the package is removed.
  const folder = temporaryFolder(t);
  const victim = join(folder, 'victim');
  writeFileSync(victim, 'whole');
  for (const name of ['guard.json', 'hold.json']) symlinkSync(victim, join(folder, `${name}.new`));
  const target = { type: 'process', pid: 'none' };
  const endless = { id: 'endless', kind: 'pause', hand: 'process', endsAt: 0, target };
  writeFileSync(join(folder, 'guard.json'), JSON.stringify({ boot: await bootId(), faults: [endless] }));
  await t.throwsAsync(clearLeftovers(folder), { message: /endless could not be reverted/ });
  await hold(folder, Number.MAX_SAFE_INTEGER);
  t.true((await heldForMs(folder)) > 0);
  t.is(readFileSync(victim, 'utf8'), 'whole');
});

test('guard: ignores state files from before a reboot, whose process ids now belong to other processes', async (t) => {
  const folder = temporaryFolder(t);
  const stopped = spawn('sleep', ['120'], { stdio: 'ignore' });
  t.teardown(() => void stopped.kill('SIGKILL'));
  const pid = stopped.pid as number;
  stopped.kill('SIGSTOP');
  await whenStopped(pid);
  const faults = [
    { id: 'n1-a', kind: 'pause', hand: 'process', endsAt: 0, target: { type: 'process', pid } },
  ];
  const write = (name: string, note: object) => writeFileSync(join(folder, name), JSON.stringify(note));
  write('guard.json', { boot: 'before', faults });
  await clearLeftovers(folder);
  t.not(await isStopped(pid), false, 'somebody else has stopped it');
  write('hold.json', { boot: 'before', untilMs: Number.MAX_SAFE_INTEGER });
  t.is(await heldForMs(folder), 0);
});
