// Real commands write records and keys, and read the same bytes back.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Cluster, type Member } from '../support/cluster.ts';
import {
  bramble,
  ENTRY,
  eventually,
  jsonLines,
  type RunOptions,
  sharedServer,
  startProgram,
  temporaryFolder,
} from '../support/processes.ts';

const server = sharedServer(test, { secure: true });

/** Runs a command that must succeed and returns its stdout. */
async function ok(t: ExecutionContext, args: readonly string[], options: RunOptions = {}): Promise<Buffer> {
  const ended = await server().run(args, options);
  t.is(ended.code, 0, `${args.join(' ')}: ${ended.stderr}`);
  return ended.stdout;
}

test.serial('append prints the offset, as text and as JSON', async (t) => {
  await ok(t, ['log', 'create', 'offsets']);
  t.is((await ok(t, ['append', 'offsets', 'first'])).toString(), '0\n');
  t.deepEqual(jsonLines(await ok(t, ['append', 'offsets', 'second', '--json'])), [
    { log: 'offsets', offset: 1 },
  ]);
});

test.serial(
  'a command under a lock uses the key file of --key-file, whatever the environment says',
  async (t) => {
    const key = server().environment.BRAMBLE_KEY_FILE as string;
    const environment = { BRAMBLE_INSECURE: '1', BRAMBLE_KEY_FILE: '' };
    const inner = [process.execPath, ENTRY, 'ping'];
    await ok(t, ['lock', 'variables', '--key-file', key, '--', ...inner], { environment });
  },
);

test.serial('append of stdin keeps every byte, and the plain file holds them', async (t) => {
  await ok(t, ['log', 'create', 'bytes']);
  const data = Buffer.from(Array.from({ length: 256 }, (_, index) => index));
  await ok(t, ['append', 'bytes'], { input: data });
  const [record] = jsonLines(await ok(t, ['read', 'bytes', '--json'])) as {
    data: string;
    encoding?: string;
  }[];
  t.is(record?.encoding, 'base64');
  t.deepEqual(Buffer.from(record?.data ?? '', 'base64'), data);
  const file = join(server().dataDir, 'files', 'bytes');
  await eventually(() => readFileSync(file).equals(data), 'the plain file holds the record');
});

// Other systems do not expose the raw bytes of arguments.
const onLinux = process.platform === 'linux' ? test.serial : test.serial.skip;
onLinux('kv refuses a key that is not UTF-8', async (t) => {
  const script = `"$0" "$1" kv put $'a\\xff' x`;
  const { environment } = server();
  const ended = await startProgram(t, 'bash', ['-c', script, process.execPath, ENTRY], { environment }).ended;
  t.is(ended.code, 2);
  t.regex(ended.stderr, /The key .* is not UTF-8/);
});

onLinux('append keeps an argument that is not UTF-8, and kv put and lock refuse it', async (t) => {
  await ok(t, ['log', 'create', 'latin']);
  const script = `"$0" "$1" append latin $'a\\xffb'; "$0" "$1" kv put latin $'\\xff is the start of a long secret'; echo $?; "$0" "$1" lock latin -- echo $'\\xff is the start of a long secret'; echo $?`;
  const ended = await server().script('bash', script);
  t.is(ended.stdout.toString(), '0\n2\n2\n');
  t.notRegex(ended.stderr, /secret/);
  t.deepEqual(await ok(t, ['read', 'latin']), Buffer.from('a\xffb\n', 'latin1'));
});

test.serial('append accepts 1 MiB, and refuses one byte more with a clear error', async (t) => {
  await ok(t, ['log', 'create', 'large']);
  const data = Buffer.alloc(1_048_576, 'x');
  await ok(t, ['append', 'large'], { input: data });
  const read = await ok(t, ['read', 'large']);
  t.is(read.length, data.length + 1);
  t.is(
    createHash('sha256').update(read.subarray(0, -1)).digest('hex'),
    createHash('sha256').update(data).digest('hex'),
  );
  const refused = await server().run(['append', 'large'], { input: Buffer.alloc(1_048_577) });
  t.is(refused.code, 2);
  t.regex(refused.stderr, /more than 1 MiB/);
});

test.serial('append of an empty stdin is a usage error', async (t) => {
  t.is((await server().run(['append', 'offsets'], { input: '' })).code, 2);
});

test.serial('append accepts a record that begins with a dash after --', async (t) => {
  await ok(t, ['log', 'create', 'dash']);
  await ok(t, ['append', 'dash', '--', '--json']);
  t.is((await ok(t, ['read', 'dash'])).toString(), '--json\n');
});

test.serial('read puts a newline after a record unless it ends in one', async (t) => {
  await ok(t, ['log', 'create', 'lines']);
  await ok(t, ['append', 'lines', 'without']);
  await ok(t, ['append', 'lines'], { input: 'with\n' });
  await ok(t, ['append', 'lines', 'last']);
  t.is((await ok(t, ['read', 'lines'])).toString(), 'without\nwith\nlast\n');
});

test.serial('read takes --from and --limit, and tail without --follow ends', async (t) => {
  await ok(t, ['log', 'create', 'range']);
  for (const text of ['a', 'b', 'c', 'd']) await ok(t, ['append', 'range', text]);
  t.is((await ok(t, ['read', 'range', '--from', '1', '--limit', '2'])).toString(), 'b\nc\n');
  t.is((await ok(t, ['read', 'range', '--limit', '0'])).toString(), '');
  t.is((await ok(t, ['tail', 'range', '--from', '2'])).toString(), 'c\nd\n');
  t.is((await ok(t, ['read', 'range', '--from', '4'])).toString(), '');
});

test.serial('read skips the trimmed part of a log, and --from in that part gets code 8', async (t) => {
  await ok(t, ['log', 'create', 'trimmed']);
  for (const text of ['a', 'b', 'c']) await ok(t, ['append', 'trimmed', text]);
  await ok(t, ['log', 'trim', 'trimmed', '--before', '2']);
  t.is((await ok(t, ['read', 'trimmed'])).toString(), 'c\n');
  t.is((await ok(t, ['tail', 'trimmed'])).toString(), 'c\n');
  const refused = await server().run(['read', 'trimmed', '--from', '0']);
  t.is(refused.code, 4);
  t.regex(refused.stderr, /code 8.*\[trimmed-away\]/s);
  const beyond = await server().run(['log', 'trim', 'trimmed', '--before', '9']);
  t.is(beyond.code, 4);
  t.regex(beyond.stderr, /below 9: its next record will have offset 3; .*\[bad-range\]/s);
});

test.serial('read --stale needs no leader', async (t) => {
  const cluster = await Cluster.start(t, 2);
  const client = await cluster.connect();
  await client.logs.create('old');
  await client.append('old', 'gone');
  await client.append('old', 'kept');
  await client.logs.trim('old', 1);
  const [first, second] = cluster.members as [Member, Member];
  const environment = { BRAMBLE_SERVERS: first.address, BRAMBLE_INSECURE: '1' };
  const read = (...flags: string[]) => bramble(t, ['read', 'old', ...flags], { environment });
  await eventually(async () => (await read('--stale')).stdout.length > 0, 'the follower has the record');
  await cluster.kill(second);
  t.is((await read('--from', '1', '--timeout', '500ms')).code, 5);
  t.is((await read('--stale')).stdout.toString(), 'kept\n');
});

test.serial('tail --follow prints new records', async (t) => {
  await ok(t, ['log', 'create', 'followed']);
  await ok(t, ['append', 'followed', 'before']);
  const tail = server().start(['tail', 'followed', '--follow', '--json']);
  await tail.line(/"before"/);
  await ok(t, ['append', 'followed', 'after']);
  t.like(JSON.parse(await tail.line(/"after"/)), { log: 'followed', offset: 1, data: 'after' });
});

test.serial('read and tail take --last; --last 0 --follow prints only new records', async (t) => {
  await ok(t, ['log', 'create', 'recent']);
  await ok(t, ['append', 'recent', '--lines'], { input: 'a\nb\nc\nd\n' });
  t.is((await ok(t, ['tail', 'recent', '--last', '2'])).toString(), 'c\nd\n');
  t.is((await ok(t, ['read', 'recent', '--last', '3', '--limit', '1'])).toString(), 'b\n');
  t.is((await server().run(['tail', 'recent', '--last', '2', '--from', '1'])).code, 2);
  const tail = server().start(['tail', 'recent', '--last', '0', '--follow']);
  // The first appends may happen before tail has begun to follow.
  await eventually(async () => {
    await ok(t, ['append', 'recent', 'e']);
    return tail.stdout !== '';
  }, 'tail prints new records');
  t.regex(tail.stdout, /^(e\n)+$/);
});

test.serial('append --lines: appends each line as it arrives', async (t) => {
  await ok(t, ['log', 'create', 'stream']);
  const append = server().start(['append', 'stream', '--lines'], { keepStdin: true });
  append.child.stdin?.write('one\n\ntw');
  await append.line(/^1$/);
  const texts = async () =>
    (jsonLines(await ok(t, ['read', 'stream', '--json'])) as { data: string }[]).map(({ data }) => data);
  t.deepEqual(await texts(), ['one\n', '\n']);
  append.child.stdin?.end('o\nthree');
  t.is((await append.ended).code, 0);
  t.deepEqual(await texts(), ['one\n', '\n', 'two\n', 'three']);
  const again = { input: 'x\ny\n' };
  for (const _ of [1, 2]) await ok(t, ['append', 'stream', '--lines', '--idempotency-key', 'once'], again);
  t.is((await texts()).length, 6, 'given twice with one key, appended once');
  const long = await server().run(['append', 'stream', '--lines'], { input: `z\n${'x'.repeat(1_048_577)}` });
  t.is(long.code, 2);
  t.regex(long.stderr, /Line 2 of stdin has more than 1048576 bytes/);
  t.is((await server().run(['append', 'stream', 'text', '--lines'])).code, 2);
});

test.serial('a closed stdout ends a command quietly', async (t) => {
  await ok(t, ['log', 'create', 'piped']);
  for (let index = 0; index < 3; index++) await ok(t, ['append', 'piped'], { input: 'x\n'.repeat(100_000) });
  const script = `"$0" "$1" tail piped --follow | head -n 1; exit "\${PIPESTATUS[0]}"`;
  const ended = await server().script('bash', script);
  t.is(ended.stdout.toString(), 'x\n');
  t.is(ended.stderr, '');
  t.is(ended.code, 0);
});

test.serial('a command fails if it cannot write its output, and succeeds if it has none', async (t) => {
  const onFullDisk = (words: string) => server().script('bash', `"$0" "$1" ${words} > /dev/full`);
  const list = await onFullDisk('log list');
  t.regex(list.stderr, /cannot write to stdout: ENOSPC/);
  t.is(list.code, 3);
  const job = await onFullDisk('lock full -- true');
  t.is(job.stderr, '');
  t.is(job.code, 0);
});

test.serial(
  'append --lock acquires and releases; --lock and --token use a lock that is held already',
  async (t) => {
    await ok(t, ['append', 'file_5', 'alone', '--lock', 'files']);
    const holder = server().start(['lock', 'files']);
    const token = await holder.line(/^\d+$/);
    await ok(t, ['append', 'file_5', 'held', '--lock', 'files', '--token', token]);
    await ok(t, ['append', 'file_5', 'by environment'], {
      environment: { BRAMBLE_LOCK: 'files', BRAMBLE_TOKEN: token },
    });
    holder.kill('SIGINT');
    t.is((await holder.ended).code, 0);
    const late = await server().run(['append', 'file_5', 'late', '--lock', 'files', '--token', token]);
    t.is(late.code, 4);
    t.regex(late.stderr, /\[token-not-current\]/);
    t.is((await ok(t, ['read', 'file_5'])).toString(), 'alone\nheld\nby environment\n');
  },
);

test.serial('append --lock of another lock than the enclosing one acquires that lock', async (t) => {
  await ok(t, ['log', 'create', 'other', '--guard', 'other']);
  const offset = await ok(t, [
    'lock',
    'files',
    '--',
    process.execPath,
    ENTRY,
    'append',
    'other',
    'stored',
    '--lock',
    'other',
  ]);
  t.is(offset.toString(), '0\n');
  // The same token is used, and refused, if the environment names this lock.
  const refused = await server().run(['append', 'other', 'refused', '--lock', 'other'], {
    environment: { BRAMBLE_LOCK: 'other', BRAMBLE_TOKEN: '999999' },
  });
  t.is(refused.code, 4);
  t.regex(refused.stderr, /\[token-not-current\]/);
  t.is((await ok(t, ['read', 'other'])).toString(), 'stored\n');
  // The first append has released the lock that it acquired.
  await ok(t, ['lock', 'other', '--try', '--', 'true']);
});

test.serial('log list shows guards and counts; delete removes a log', async (t) => {
  await ok(t, ['log', 'create', 'listed', '--guard', 'keeper']);
  const find = async () =>
    (jsonLines(await ok(t, ['log', 'list', '--json'])) as { log: string }[]).find(
      ({ log }) => log === 'listed',
    );
  t.deepEqual(await find(), { log: 'listed', guard: 'keeper', start: 0, count: 0, bytes: 0 } as never);
  await ok(t, ['log', 'delete', 'listed']);
  t.is(await find(), undefined);
  t.is((await server().run(['log', 'delete', 'listed'])).code, 4);
});

test.serial('kv: put, get, cas, delete and list, as text and as JSON', async (t) => {
  await ok(t, ['kv', 'put', 'kv/a', 'one']);
  t.is((await ok(t, ['kv', 'get', 'kv/a'])).toString(), 'one\n');
  await ok(t, ['kv', 'put', 'kv/b'], { input: 'from stdin' });
  await ok(t, ['kv', 'cas', 'kv/a', 'one', 'two']);
  await ok(t, ['kv', 'cas', '--absent', 'kv/c', 'new']);
  t.is((await server().run(['kv', 'cas', '--absent', 'kv/c', 'new'])).code, 1);
  t.is((await ok(t, ['kv', 'list', 'kv/'])).toString(), 'kv/a\ttwo\nkv/b\tfrom stdin\nkv/c\tnew\n');
  const [entry] = jsonLines(await ok(t, ['kv', 'get', 'kv/a', '--json'])) as { revision: number }[];
  t.deepEqual(entry, { key: 'kv/a', value: 'two', revision: entry?.revision } as never);
  const [deleted] = jsonLines(await ok(t, ['kv', 'delete', 'kv/a', '--json'])) as { value: null }[];
  t.is(deleted?.value, null);
  t.is((await server().run(['kv', 'get', 'kv/a'])).code, 1);
  const none = await server().run(['kv', 'list', 'absent/']);
  t.deepEqual([none.code, `${none.stdout}`, none.stderr], [0, '', 'No key begins with "absent/".\n']);
});

test.serial('kv: a write inside bramble lock … -- CMD uses the lock’s token', async (t) => {
  const script = `for words in "put fenced mine" "cas fenced mine ours"; do "$0" "$1" kv $words || exit; done`;
  await ok(t, ['lock', 'painter', '--', 'sh', '-c', script, process.execPath, ENTRY]);
  const holder = server().start(['lock', 'painter']);
  const environment = { BRAMBLE_LOCK: 'painter', BRAMBLE_TOKEN: await holder.line(/^\d+$/) };
  await ok(t, ['kv', 'put', 'fenced', 'held'], { environment });
  holder.kill('SIGINT');
  t.is((await holder.ended).code, 0);
  for (const words of [
    ['put', 'fenced', 'late'],
    ['delete', 'fenced'],
    ['cas', 'fenced', 'held', 'late'],
  ]) {
    const late = await server().run(['kv', ...words], { environment });
    t.is(late.code, 4, words.join(' '));
    t.regex(late.stderr, /\[token-not-current\]/);
  }
  await ok(t, ['kv', 'cas', 'fenced', 'held', 'anew', '--lock', 'painter']);
});

test.serial('kv: a write inside a shared lock’s CMD succeeds without the token', async (t) => {
  const script = 'exec "$0" "$1" kv put shared yes';
  await ok(t, ['lock', 'reader', '--shared', '--', 'sh', '-c', script, process.execPath, ENTRY]);
  const asked = `${script} --lock reader`;
  const refused = await server().run([
    ...['lock', 'reader', '--shared', '--', 'sh', '-c', asked],
    ...[process.execPath, ENTRY],
  ]);
  t.is(refused.code, 4, 'an explicitly fenced write is not retried without the token');
  t.regex(refused.stderr, /\[token-is-shared\]/);
});

test.serial('kv put of stdin that is too long or not UTF-8 is a usage error', async (t) => {
  t.is((await server().run(['kv', 'put', 'k'], { input: 'x'.repeat(65_537) })).code, 2);
  t.is((await server().run(['kv', 'put', 'k'], { input: Buffer.from([0xff, 0xfe]) })).code, 2);
  t.is((await server().run(['kv', 'put', 'k'], { input: 'x'.repeat(65_536) })).code, 0);
});

test.serial('kv watch prints changes and deletions', async (t) => {
  await ok(t, ['kv', 'put', 'watch/a', '1']);
  const watch = server().start(['kv', 'watch', 'watch/', '--initial', '--json']);
  await watch.line(/"1"/);
  await ok(t, ['kv', 'put', 'watch/a', '2']);
  await ok(t, ['kv', 'delete', 'watch/a']);
  const line = JSON.parse(await watch.line(/"value":null/)) as { key: string };
  t.is(line.key, 'watch/a');
  t.regex(watch.stdout, /"value":"2"/);
  const { cursor } = JSON.parse(await watch.line(/"value":"2"/)) as { cursor: string };
  const script = `echo "$BRAMBLE_KEY=\${BRAMBLE_VALUE-gone} $BRAMBLE_CURSOR"`;
  const resumed = server().start(['kv', 'watch', 'watch/', '--since', cursor, '--', 'sh', '-c', script]);
  t.regex(await resumed.line(/watch/), /^watch\/a=gone \d+@[0-9a-f]{32}$/);
  const foreign = cursor.replace(/@.*/, `@${'0'.repeat(32)}`);
  t.is((await server().run(['kv', 'watch', 'watch/', '--since', foreign])).code, 4);
  t.is((await server().run(['kv', 'watch', 'watch/', '--since', 'yesterday'])).code, 2);
});

test.serial(
  'kv watch -- CMD retries a failed CMD with --initial or --latest, and otherwise only reports it',
  async (t) => {
    const { revision } = jsonLines(await ok(t, ['kv', 'put', 'retry', '1', '--json']))[0] as {
      revision: number;
    };
    const since = ['--since', `${revision - 1}`];
    const failOnce = (flags: readonly string[]) => {
      const script = 'if mkdir "$0/failed" 2>/dev/null; then exit 3; fi; echo "applied $BRAMBLE_VALUE"';
      return server().start(['kv', 'watch', 'retry', ...flags, '--', 'sh', '-c', script, temporaryFolder(t)]);
    };
    const plain = failOnce(since);
    await plain.errorLine(/^sh exited with 3 while handling the change of "retry"$/);
    await Promise.all(
      [['--initial'], [...since, '--latest']].map((flags) => failOnce(flags).line(/^applied 1$/)),
    );
    await ok(t, ['kv', 'put', 'retry', '2']);
    t.is(await plain.line(/^applied/), 'applied 2');
  },
);

test.serial('kv watch -- CMD runs CMD for each change, --since begins after a revision', async (t) => {
  const [first] = jsonLines(await ok(t, ['kv', 'put', 'run/a', '1', '--json'])) as { revision: number }[];
  const script = `echo "$BRAMBLE_KEY=\${BRAMBLE_VALUE-gone} $BRAMBLE_REVISION <$(cat /dev/stdin)>"; exit 3`;
  const watch = server().start(['kv', 'watch', 'run/', '--initial', '--', 'sh', '-c', script]);
  await watch.line(/^run\/a=1 \d+ <1>$/);
  await watch.errorLine(/^sh exited with 3 while handling the change of "run\/a"; retrying in 1s$/);
  await ok(t, ['kv', 'put', 'run/a', 'two words']);
  await watch.line(/^run\/a=two words \d+ <two words>$/);
  await ok(t, ['kv', 'delete', 'run/a']);
  await watch.line(/^run\/a=gone \d+ <>$/);
  watch.kill('SIGINT');
  t.is((await watch.ended).signal, 'SIGINT');
  const since = server().start(['kv', 'watch', 'run/', '--since', `${first?.revision}`, '--json']);
  await since.line(/"value":null/);
  t.is(since.stdout.split('\n').length, 3, 'two changes');
  await ok(t, ['kv', 'put', 'run/b', '1']);
  t.is((await server().run(['kv', 'watch', 'run/', '--initial', '--', 'no-such-program'])).code, 127);
});

test.serial('status --json is one object with leader, term and members', async (t) => {
  const [status, ...more] = jsonLines(await ok(t, ['status', '--json'])) as {
    leader: string;
    term: number;
    members: { id: string; address: string; role: string; voter: boolean; reachable: boolean }[];
  }[];
  t.deepEqual(more, []);
  t.is(status?.leader, 'n1');
  t.true((status?.term ?? 0) >= 1);
  const [member] = status?.members ?? [];
  t.is(member?.id, 'n1');
  t.is(member?.address, server().address);
  t.is(member?.role, 'leader');
  t.true(member?.voter);
  t.true(member?.reachable);
});

test.serial('ping --json reports the node and round-trip time', async (t) => {
  const [pong] = jsonLines(await ok(t, ['ping', '--json'])) as { node: string; roundTripMs: number }[];
  t.is(pong?.node, 'n1');
  t.true((pong?.roundTripMs ?? 0) > 0);
});

test.serial('an observer’s key can read the cluster’s state, but not the stored data', async (t) => {
  const clusterKey = server().environment.BRAMBLE_KEY_FILE as string;
  const observer = `${clusterKey}.observer`;
  await ok(t, ['key', 'derive', clusterKey, '--role', 'observer', observer]);
  const environment = { BRAMBLE_KEY_FILE: observer };
  for (const args of [['ping'], ['status'], ['lock', 'list'], ['log', 'list']])
    await ok(t, args, { environment });
  for (const args of [
    ['read', 'file_99'],
    ['kv', 'get', 'k'],
    ['append', 'offsets', 'x'],
    ['lock', 'x', '--try'],
  ]) {
    const refused = await server().run(args, { environment });
    t.is(refused.code, 4, args.join(' '));
    t.regex(refused.stderr, /\[not-allowed-for-this-key\]/);
  }
});

test.serial('a client with another cluster’s key gets no response', async (t) => {
  const other = `${server().environment.BRAMBLE_KEY_FILE as string}.other`;
  await ok(t, ['key', 'new', other]);
  const ended = await server().run(['ping', '--timeout', '1s'], { environment: { BRAMBLE_KEY_FILE: other } });
  t.is(ended.code, 5);
});

test.serial(
  'members add, remove, transfer-leader: report the state even if nothing had to change',
  async (t) => {
    t.regex(
      (await server().run(['members', 'add', `n1=${server().address}`])).stderr,
      /^n1 is already a member\.$/m,
    );
    t.regex((await server().run(['members', 'remove', 'n7'])).stderr, /^n7 is not a member\.$/m);
    const removed = await ok(t, ['members', 'remove', 'n7', '--json']);
    t.deepEqual(jsonLines(removed), [{ member: 'n7', removed: false }]);
    t.regex((await server().run(['transfer-leader', 'n1'])).stderr, /^n1 is now the leader\.$/m);
  },
);

test.serial(
  'kv: --ttl and ttlMs make keys expire, and the TTL of locks in the environment does not',
  async (t) => {
    await ok(t, ['kv', 'put', 'ttl/kept', 'x'], { environment: { BRAMBLE_TTL: '1ms' } });
    await ok(t, ['kv', 'put', 'ttl/week', 'x', '--ttl', '7d']);
    await Promise.all([
      ok(t, ['kv', 'put', 'ttl/put', 'x', '--ttl', '1ms']),
      ok(t, ['kv', 'cas', '--absent', 'ttl/cas', 'x', '--ttl', '1ms']),
      ok(t, ['kv', 'add', 'ttl/add', '--ttl', '1ms']),
      ok(t, ['write'], { input: '{"put":"ttl/write","value":"x","ttlMs":1}' }),
    ]);
    const isRest = async () => `${await ok(t, ['kv', 'list', 'ttl/'])}` === 'ttl/kept\tx\nttl/week\tx\n';
    await eventually(isRest, 'the keys have expired');
    t.is((await server().run(['kv', 'put', 'ttl/bare', 'x', '--ttl', '5'])).code, 2);
  },
);
