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
    ['lock', 'podman'],
    ['elect', 'systemctl'],
  ] as const) {
    const { code, stderr } = await server().run([command, 'warned', '--', client(t, name), '0']);
    t.is(code, 0);
    t.regex(stderr, new RegExp(`^Warning: .* but not what ${name} has started\\. .*\\n$`));
  }
  const quiet = await server().run(['lock', 'warned', '--quiet', '--', client(t, 'docker'), '0']);
  t.like(quiet, { code: 0, stderr: '' });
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
