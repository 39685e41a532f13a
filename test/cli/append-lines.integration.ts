// What `bramble append --lines` adds to the bulk writer: line numbers, signals, and the choice of a lock.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { connectTo, sharedServer, temporaryFolder } from '../support/processes.ts';

const server = sharedServer(test);

async function ok(t: ExecutionContext, command: string, input = ''): Promise<string> {
  const { code, stdout, stderr } = await server().run(command.split(' '), { input });
  t.is(code, 0, stderr);
  return `${stdout}`;
}

test.serial('Ctrl-C names the last confirmed line, and a rerun with its key appends the rest', async (t) => {
  await ok(t, 'log create stopped');
  const command = 'append stopped --text --idempotency-key run';
  const append = server().start(command.split(' '), { keepStdin: true });
  append.child.stdin?.write('a\n\n\nb\n');
  await append.line(/^1$/);
  append.child.kill('SIGINT');
  t.like(await append.ended, {
    signal: 'SIGINT',
    stderr: 'Stopped early. The last confirmed line is 4, at offset 1.\n',
  });
  // A signal is not the end of the input, so the position outlives the ten minutes.
  const [position] = (await (await connectTo(t, server())).kv.page('_bramble/imports/stopped@')).entries;
  t.true(position!.ttlMs! > 86_400_000);
  const other = await server().run(command.split(' '), { input: 'a\nx\nc\n' });
  t.is(other.code, 4);
  t.regex(other.stderr, /No line is confirmed.*input differs/s);
  t.is(await ok(t, command, 'a\r\nb\r\nc\r\n'), '2\n');
  t.is(await ok(t, 'read stopped'), 'a\nb\nc\n');
});

/** Starts a pipeline, and writes `rest` while the server is paused, so that most of it waits in the pipe. */
async function pausedPipeline(t: ExecutionContext, log: string, rest: string) {
  await ok(t, `log create ${log}`);
  const append = server().start(['append', log, '--lines'], { keepStdin: true });
  append.child.stdin?.write('1\n');
  await append.line(/^0$/);
  const resume = (): void => void process.kill(server().pid, 'SIGCONT');
  process.kill(server().pid, 'SIGSTOP');
  t.teardown(resume);
  await new Promise((resolve) => append.child.stdin?.write(rest, resolve));
  return { append, resume };
}

/** Lines 2 to 20,000, which exceed the writer's buffer and the stream's. */
const MANY_LINES = Array.from({ length: 19_999 }, (_, at) => `${at + 2}\n`).join('');

test.serial('SIGTERM stores all that the pipe holds, except for an incomplete line', async (t) => {
  const { append, resume } = await pausedPipeline(t, 'drained', `${MANY_LINES}200`);
  append.child.kill('SIGTERM');
  resume();
  t.like(await append.ended, {
    signal: 'SIGTERM',
    stderr:
      'Stopped early. The last confirmed line is 20000, at offset 19999. Dropped an incomplete line at the end.\n',
  });
  t.is(await ok(t, 'read drained'), `1\n${MANY_LINES}`);
});

for (const signals of [['SIGTERM'], ['SIGINT', 'SIGTERM']] as const)
  test.serial(
    `after ${signals.join(' and ')}, a stalled pipeline counts the lines that it drops`,
    async (t) => {
      const { append } = await pausedPipeline(t, `stalled-${signals.length}`, MANY_LINES);
      for (const signal of signals) append.child.kill(signal);
      const { stderr } = await append.ended;
      const [, lastInDoubt = '1', dropped = ''] =
        /line is 1, at offset 0\.(?: Lines 2 to (\d+) are in doubt.*)? Dropped ([\d,]+) lines, up to line 20000\.\n$/.exec(
          stderr,
        ) ?? [];
      t.is(Number(lastInDoubt) + Number(dropped.replace(',', '')), 20_000, stderr);
    },
  );

test.serial('SIGTERM ends a pipeline whose producer never pauses, and its producer too', async (t) => {
  await ok(t, 'log create endless');
  const script = `mkfifo pipe; yes ${'x'.repeat(999)} > pipe & "$0" "$1" append endless --lines < pipe > offsets &
    until [ -s offsets ]; do sleep 0.05; done; kill $!; wait`;
  const { stderr } = await server().script('sh', script, { folder: temporaryFolder(t) });
  const last = JSON.parse(await ok(t, 'read endless --last 1 --json'));
  t.true(stderr.includes(`The last confirmed line is ${last.offset + 1}, at`), stderr);
  t.notRegex(stderr, /Dropped \d/);
  t.is(last.data.length, 1_000);
});

test.serial('with --lock, a pipe lets others write between its lines, and a file does not', async (t) => {
  await ok(t, 'log create shared --guard turns');
  const sensor = server().start('append shared --lines --lock turns'.split(' '), { keepStdin: true });
  sensor.child.stdin?.write('first\n');
  await sensor.line(/^0$/);
  const folder = temporaryFolder(t);
  for (const name of ['a', 'b']) writeFileSync(join(folder, name), `${name}\n`.repeat(5_000));
  const importFile = (name: string) =>
    server().script('sh', `"$0" "$1" append shared --lines --lock turns -q < ${name}`, { folder });
  for (const { code, stderr } of await Promise.all(['a', 'b'].map(importFile))) t.is(code, 0, stderr);
  sensor.child.stdin?.end('last\n');
  t.is((await sensor.ended).code, 0);
  t.regex(
    await ok(t, 'read shared'),
    /^first\n(?:(?:a\n){5000}(?:b\n){5000}|(?:b\n){5000}(?:a\n){5000})last\n$/,
  );
});

test.serial('lines use the token of an enclosing lock, unless that is shared', async (t) => {
  await ok(t, 'log create open');
  await ok(t, 'log create guarded --guard outer');
  const inside = (flags: string, log: string) =>
    server().script('sh', `seq 2 | "$0" "$1" lock outer ${flags} -- "$0" "$1" append ${log} --lines`);
  t.like(await inside('', 'guarded'), { code: 0 });
  t.like(await inside('--shared', 'open'), { code: 0 });
  t.regex((await inside('--shared', 'guarded')).stderr, /token-is-shared/);
  t.deepEqual([await ok(t, 'read guarded'), await ok(t, 'read open')], ['1\n2\n', '1\n2\n']);
});
