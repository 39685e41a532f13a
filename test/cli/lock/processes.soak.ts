// `bramble lock NAME -- CMD`: what happens to CMD and to everything that it has started when the wrapper or its
// watcher is killed or stopped.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { childrenOf, isStopped, processRow } from '../../support/process-table.ts';
import {
  ENTRY,
  eventually,
  isRunning,
  sharedServer,
  startProgram,
  temporaryFolder,
} from '../../support/processes.ts';
import { gone, jobPids, LONG_JOB } from './long-job.ts';

const server = sharedServer(test);

// Other systems report too little: no control groups, no sessions, and arguments only as text.
const onLinux = process.platform === 'linux' ? test.serial : test.serial.skip;

async function free(t: ExecutionContext, name: string): Promise<void> {
  const next = await server().run(['lock', name, '--wait', '30s', '--', 'true']);
  t.is(next.code, 0, next.stderr);
}

/** Finds a wrapper's watcher by its parent and its command line. */
function watcherOf(wrapper: number): number {
  const watcher = childrenOf(wrapper).find(({ command }) => command.includes('__watch'));
  if (watcher === undefined) throw new Error(`wrapper ${wrapper} has no watcher`);
  return watcher.pid;
}

/** The wrapper replaces its canary whenever it has handled a signal. */
const canaryOf = (wrapper: number): number | undefined =>
  childrenOf(wrapper).find(({ command }) => command === 'cat')?.pid;

async function isWaitedFor(name: string): Promise<void> {
  await eventually(async () => {
    const { stdout } = await server().run(['lock', 'list', '--json']);
    return new RegExp(`${name}.*"waiters":\\[\\{`).test(stdout.toString());
  }, `lock ${name} has a waiter`);
}

test.serial(
  'the wrapper’s process group killed with SIGKILL: everything that CMD started ends, however long the lease',
  async (t) => {
    const script = `setsid sleep 600 & ${LONG_JOB}`;
    const args = [process.execPath, ENTRY, 'lock', 'killed', '--ttl', '1h', '--', 'sh', '-c', script];
    const wrapper = startProgram(t, 'setsid', args, { environment: server().environment });
    const pids = await jobPids(wrapper);
    const away = childrenOf(pids[0]).map(({ pid }) => pid);
    process.kill(-wrapper.pid, 'SIGKILL');
    await t.notThrowsAsync(gone([...pids, ...away]));
    await free(t, 'killed');
  },
);

test.serial(
  'the wrapper killed with SIGKILL: CMD that ignores TERM is killed, and the lock becomes free',
  async (t) => {
    const script = `trap "" TERM; ${LONG_JOB}`;
    const wrapper = server().start(['lock', 'ignored', '--', 'sh', '-c', script]);
    const pids = await jobPids(wrapper);
    wrapper.kill('SIGKILL');
    await gone(pids);
    await free(t, 'ignored');
  },
);

test.serial(
  'the wrapper stopped: CMD ends when another client wants the lock, and the wrapper exits 75 when it resumes',
  async (t) => {
    const wrapper = server().start(['lock', 'stopped', '--', 'sh', '-c', LONG_JOB]);
    const pids = await jobPids(wrapper);
    wrapper.kill('SIGSTOP');
    await free(t, 'stopped');
    await gone(pids);
    wrapper.kill('SIGCONT');
    const ended = await wrapper.ended;
    t.is(ended.code, 75, ended.stderr);
    // The message appears once. A machine that is too busy to renew the lock loses it first.
    t.regex(
      ended.stderr,
      /^(Terminating sh: it is suspended .* waiting for lock "stopped"|.* is lost: ).*\n$/i,
    );
  },
);

test.serial('the wrapper stopped for longer than the TTL, with no waiter: CMD continues', async (t) => {
  const script = 'echo started; sleep 5; echo outlasted; read -r _';
  const wrapper = server().start(['lock', 'kept', '--ttl', '3s', '--', 'sh', '-c', script], {
    keepStdin: true,
  });
  await wrapper.line(/started/);
  wrapper.kill('SIGSTOP');
  await wrapper.line(/outlasted/);
  wrapper.kill('SIGCONT');
  await server().run(['ping']);
  wrapper.child.stdin?.end('\n');
  t.like(await wrapper.ended, { code: 0, stderr: '' });
});

test.serial(
  'the wrapper stopped while it waits: other clients get the lock, and it gets the lock when it resumes',
  async (t) => {
    const holder = await server().hold('slept');
    const wrapper = server().start(['lock', 'slept', '--', 'echo', 'ran']);
    await isWaitedFor('slept');
    wrapper.kill('SIGSTOP');
    await eventually(() => isStopped(wrapper.pid), 'the wrapper is stopped');
    holder.kill('SIGINT');
    await holder.ended;
    await free(t, 'slept');
    t.is(wrapper.stdout, '');
    wrapper.kill('SIGCONT');
    const ended = await wrapper.ended;
    t.is(ended.code, 0, ended.stderr);
    t.is(ended.stdout.toString(), 'ran\n');
  },
);

test.serial('the watcher stopped: CMD ends, and the wrapper exits 75', async (t) => {
  const wrapper = server().start(['lock', 'held-up', '--', 'sh', '-c', LONG_JOB]);
  const pids = await jobPids(wrapper);
  process.kill(watcherOf(wrapper.pid), 'SIGSTOP');
  const ended = await wrapper.ended;
  await gone(pids);
  t.is(ended.code, 75);
  t.regex(ended.stderr, /watcher for sh stalled/);
  await free(t, 'held-up');
});

/** Stops the watcher after its first renewal, before it tells the wrapper, as a busy machine can. */
const STALL_AT_RENEWAL = `
  const { prototype } = require('node:net').Socket;
  const { write } = prototype;
  prototype.write = function (...args) {
    if (String(args[0]).includes('"type":"deadline"')) {
      prototype.write = write;
      process.kill(process.pid, 'SIGSTOP');
    }
    return write.apply(this, args);
  };`;

for (const command of [['lock'], ['elect'], ['once', '--every', '1h']])
  test(`${command[0]}: a watcher that stalls after a renewal reports why CMD was killed`, async (t) => {
    const folder = temporaryFolder(t);
    writeFileSync(join(folder, 'stall.cjs'), STALL_AT_RENEWAL);
    const args = [...command, `late-${command[0]}`, '--ttl', '8s', '--', 'sh', '-c', LONG_JOB];
    const wrapper = server().start(args, { environment: { NODE_OPTIONS: `--require ${folder}/stall.cjs` } });
    const pids = await jobPids(wrapper);
    const watcher = watcherOf(wrapper.pid);
    await gone(pids);
    // On a busy machine, the wrapper may already have given up on its watcher.
    if (isRunning(watcher)) process.kill(watcher, 'SIGCONT');
    const ended = await wrapper.ended;
    t.is(ended.code, 75, ended.stderr);
    t.regex(ended.stderr, /sh was stopped|watcher for sh stalled/);
  });

test.serial('the watcher killed: the wrapper ends what CMD started, and exits 75', async (t) => {
  const job = 'trap "" HUP TERM; sleep 600 & echo "job $$ $!"; wait; wait';
  const wrapper = server().start(['lock', 'watcher', '--', 'sh', '-c', job]);
  const pids = await jobPids(wrapper);
  process.kill(watcherOf(wrapper.pid), 'SIGKILL');
  const ended = await wrapper.ended;
  t.is(ended.code, 75);
  t.regex(ended.stderr, /watcher for sh died/);
  await gone(pids);
  await free(t, 'watcher');
});

test.serial('the watcher killed while it waits: CMD does not run, and the wrapper exits 75', async (t) => {
  const holder = await server().hold('early-end');
  const wrapper = server().start(['lock', 'early-end', '--', 'echo', 'ran']);
  await isWaitedFor('early-end');
  process.kill(watcherOf(wrapper.pid), 'SIGKILL');
  const ended = await wrapper.ended;
  t.is(ended.code, 75);
  t.is(ended.stdout.toString(), '');
  t.regex(ended.stderr, /watcher for echo died before the command could start/);
  holder.kill('SIGINT');
  await holder.ended;
});

for (const [name, script] of [
  ['timeout', 'timeout 1h sh -c "$0"; :'],
  ['a shell with job control', 'set -m; sh -c "$0" & wait'],
  ['setsid', 'setsid sh -c "$0" & wait'],
  ['a daemon with an environment of its own', '(setsid env -i "PATH=$PATH" sh -c "$0" &); sleep 600'],
] as const) {
  const run = name.startsWith('a daemon') ? onLinux : test.serial;
  run(`a lost lock ends everything that CMD started: ${name}`, async (t) => {
    const wrapper = server().start(['lock', 'groups', '--ttl', '10s', '--', 'bash', '-c', script, LONG_JOB]);
    const pids = await jobPids(wrapper);
    t.is((await server().run(['lock', 'release', 'groups', '--force'])).code, 0);
    const ended = await wrapper.ended;
    t.is(ended.code, 75);
    t.regex(ended.stderr, /bash was stopped/);
    t.false(pids.some(isRunning));
  });
}

test.serial(
  'as on a Mac, where ps lists the processes: a lost lock ends everything that CMD started',
  async (t) => {
    const folder = temporaryFolder(t);
    // Linux's `ps` uses a different flag to show the environment.
    const script = '#!/bin/sh\n[ "$2" != -E ] || { shift 3; set -- axeww "$@"; }\nexec /bin/ps "$@"\n';
    writeFileSync(join(folder, 'ps'), script, { mode: 0o755 });
    const mac = `data:text/javascript,Object.defineProperty(process,'platform',{value:'darwin'})`;
    const environment = { NODE_OPTIONS: `--import "${mac}"`, PATH: `${folder}:${process.env.PATH}` };
    const job = ['--', 'bash', '-c', '(timeout 1h sh -c "$0" &); sleep 600', LONG_JOB];
    const wrapper = server().start(['lock', 'mac', ...job], { environment });
    const pids = await jobPids(wrapper);
    t.is((await server().run(['lock', 'release', 'mac', '--force'])).code, 0);
    t.is((await wrapper.ended).code, 75);
    t.false(pids.some(isRunning));
  },
);

onLinux('when CMD exits, its background jobs end, and a daemon that it started keeps running', async (t) => {
  // The substitution ends when the daemon has closed its output, and so has a session of its own.
  const detach = "echo $(setsid sh -c 'echo $$; exec sleep 600 >/dev/null 2>&1' &)";
  const script = `${detach}; set -m; sleep 600 >/dev/null 2>&1 & echo $!`;
  const { code, stdout } = await server().run(['lock', 'leftover', '--', 'bash', '-c', script]);
  t.is(code, 0);
  const [daemon, left] = stdout.toString().trim().split('\n').map(Number) as [number, number];
  t.false(isRunning(left));
  t.true(isRunning(daemon));
  process.kill(daemon);
});

test.serial('each SIGINT reaches CMD once, whether it goes to the group or to the wrapper', async (t) => {
  // CMD is no shell loop, because bash skips its trap if SIGINT arrives just as a child exits.
  const script = `process.on('SIGINT', () => console.log('told')); console.log('ready');
    setInterval(() => fs.existsSync(process.argv[1]) && process.exit(), 20)`;
  const end = join(temporaryFolder(t), 'end');
  const args = [process.execPath, ENTRY, 'lock', 'once', '--', process.execPath, '-e', script, end];
  const wrapper = startProgram(t, 'setsid', args, { environment: server().environment });
  await wrapper.line(/^ready$/);
  const told = (): number => wrapper.stdout.split('told').length - 1;
  for (const [at, pid] of [-wrapper.pid, wrapper.pid, -wrapper.pid].entries()) {
    const canary = canaryOf(wrapper.pid);
    process.kill(pid, 'SIGINT');
    await eventually(() => told() > at, 'CMD is told');
    await eventually(
      () => (canaryOf(wrapper.pid) ?? canary) !== canary,
      'the wrapper has handled the signal',
    );
    // Leave time for a duplicate signal to arrive.
    await new Promise((resolve) => setTimeout(resolve, 200));
    t.is(told(), at + 1);
  }
  writeFileSync(end, '');
  t.is((await wrapper.ended).code, 0);
});

for (const args of [
  ['lock', 'quick'],
  ['elect', 'quick'],
  ['once', 'quick', '--every', '1h'],
]) {
  onLinux(`${args[0]}: Ctrl-C ends the wrapper by SIGINT, even if the watcher exits first`, async (t) => {
    const argv = [process.execPath, ENTRY, ...args, '--', 'sh', '-c', 'echo ready; exec sleep 600'];
    const wrapper = startProgram(t, 'setsid', argv, { environment: server().environment });
    await wrapper.line(/^ready$/);
    const watcher = watcherOf(wrapper.pid);
    // While its canary is stopped, the wrapper cannot tell that the signal went to the whole group.
    const canary = canaryOf(wrapper.pid) as number;
    process.kill(canary, 'SIGSTOP');
    await eventually(() => isStopped(canary), 'the canary is stopped');
    process.kill(-wrapper.pid, 'SIGINT');
    await eventually(() => processRow(watcher) === undefined, 'the wrapper has reaped its watcher');
    if (isRunning(canary)) process.kill(canary, 'SIGCONT');
    t.like(await wrapper.ended, { code: null, signal: 'SIGINT' });
  });
}

for (const signal of ['SIGINT', 'SIGTERM']) {
  for (const args of [
    ['lock', 'early'],
    ['service', 'register', 'early', '127.0.0.1:1'],
  ]) {
    onLinux(`${args[0]}: a ${signal} to the group just before CMD exists still ends CMD`, async (t) => {
      const preload = join(temporaryFolder(t), 'signal.cjs');
      writeFileSync(
        preload,
        `const { prototype } = require('node:child_process').ChildProcess;
        const { spawn } = prototype;
        prototype.spawn = function (options) {
          if (options.file === 'sleep') process.kill(-process.pid, '${signal}');
          return spawn.call(this, options);
        };`,
      );
      const environment = { ...server().environment, NODE_OPTIONS: `--require "${preload}"` };
      const argv = [process.execPath, ENTRY, ...args, '--', 'sleep', '600'];
      const wrapper = startProgram(t, 'setsid', argv, { environment });
      await eventually(() => wrapper.hasEnded, 'the wrapper has ended');
      t.like(await wrapper.ended, signal === 'SIGINT' ? { signal } : { code: 143 });
    });
  }
}

/** Makes the watcher pass on a SIGINT just after the grant, so that the wrapper reads both messages at once. */
const SIGNAL_AT_GRANT = `
  const { prototype } = require('node:net').Socket;
  const { write } = prototype;
  prototype.write = function (line, ...others) {
    const isRun = String(line).includes('"type":"run"');
    return write.call(this, isRun ? line + '{"type":"signal","signal":"SIGINT"}\\n' : line, ...others);
  };`;

test.serial('a signal that follows the grant at once still ends CMD', async (t) => {
  const preload = join(temporaryFolder(t), 'signal.cjs');
  writeFileSync(preload, SIGNAL_AT_GRANT);
  const environment = { NODE_OPTIONS: `--require "${preload}"` };
  const wrapper = server().start(['lock', 'granted', '--', 'sleep', '600'], { environment });
  await eventually(() => wrapper.hasEnded, 'the wrapper has ended');
  t.like(await wrapper.ended, { code: 130 });
});

test.serial('a SIGINT to the wrapper alone, and a CMD that exits with 130, give the code 130', async (t) => {
  const wrapper = server().start(['lock', 'alone', '--', 'sh', '-c', 'echo ready; exec sleep 600']);
  await wrapper.line(/^ready$/);
  wrapper.kill('SIGINT');
  t.like(await wrapper.ended, { code: 130, signal: null });
  t.like(await server().run(['lock', 'alone', '--', 'sh', '-c', 'exit 130']), { code: 130, signal: null });
});

onLinux('CMD inherits the descriptors, limits and environment that its wrapper started with', async (t) => {
  const folder = temporaryFolder(t);
  const script = `exec 5>five 9>nine; export NAME=$(printf 'caf\\351')
    ulimit -Sn 321
    "$0" "$1" lock given -- sh -c 'echo written >&5; printf %s "$NAME" >&9; ulimit -Sn' || exit; :`;
  const options = { folder, environment: server().environment };
  const ended = await startProgram(t, 'bash', ['-c', script, process.execPath, ENTRY], options).ended;
  t.is(ended.code, 0, ended.stderr);
  t.is(ended.stdout.toString(), '321\n');
  t.is(readFileSync(join(folder, 'five'), 'latin1'), 'written\n');
  t.is(readFileSync(join(folder, 'nine'), 'latin1'), 'caf\xe9');
  t.false(existsSync(join(folder, 'core')));
});
