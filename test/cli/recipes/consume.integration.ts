// `bramble consume` against a real server.

import test from 'ava';
import { connectTo, isRunning, sharedServer } from '../../support/processes.ts';

const server = sharedServer(test);

async function createLog(log: string, input: string | Uint8Array, ...flags: string[]): Promise<void> {
  await server().run(['log', 'create', log]);
  await server().run(['append', log, ...flags], { input });
}

const consume = (log: string, script: string, ...flags: string[]) =>
  server().start(['consume', log, '--name', 'c', ...flags, '--', 'sh', '-c', script]);

const positions = async (log: string): Promise<string> =>
  (await server().run(['consume', 'list', log])).stdout.toString();

test('a failure leaves the position at its record, seek skips it, and delete starts again', async (t) => {
  const binary = Buffer.from([0, 255, 10, 10]);
  const records = [{ data: 'one' }, { data: 'bad' }, { data: binary.toString('base64'), encoding: 'base64' }];
  await createLog('a', records.map((record) => `${JSON.stringify(record)}\n`).join(''), '--from-json');
  const script = '[ $BRAMBLE_OFFSET != 1 ] || exit 9; cat /dev/stdin';
  const first = await consume('a', script).ended;
  t.like(first, { code: 9, stderr: 'sh failed with exit code 9 at record 1 of "a"\n' });
  t.is(first.stdout.toString(), 'one');
  t.regex(await positions('a'), /\na +c +1 +2 +not running\n$/);
  await server().run(['consume', 'seek', 'a', '2', '--name', 'c']);
  t.like(await consume('a', script, '--no-follow').ended, { code: 0, stdout: binary });
  await server().run(['consume', 'delete', 'a', '--name', 'c']);
  await server().run(['log', 'trim', 'a', '--before', '2']);
  t.like(await consume('a', script, '--no-follow').ended, { code: 0, stdout: binary });
  await server().run(['log', 'delete', 'a']);
  await createLog('a', 'new\n');
  t.is((await consume('a', script, '--no-follow').ended).code, 4);
  const skipping = await consume('a', script, '--no-follow', '--skip-gaps').ended;
  t.regex(skipping.stdout.toString(), /^new/);
  t.regex(skipping.stderr, /earlier log of this name; continuing with the oldest record\n$/);
});

test('a lost lock stops CMD and redelivers its record; SIGTERM leaves the position at that record', async (t) => {
  await createLog('b', 'one\ntwo\n', '--lines');
  const script = 'trap "exit 0" TERM; echo $BRAMBLE_OFFSET $$; sleep 600 & wait';
  const consumer = consume('b', script, '--ttl', '4s');
  const pid = Number((await consumer.line(/^0 /)).slice(2));
  await server().run(['lock', 'release', 'b.consumer.c', '--force']);
  await consumer.line(new RegExp(`^0 (?!${pid}$)`));
  t.false(isRunning(pid));
  consumer.kill('SIGTERM');
  t.is((await consumer.ended).code, 0);
  t.notRegex(consumer.stdout, /^1 /m);
  t.regex(await positions('b'), /\nb +c +0 +2 +not running\n$/);
});

test('with --finishes-work, a record whose CMD exits with 0 after SIGTERM is done, and no other starts', async (t) => {
  await createLog('f', 'one\ntwo\n', '--lines');
  const consumer = consume(
    'f',
    'trap "exit 0" TERM; echo $BRAMBLE_OFFSET; while :; do sleep 0.1; done',
    '--finishes-work',
  );
  await consumer.line(/^0$/);
  consumer.kill('SIGTERM');
  t.is((await consumer.ended).code, 0);
  t.is(consumer.stdout, '0\n');
  t.regex(await positions('f'), /\nf +c +1 +1 +not running\n$/);
});

test('a second instance waits, and takes over at the committed position', async (t) => {
  await createLog('c', 'one\n');
  const first = consume('c', 'true', '--json');
  t.deepEqual(JSON.parse(await first.line(/offset/)), { log: 'c', consumer: 'c', offset: 0 });
  const second = consume('c', 'echo $BRAMBLE_LOG $BRAMBLE_CONSUMER $BRAMBLE_OFFSET');
  await second.errorLine(/running elsewhere/);
  first.kill('SIGKILL');
  await first.ended;
  await server().run(['append', 'c', 'two']);
  t.is(await second.line(/./), 'c c 1');
});

test('with --json, a closed stdout ends the consumer after the current record', async (t) => {
  await createLog('d', 'one\ntwo\n', '--lines');
  const consumer = consume('d', 'true', '--json');
  consumer.child.stdout?.destroy();
  t.like(await consumer.ended, { code: 0, stderr: '' });
  t.regex(await positions('d'), /\nd +c +1 +1 +not running\n$/);
});

test('--batch passes JSON lines, and a failure names and repeats the batch', async (t) => {
  await createLog('batch', 'a\nb\nc\nd\ne\n', '--lines');
  const lines = (await server().run(['read', 'batch', '--json'])).stdout.toString().split(/(?<=\n)/);
  const first = await consume('batch', '[ $BRAMBLE_OFFSET = 0 ] || exit 9; cat', '--batch', '2').ended;
  t.like(first, { code: 9, stderr: 'sh failed with exit code 9 at records 2 to 3 of "batch"\n' });
  t.is(first.stdout.toString(), lines.slice(0, 2).join(''));
  const second = consume('batch', 'cat', '--batch', '1000', '--json');
  await second.line(/"count"/);
  t.regex(await positions('batch'), /\nbatch +c +5 +0 +ok\n$/);
  second.kill('SIGTERM');
  const committed = '{"log":"batch","consumer":"c","offset":2,"count":3}\n';
  t.is((await second.ended).stdout.toString(), lines.slice(2).join('') + committed);
  t.regex(await positions('batch'), /\nbatch +c +5 +0 +idle\n$/);
});

test('a seek to a time before trimmed records needs --skip-gaps', async (t) => {
  await createLog('trimmed', 'a\nb\n', '--lines');
  await server().run(['log', 'trim', 'trimmed', '--before', '1']);
  const seek = (...flags: string[]) =>
    server().run(['consume', 'seek', 'trimmed', 'yesterday', '--name', 'c', ...flags]);
  t.regex((await seek()).stderr, /skip the gap.*\[trimmed-away\]/);
  const skipped = await seek('--skip-gaps');
  t.is(skipped.code, 0, skipped.stderr);
  t.regex(skipped.stderr, /were trimmed.*continuing with the oldest record/);
  t.regex(await positions('trimmed'), /\ntrimmed +c +1 +1 /);
});

test('consume seek, consume delete and log create need the token that they inherit to be current', async (t) => {
  await createLog('fenced', 'a');
  const client = await connectTo(t, server());
  const lock = await client.lock('fence', { shared: true, ttlMs: 60_000 });
  const run = async (line: string) => {
    const environment = { BRAMBLE_LOCK: 'fence', BRAMBLE_TOKEN: String(lock.token) };
    return (await server().run(line.split(' '), { environment })).code;
  };
  t.is(await run('consume seek fenced 1 --name c'), 0);
  await lock.release({ durable: true });
  for (const line of ['consume seek fenced 0 --name c', 'consume delete fenced --name c', 'log create late'])
    t.is(await run(line), 4, line);
  t.like(await client.consumers.list('fenced'), [{ offset: 1 }]);
  t.false((await client.logs.list()).some(({ name }) => name === 'late'));
});
