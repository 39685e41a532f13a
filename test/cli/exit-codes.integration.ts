import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import {
  bramble,
  type RunOptions,
  sharedServer,
  type Teardown,
  temporaryFolder,
} from '../support/processes.ts';
import { Relay } from '../support/relay.ts';

const server = sharedServer(test);

/**
 * No directory can be made there. Under Linux's /proc Node's own recursive mkdir would try for ever.
 */
const NOWHERE = process.platform === 'linux' ? '/proc/none/data' : '/dev/null/data';

const cases: readonly {
  readonly what: string;
  readonly args: readonly string[];
  readonly exit: number;
  readonly stderr?: RegExp;
  readonly options?: RunOptions;
}[] = [
  { what: 'ping', args: ['ping'], exit: 0 },
  {
    what: 'kv get of a key that is absent',
    args: ['kv', 'get', 'absent'],
    exit: 1,
    stderr: /Key "absent" not found/,
  },
  { what: 'kv delete of a key that is absent', args: ['kv', 'delete', 'absent'], exit: 1 },
  { what: 'kv cas that does not match', args: ['kv', 'cas', 'absent', 'a', 'b'], exit: 1 },
  { what: 'an unknown flag', args: ['ping', '--severs', 'x'], exit: 2, stderr: /did you mean --servers\?/ },
  { what: 'a bare number as duration', args: ['ping', '--timeout', '10'], exit: 2 },
  { what: 'an invalid lock name', args: ['lock', '../x', '--try'], exit: 2, stderr: /a name is/ },
  { what: 'a ttl above an hour', args: ['lock', 'x', '--ttl', '2h'], exit: 2, stderr: /1ms to 1h, not 2h/ },
  { what: 'an invalid log name', args: ['append', '.hidden', 'x'], exit: 2, stderr: /a name is/ },
  { what: 'an invalid key', args: ['kv', 'get', 'a[b]'], exit: 2, stderr: /1 to 128 characters/ },
  { what: 'a token without its lock', args: ['append', 'file_0', 'x', '--token', '3'], exit: 2 },
  { what: 'an empty record', args: ['append', 'file_0', ''], exit: 2, stderr: /no bytes/ },
  { what: 'release without --force', args: ['lock', 'release', 'x'], exit: 2, stderr: /--force/ },
  { what: 'trim without --before', args: ['log', 'trim', 'file_0'], exit: 2, stderr: /--before/ },
  { what: 'cas without NEW', args: ['kv', 'cas', 'a', 'b'], exit: 2 },
  { what: 'an invalid server address', args: ['ping', '--servers', 'a:b:c'], exit: 2 },
  {
    what: 'a log that does not exist',
    args: ['read', 'nowhere'],
    exit: 4,
    stderr: /code 1.*\[no-such-log\]/s,
  },
  { what: 'an append to file_100', args: ['append', 'file_100', 'x'], exit: 4, stderr: /code 1/ },
  {
    what: 'an append to a guarded log without a token',
    args: ['append', 'file_0', 'x'],
    exit: 4,
    stderr: /code 2.*\[token-required\]/s,
  },
  {
    what: 'an append under a token that no client holds',
    args: ['append', 'file_0', 'x', '--lock', 'files', '--token', '999999'],
    exit: 4,
    stderr: /code 2.*\[token-not-current\]/s,
  },
  {
    what: 'creating a log that already exists',
    args: ['log', 'create', 'file_0'],
    exit: 4,
    stderr: /\[log-exists\]/,
  },
  {
    what: 'an unresponsive server',
    args: ['append', 'file_0', 'x', '--servers', '127.0.0.1:9', '--timeout', '300ms'],
    exit: 5,
  },
  {
    what: 'ping when no server responds',
    args: ['ping', '--servers', '127.0.0.1:9', '--timeout', '300ms'],
    exit: 5,
  },
  {
    what: 'BRAMBLE_TIMEOUT without unit',
    args: ['ping'],
    options: { environment: { BRAMBLE_TIMEOUT: '10' } },
    exit: 78,
    stderr: /BRAMBLE_TIMEOUT must be/,
  },
  {
    what: 'neither key nor --insecure',
    args: ['ping'],
    options: { environment: { BRAMBLE_INSECURE: '0' } },
    exit: 78,
    stderr: /No encryption key: .*bramble key derive/,
  },
  {
    what: 'a key file that does not exist',
    args: ['ping', '--key-file', 'none.key'],
    exit: 78,
    stderr: /none\.key/,
  },
  ...(
    [
      ['server', '--listen', '127.0.0.1:0', '--data', NOWHERE],
      ['agent', '--node', 'n1', '--listen', '127.0.0.1:0', '--server', '127.0.0.1:9', '--data', NOWHERE],
      ['lab', '--dir', NOWHERE],
    ] as const
  ).map((args) => ({
    what: `${args[0]} in a directory that cannot be created`,
    args,
    exit: 1,
    stderr: new RegExp(`^Cannot use .*directory ${NOWHERE}: `, 'm'),
  })),
  {
    what: 'lab without a temporary directory',
    args: ['lab'],
    exit: 78,
    stderr:
      /^Cannot make a temporary folder in \/nowhere: ENOENT\. Set TMPDIR to a folder that you can write to$/m,
    options: { environment: { TMPDIR: '/nowhere' } },
  },
];
for (const { what, args, exit, stderr, options } of cases) {
  test.serial(`${what}: exit ${exit}`, async (t) => {
    const ended = await server().run(args, options);
    t.is(ended.code, exit, ended.stderr);
    if (stderr !== undefined) t.regex(ended.stderr, stderr);
    if (exit !== 0) t.is(ended.stdout.toString(), '', 'a failure prints nothing on stdout');
  });
}

test.serial('an invalid key file: exit 78, and the error does not quote its content', async (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'bad.key'), 'secret stuff\n');
  const ended = await server().run(['ping', '--key-file', 'bad.key'], { folder });
  t.is(ended.code, 78);
  t.false(ended.stderr.includes('secret'));
});

test.serial('an append whose response is lost: exit 3', async (t) => {
  const { address } = await responseDroppingRelay(t, server().address, 'needle');
  const ended = await server().run(['append', 'unknown-outcome', 'needle', '--timeout', '5s'], {
    environment: { BRAMBLE_SERVERS: address },
  });
  t.is(ended.code, 3, ended.stderr);
  t.regex(ended.stderr, /may or may not have happened/);
});

test.serial('a lock whose response is lost: with --wait the client retries, and CMD runs', async (t) => {
  const { address, resume } = await responseDroppingRelay(t, server().address, 'lost-answer');
  const args = ['lock', 'lost-answer', '--wait', '10m', '--timeout', '3s', '--', 'echo', 'ran'];
  const wrapper = server().start(args, { environment: { BRAMBLE_SERVERS: address } });
  await wrapper.errorLine(/may or may not .*retrying$/i);
  resume();
  const ended = await wrapper.ended;
  t.is(ended.code, 0, ended.stderr);
  t.is(ended.stdout.toString(), 'ran\n');
});

test.serial('lock --try, --wait and --conflict-exit-code while another client holds the lock', async (t) => {
  const holder = await server().hold('conflict');
  t.is((await server().run(['lock', 'conflict', '--try'])).code, 1);
  t.is((await server().run(['lock', 'conflict', '--wait', '100ms', '--', 'true'])).code, 1);
  const own = await server().run(['lock', 'conflict', '--try', '--conflict-exit-code', '9', '--', 'true']);
  t.is(own.code, 9);
  t.regex(own.stderr, /it is held/);
  holder.kill('SIGINT');
  t.is((await holder.ended).code, 0);
  t.is((await server().run(['lock', 'conflict', '--try', '--', 'true'])).code, 0);
});

test.serial(
  'key new and key derive: refuse to overwrite a file, and refuse a wrong role or source key',
  async (t) => {
    const folder = temporaryFolder(t);
    mkdirSync(join(folder, 'keys'));
    t.is((await bramble(t, ['key', 'new', 'keys/c'], { folder })).code, 0);
    t.is((await bramble(t, ['key', 'new', 'keys/c'], { folder })).code, 2);
    t.is((await bramble(t, ['key', 'derive', 'keys/c', '--role', 'client', 'keys/k'], { folder })).code, 0);
    t.is((await bramble(t, ['key', 'derive', 'keys/c', '--role', 'king', 'keys/x'], { folder })).code, 2);
    t.is((await bramble(t, ['key', 'derive', 'keys/c', 'keys/x'], { folder })).code, 2);
    t.is(
      (await bramble(t, ['key', 'derive', 'keys/k', '--role', 'observer', 'keys/x'], { folder })).code,
      78,
    );
  },
);

/** Relays datagrams both ways. Once a request contains `text`, it drops all responses until `resume` is called. */
async function responseDroppingRelay(t: Teardown, target: string, text: string) {
  const relay = await Relay.open(t, target);
  let isDropping = false;
  relay.tap(({ direction, datagram }) => {
    isDropping ||= direction === 'up' && datagram.includes(text);
    return isDropping && direction === 'down' ? 'drop' : 'pass';
  });
  return { address: relay.address, resume: () => relay.tap(null) };
}
