// `bramble lock NAME -- CMD`: the wrapper, its watcher, and what happens to CMD when one of them dies.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import {
  ENTRY,
  eventually,
  isRunning,
  jsonLines,
  sharedServer,
  startProgram,
  startServer,
  temporaryFolder,
} from '../../support/processes.ts';
import { gone, jobPids, LONG_JOB } from './long-job.ts';

const server = sharedServer(test);

test.serial('the wrapper exits with CMD’s exit code', async (t) => {
  t.is((await server().run(['lock', 'exit', '--', 'sh', '-c', 'exit 0'])).code, 0);
  t.is((await server().run(['lock', 'exit', '--', 'sh', '-c', 'exit 41'])).code, 41);
});

test.serial('CMD runs even if the watcher takes longer to start than the lease lasts', async (t) => {
  const slow = join(temporaryFolder(t), 'slow.mjs');
  writeFileSync(
    slow,
    `if (process.argv.includes('__watch')) await new Promise((resolve) => setTimeout(resolve, 4_000));\n`,
  );
  const environment = { NODE_OPTIONS: `--import "${slow}"` };
  const ended = await server().run(['lock', 'slow-start', '--', 'echo', 'ran'], { environment });
  t.is(ended.stdout.toString(), 'ran\n', ended.stderr);
  t.is(ended.code, 0);
});

test.serial('--ttl accepts a fraction of a millisecond', async (t) => {
  const ended = await server().run(['lock', 'fraction', '--ttl', '2000.5ms', '--', 'true']);
  t.is(ended.code, 0, ended.stderr);
});

test.serial('the wrapper exits with 128 + n if signal n ends CMD', async (t) => {
  t.is((await server().run(['lock', 'signal', '--', 'sh', '-c', 'kill -TERM $$'])).code, 143);
  t.is((await server().run(['lock', 'signal', '--', 'sh', '-c', 'kill -KILL $$'])).code, 137);
});

test.serial(
  'a missing CMD gives 127, a CMD that cannot be executed gives 126, and the lock is free again',
  async (t) => {
    const folder = temporaryFolder(t);
    t.is((await server().run(['lock', 'start', '--', 'no-such-program'])).code, 127);
    const line = await server().run(['lock', 'start', '--', 'echo a']);
    t.is(line.code, 127);
    t.regex(line.stderr, /Cannot run echo a: .* sh -c/);
    const notExecutable = await server().run(['lock', 'start', '--', folder]);
    t.is(notExecutable.code, 126);
    t.regex(notExecutable.stderr, /Cannot run .*must be executable/);
    t.is((await server().run(['lock', 'start', '--try', '--', 'true'])).code, 0);
  },
);

test.serial('CMD gets stdin, arguments as they are, the lock’s name and its token', async (t) => {
  const script = 'cat; printf "%s|" "$@"; echo "$BRAMBLE_LOCK $BRAMBLE_TOKEN"';
  const ended = await server().run(['lock', 'environment', '--', 'sh', '-c', script, 'sh', 'a b', '--json'], {
    input: 'from stdin\n',
  });
  t.regex(ended.stdout.toString(), /^from stdin\na b\|--json\|environment \d+\n$/);
});

test.serial('CMD reaches the servers as the wrapper does, whatever the environment says', async (t) => {
  const environment = { BRAMBLE_INSECURE: '', BRAMBLE_KEY_FILE: 'none.key' };
  const args = ['lock', 'variables', '--insecure', '--', process.execPath, ENTRY, 'ping'];
  const ended = await server().run(args, { environment });
  t.is(ended.code, 0, ended.stderr);
});

test.serial('CMD inherits no descriptor of the wrapper’s', async (t) => {
  // Descriptors that the test itself passes down appear both with and without the wrapper.
  const bare = await startProgram(t, 'ls', ['/dev/fd']).ended;
  const ended = await server().run(['lock', 'descriptors', '--', 'ls', '/dev/fd']);
  t.is(ended.stdout.toString(), bare.stdout.toString());
});

test.serial('a CMD that requests its own lock is warned of the deadlock', async (t) => {
  const inner = [process.execPath, ENTRY, 'lock', 'twice', '--wait', '500ms', '--', 'true'];
  const { code, stderr } = await server().run(['lock', 'twice', '--', ...inner]);
  t.is(code, 1);
  t.regex(stderr, /^Waiting for lock "twice", which an enclosing bramble lock holds/);
});

test.serial(
  'under two locks, CMD may write under the outer lock, and is warned if it waits for that lock',
  async (t) => {
    const bramble = '"$0" "$1"';
    const script = `${bramble} append file_2 nested --lock files; ${bramble} lock files --wait 500ms -- true`;
    const inner = [
      process.execPath,
      ENTRY,
      'lock',
      'between',
      '--',
      'sh',
      '-c',
      script,
      process.execPath,
      ENTRY,
    ];
    const { code, stdout, stderr } = await server().run(['lock', 'files', '--', ...inner]);
    t.is(code, 1);
    t.is(stdout.toString(), '0\n', stderr);
    t.regex(stderr, /^Waiting for lock "files", which an enclosing bramble lock holds/);
  },
);

test.serial('an append inside CMD inherits the lock and its token', async (t) => {
  const command = [process.execPath, ENTRY, 'append', 'file_1', 'in CMD'];
  const ended = await server().run(['lock', 'files', '--', ...command]);
  t.is(ended.code, 0, ended.stderr);
  t.regex(ended.stdout.toString(), /^\d+\n$/);
});

test.serial('an append inside CMD of a shared lock works where no lock guards the log', async (t) => {
  t.is((await server().run(['log', 'create', 'unguarded'])).code, 0);
  const append = (log: string) =>
    server().run(['lock', 'files', '--shared', '--', process.execPath, ENTRY, 'append', log, 'x']);
  const ended = await append('unguarded');
  t.is(ended.code, 0, ended.stderr);
  const guarded = await append('file_1');
  t.is(guarded.code, 4);
  t.regex(guarded.stderr, /in shared mode only/);
  const environment = { BRAMBLE_LOCK: 'files', BRAMBLE_TOKEN: '1' };
  const late = await server().run(['append', 'unguarded', 'x'], { environment });
  t.is(late.code, 4);
  t.regex(late.stderr, /^BRAMBLE_TOKEN .* Unset/m);
});

test.serial('--json prints the lock and its token once held', async (t) => {
  const ended = await server().run(['lock', 'json', '--json', '--', 'true']);
  const line = JSON.parse(ended.stdout.toString()) as { lock: string; token: number };
  t.is(line.lock, 'json');
  t.true(line.token >= 1);
});

test.serial('without CMD the token is printed, and Ctrl-C releases and exits 0', async (t) => {
  const holder = await server().hold('hold');
  const { stdout } = await server().run(['lock', 'list']);
  t.regex(stdout.toString(), /^hold +exclusive +\d+ +\d+ +127\.0\.0\.1:\d+ +\S+ +0$/m);
  holder.kill('SIGINT');
  t.is((await holder.ended).code, 0);
  t.is((await server().run(['lock', 'hold', '--try', '--', 'true'])).code, 0);
});

test.serial(
  'without CMD, Ctrl-Z does not suspend the holder, which keeps the lock and says why',
  async (t) => {
    const holder = await server().hold('suspended');
    holder.kill('SIGTSTP');
    await holder.errorLine(/suspending would lose lock "suspended"/);
    t.is((await server().run(['lock', 'suspended', '--wait', '3s'])).code, 1, 'for longer than the ttl');
    holder.kill('SIGINT');
    t.is((await holder.ended).code, 0);
  },
);

test.serial('Ctrl-C in an append that waits for its lock removes it from the queue', async (t) => {
  const holder = await server().hold('awaited');
  const append = server().start(['append', 'file_1', 'x', '--lock', 'awaited']);
  const waiters = async (): Promise<string | undefined> => {
    const { stdout } = await server().run(['lock', 'list']);
    return /^awaited .* (\d+)$/m.exec(stdout.toString())?.[1];
  };
  await eventually(async () => (await waiters()) === '1', 'it waits');
  append.kill('SIGINT');
  t.is((await append.ended).signal, 'SIGINT');
  t.is(await waiters(), '0');
  holder.kill('SIGINT');
  t.is((await holder.ended).code, 0);
});

test.serial('without CMD a hold ends with the program that started it', async (t) => {
  const holder = server().start(['lock', 'child'], {
    environment: { BRAMBLE_PARENT_PIPE: '1' },
    keepStdin: true,
  });
  await holder.line(/^\d+$/);
  holder.child.stdin?.end();
  t.is((await holder.ended).code, 0);
});

test.serial('Ctrl-C while waiting exits 130 and removes the waiter', async (t) => {
  const holder = await server().hold('interrupted');
  const waiter = server().start(['lock', 'interrupted', '--', 'true']);
  const waiters = async (): Promise<number> => {
    const list = await server().run(['lock', 'list', '--json']);
    const locks = jsonLines<{ lock: string; waiters: unknown[] }>(list.stdout);
    return locks.find((lock) => lock.lock === 'interrupted')?.waiters.length ?? 0;
  };
  await eventually(async () => (await waiters()) === 1, 'it waits');
  waiter.kill('SIGINT');
  t.is((await waiter.ended).code, 130);
  t.is(await waiters(), 0);
  holder.kill('SIGTERM');
  t.is((await holder.ended).code, 0);
});

test.serial('forced release: CMD is stopped, and the wrapper exits 75', async (t) => {
  const wrapper = server().start(['lock', 'forced', '--', 'sh', '-c', LONG_JOB]);
  const pids = await jobPids(wrapper);
  t.is((await server().run(['lock', 'release', 'forced', '--force'])).code, 0);
  const ended = await wrapper.ended;
  t.is(ended.code, 75);
  t.regex(ended.stderr, /sh was stopped/);
  await gone(pids);
});

test.serial('forced release just before CMD ends: the wrapper warns, and keeps CMD’s code', async (t) => {
  const release = [process.execPath, ENTRY, 'lock', 'release', 'taken-late', '--force'];
  const ended = await server().run(['lock', 'taken-late', '--ttl', '1m', '--', ...release]);
  t.is(ended.code, 0, ended.stderr);
  t.regex(ended.stderr, /^The lock expired before it was released: /m);
});

test.serial('forced release of a hold without CMD: exit 75, and the server logs it', async (t) => {
  const holder = server().start(['lock', 'forced-hold']);
  const token = Number(await holder.line(/^\d+$/));
  t.is((await server().run(['lock', 'release', 'forced-hold', '--force'])).code, 0);
  t.is((await holder.ended).code, 75);
  const logLine = JSON.parse(await server().running.errorLine(/forced-hold/));
  t.like(logLine, { level: 'warn', message: 'lock "forced-hold" was taken by force', token });
});

test.serial('the server killed: CMD is stopped, and the wrapper exits 75', async (t) => {
  const own = await startServer(t);
  // The long --timeout shows that the wrapper does not wait for the response to its release.
  const wrapper = own.start(['lock', 'orphan', '--timeout', '10m', '--', 'sh', '-c', LONG_JOB]);
  const pids = await jobPids(wrapper);
  await own.kill();
  const ended = await wrapper.ended;
  t.is(ended.code, 75, ended.stderr);
  await gone(pids);
});

test.serial('signals to the wrapper reach CMD, which decides what they do', async (t) => {
  const others = ['HUP', 'INT', 'QUIT', 'USR1', 'USR2'] as const;
  const traps = `${others.map((name) => `trap "echo ${name}" ${name}`).join('; ')}; trap "echo told; exit 7" TERM`;
  const script = `${traps}; echo ready; while :; do sleep 0.05; done`;
  const wrapper = server().start(['lock', 'forwarded', '--', 'sh', '-c', script]);
  await wrapper.line(/^ready$/);
  for (const name of others) {
    wrapper.kill(`SIG${name}`);
    await wrapper.line(new RegExp(`^${name}$`));
  }
  wrapper.kill('SIGTERM');
  const ended = await wrapper.ended;
  t.is(ended.code, 7);
  t.regex(ended.stdout.toString(), /told/);
  t.notRegex(ended.stderr, /debugger|inspector/i);
  t.is((await server().run(['lock', 'forwarded', '--try', '--', 'true'])).code, 0);
});

test.serial('what CMD leaves behind in its group ends before the lock is released', async (t) => {
  const ended = await server().run([
    'lock',
    'leftover',
    '--',
    'sh',
    '-c',
    'sleep 600 >/dev/null 2>&1 & echo $!',
  ]);
  t.is(ended.code, 0);
  t.false(isRunning(Number(ended.stdout.toString())));
});

test.serial('a closed stdout does not end CMD', async (t) => {
  const folder = temporaryFolder(t);
  const wrapper = server().start(['lock', 'closed', '--json', '--', 'sh', '-c', 'sleep 0.3; touch done'], {
    folder,
  });
  wrapper.child.stdout?.destroy();
  t.is((await wrapper.ended).code, 0);
  t.notThrows(() => readFileSync(join(folder, 'done')));
});

test.serial('a lock may have the name of a sub-command if CMD is given', async (t) => {
  const ended = await server().run(['lock', 'list', '--', 'sh', '-c', 'echo $BRAMBLE_LOCK']);
  t.is(ended.stdout.toString(), 'list\n');
});

test.serial('shared holders share, and an exclusive one does not join them', async (t) => {
  const first = await server().hold('shared', '--shared');
  t.is((await server().run(['lock', 'shared', '--shared', '--try', '--', 'true'])).code, 0);
  t.is((await server().run(['lock', 'shared', '--try', '--', 'true'])).code, 1);
  first.kill('SIGINT');
  await first.ended;
});

test.serial('elect: the second runs CMD when the first has ended', async (t) => {
  const first = server().start(['elect', 'leader', '--', 'sh', '-c', 'echo first $BRAMBLE_TOKEN; cat'], {
    keepStdin: true,
  });
  const [, firstToken] = (await first.line(/^first/)).split(' ');
  const second = server().start(['elect', 'leader', '--', 'sh', '-c', 'echo second $BRAMBLE_TOKEN']);
  await eventually(async () => {
    const list = await server().run(['lock', 'list', '--json']);
    return list.stdout.toString().includes('"lock":"leader"');
  }, 'the lock is listed');
  t.is(second.stdout, '');
  first.child.stdin?.end();
  t.is((await first.ended).code, 0);
  const ended = await second.ended;
  t.is(ended.code, 0, ended.stderr);
  const [, secondToken] = ended.stdout.toString().trim().split(' ');
  t.true(Number(secondToken) > Number(firstToken));
});

test.serial('on Windows, lock refuses CMD and points to WSL2, but a hold without CMD works', async (t) => {
  const windows = `data:text/javascript,Object.defineProperty(process,'platform',{value:'win32'})`;
  const environment = { NODE_OPTIONS: `--import "${windows}"` };
  const { code, stdout, stderr } = await server().run(['lock', 'windows', '--', 'echo', 'ran'], {
    environment,
  });
  t.deepEqual([code, stdout.toString()], [2, '']);
  t.regex(stderr, /^bramble lock NAME -- CMD does not work on native Windows; use WSL2: [^\n]*\n$/);
  const holder = server().start(['lock', 'windows'], { environment });
  await holder.line(/^\d+$/);
  holder.kill('SIGINT');
  t.is((await holder.ended).code, 0);
});
