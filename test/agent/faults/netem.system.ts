// Real netem between servers, in user-mode Linux, since the kernels of test machines often lack it.

import { spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { temporaryFolder } from '../../support/processes.ts';

const support = (name: string): string => fileURLToPath(new URL(`../../support/${name}`, import.meta.url));
const MODULES = '/usr/lib/uml/modules';

interface Result {
  readonly before: number;
  readonly during: number;
  readonly after: number;
  readonly lost: number;
  readonly counted: Readonly<Record<string, number>>;
  readonly narrow: number;
  readonly inherited: boolean;
  readonly hands: readonly string[];
  readonly foreign: string;
  readonly left: string;
}

test('faults by tc: they affect only one link, end with their time or their agent, and leave a foreign qdisc alone', async (t) => {
  t.timeout(20 * 60_000, 'a kernel starts, and in it five programs');
  const guest = spawn(
    'linux.uml',
    [
      ...['mem=1024M', 'root=/dev/root', 'rootfstype=hostfs', 'rootflags=/', 'ro', 'quiet', 'con=null'],
      ...[
        'con0=null,fd:1',
        `uml_dir=${temporaryFolder(t)}`,
        'umid=netem',
        `init=${support('netem-guest.sh')}`,
      ],
      ...[`NODE=${process.execPath}`, `GUEST=${support('netem-guest.ts')}`],
      `MODULES=${MODULES}/${readdirSync(MODULES)[0]}`,
    ],
    // A session of its own: the guest's processes are threads and children that end with their group.
    { stdio: ['ignore', 'pipe', 'ignore'], detached: true, env: { ...process.env, TMPDIR: '/dev/shm' } },
  );
  t.teardown(() => {
    try {
      process.kill(-(guest.pid as number), 'SIGKILL');
    } catch {
      // The guest has already switched itself off.
    }
  });
  let said = '';
  for await (const part of guest.stdout) said += String(part);
  const line = /^RESULT (.*)$/m.exec(said)?.[1];
  if (line === undefined) return t.fail(`the guest said: ${said.slice(-4_000)}`);
  const result = JSON.parse(line) as Result;
  t.log(
    `the way to n2, longer than to n3 by ms: ${result.before}, ${result.during}, ${result.after}; lost: ${result.lost}`,
  );
  const counted = Object.entries(result.counted).map(([kind, count]) => `${kind} ${count}`);
  t.log(
    `felt at n2 and not at n3: ${counted.join(', ')}; a way of 8 kbit/s is longer by ms: ${result.narrow}`,
  );
  t.deepEqual(result.hands, ['tc', 'tc', 'tc']);
  t.true(result.during > 250 && result.after < 100);
  t.true(result.lost > 0);
  t.true(result.inherited, 'the next agent has undone what a killed one and its guard had left');
  t.regex(result.foreign, /eth0 has a queueing discipline that bramble did not create/);
  t.regex(result.left, /^qdisc pfifo 5: root/);
});
