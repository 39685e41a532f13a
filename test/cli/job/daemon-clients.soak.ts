// What bramble says about a CMD that only asks a daemon to run something. A renamed `sleep` stands in for the client.

import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { childrenOf } from '../../support/process-table.ts';
import { eventually, sharedServer, temporaryFolder } from '../../support/processes.ts';

const server = sharedServer(test);

function client(t: ExecutionContext, name: string): string {
  const path = join(temporaryFolder(t), name);
  symlinkSync('/bin/sleep', path);
  return path;
}

const childWith = (pid: number, text: string): number | undefined =>
  childrenOf(pid).find(({ command }) => command.startsWith(text))?.pid;

test.serial('CMD still runs, after a warning that --quiet omits', async (t) => {
  for (const [command, name] of [
    ['elect', 'docker'],
    ['elect', 'podman'],
    ['elect', 'systemctl'],
  ] as const) {
    const { code, stderr } = await server().run([command, 'warned', '--', client(t, name), '0']);
    t.is(code, 0);
    t.regex(stderr, new RegExp(`^Warning: .* but not what ${name} has started\\. .*\\n$`));
  }
  const quiet = await server().run(['elect', 'warned', '--quiet', '--', client(t, 'docker'), '0']);
  t.like(quiet, { code: 0, stderr: '' });
});

test.serial('a service’s command must not be a start request, but that of a job may', async (t) => {
  const docker = join(temporaryFolder(t), 'docker');
  writeFileSync(docker, '#!/bin/sh\necho started\n', { mode: 0o755 });
  const run = (line: string) => server().run([...line.split(' '), '--', docker, 'run', 'app']);
  for (const line of ['elect a --quiet', 'vip 192.0.2.83', 'failover enable a', 'vip enable 192.0.2.83']) {
    const { code, stdout, stderr } = await run(line);
    t.deepEqual([code, `${stdout}`], [2, ''], line);
    t.regex(stderr, /could run on two nodes.* --container NAME/, line);
  }
  for (const line of ['lock job', 'once job --every 1d'])
    t.is(`${(await run(line)).stdout}`, 'started\n', line);
});

test.serial(
  'lock and once warn in a unit and on a terminal, but not under cron, which would mail it',
  async (t) => {
    const docker = client(t, 'docker');
    for (const command of ['lock cron', 'once cron --every 1d']) {
      const line = `"$0" "$1" ${command} -- ${docker} 0`;
      const underCron = await server().script('sh', `INVOCATION_ID=1 JOURNAL_STREAM=8:1 ${line}`);
      t.like(underCron, { code: 0, stderr: '' });
      for (const script of [
        `BRAMBLE_UNIT=unit ${line} 2>&1`,
        `exec 2>&1; JOURNAL_STREAM=$(python3 -c 'import os; s = os.fstat(2); print(f"{s.st_dev}:{s.st_ino}")') ${line}`,
        `python3 -c 'import pty, sys; pty.spawn(sys.argv[1:])' ${line}`,
      ])
        t.regex(
          `${(await server().script('sh', script)).stdout}`,
          /Warning: .* what docker has started/,
          script,
        );
    }
  },
);

test.serial('a job under cron that is really terminated names what may still run', async (t) => {
  const { stderr } = await server().run([
    'once',
    'limited',
    '--every=1d',
    '--time-limit=2s',
    '--',
    client(t, 'docker'),
    '600',
  ]);
  t.regex(stderr, /what docker has started may still be running\n/);
});

for (const cause of ['a lost lock', 'the wrapper’s death', 'the watcher’s death']) {
  test.serial(`after ${cause}, bramble does not claim that a script’s container has stopped`, async (t) => {
    const docker = client(t, 'docker');
    writeFileSync(`${docker}-script`, `#!/bin/sh\n${docker} 600 & echo $$; wait\n`, { mode: 0o755 });
    const wrapper = server().start(['elect', 'claims', '--ttl', '5s', '--', `${docker}-script`]);
    const shell = Number(await wrapper.line(/^\d+$/));
    await eventually(() => childWith(shell, docker) !== undefined, 'the client runs');
    const watcher = childrenOf(wrapper.pid).find(({ command }) => command.includes('__watch'))!.pid;
    if (cause === 'a lost lock') await server().run(['lock', 'release', 'claims', '--force']);
    else process.kill(cause.includes('wrapper') ? wrapper.pid : watcher, 'SIGKILL');
    const { stderr } = await wrapper.ended;
    t.regex(stderr, /script was terminated, but what docker has started may still be running\n$/);
  });
}
