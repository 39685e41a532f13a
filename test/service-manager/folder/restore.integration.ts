// What a takeover does to a node's files.

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type Entry, encodeRecord, extendDigest, logName } from '#service-manager/folder/format.ts';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { writeFirstMark } from '#service-manager/folder/markers.ts';
import { Accounts } from '#service-manager/folder/owners.ts';
import { headKey } from '#service-manager/records/folders.ts';
import { readCopies, readFiles, Service, walk, writeFiles } from '../../cli/folder/support.ts';
import { connectTo, sharedServer } from '../../support/processes.ts';

const server = sharedServer(test);
const newService = async (t: ExecutionContext) => new Service(t, await connectTo(t, server()));
const isRoot = process.getuid?.() === 0;

const describeAll = (folder: string) =>
  walk(folder, (path, stats) => {
    const content = stats.isFile()
      ? fs.readFileSync(path)
      : stats.isDirectory()
        ? ''
        : fs.readlinkSync(path, 'buffer');
    const { mode, uid, gid, mtimeNs } = stats;
    return `${mode.toString(8)} ${uid}:${gid} ${mtimeNs / 1_000n} ${content.toString('hex')}`;
  });

test.serial('modes, times, owners, empty folders, links and odd names survive', async (t) => {
  const service = await newService(t);
  const names = ['-rf', ' a b ', 'new\nline', '"\\', '...', '__proto__x', 'x'.repeat(255), '日本'];
  const first = await service.first({
    ...Object.fromEntries(names.map((name) => [name, name])),
    'locked/in': 'x',
    empty: '',
  });
  const at = (path: string): string => join(first.path, path);
  // macOS refuses names that are not UTF-8.
  if (process.platform === 'linux')
    fs.writeFileSync(Buffer.concat([Buffer.from(at('/')), Buffer.of(0xff, 0xfe)]), 'bytes');
  fs.mkdirSync(at('hollow/deep'), { recursive: true });
  fs.symlinkSync('/nowhere/../else', at('dangling'));
  fs.symlinkSync('locked', at('link'));
  fs.utimesSync(at('-rf'), new Date('1969-07-20'), new Date('1969-07-20'));
  if (isRoot) for (const path of ['empty', 'link', 'hollow']) fs.lchownSync(at(path), 41_883, 41_884);
  for (const [path, mode] of [
    ['empty', 0o751],
    ['...', 0o400],
    ['locked', 0o555],
    ['hollow', 0o1770],
  ] as const)
    fs.chmodSync(at(path), mode);
  await first.stop();
  const expected = describeAll(first.path);
  const second = await service.hold(service.node());
  t.deepEqual(describeAll(second.path), expected);
  for (const round of ['set aside', 'delete the copy']) {
    const holder = round === 'set aside' ? second : await service.hold(second.path);
    writeFiles(second.path, { empty: round });
    await holder.stop();
    await (await service.hold(first.path)).stop();
    t.deepEqual(describeAll(first.path), describeAll(second.path));
  }
  t.deepEqual(Object.keys(readCopies(first.path)), ['previous-1', 'previous-2']);
  execFileSync('chmod', ['-R', 'u+w', first.path, second.path]);
});

// Only root may give a file away.
(isRoot ? test.serial : test.skip)(
  'an owner is restored by name, because its number differs between nodes',
  async (t) => {
    const service = await newService(t);
    const withUser = (path: string, id: number) => {
      const accounts = new Accounts(`mosquitto:x:${id}:${id}::/:/bin/false\n`);
      return { folder: new LocalFolder(path, [], { users: accounts, groups: accounts }) };
    };
    const [one, two] = [service.node({ a: '1' }), service.node()];
    fs.chownSync(join(one, 'a'), 105, 105);
    await writeFirstMark(new LocalFolder(one, []), { name: service.name, mayBeEmpty: false });
    await (await service.hold(one, withUser(one, 105))).stop();
    await service.hold(two, withUser(two, 111));
    t.like(fs.statSync(join(two, 'a')), { uid: 111, gid: 111 });
  },
);

test.serial('original files are kept for good, and only the last few other copies', async (t) => {
  const service = await newService(t);
  const one = await service.first({ a: 'first' });
  await one.stop();
  const two = service.node({ a: 'mine', 'sub/b': 'also mine' });
  const { ino } = fs.statSync(two);
  for (const [round, end] of (
    ['crash', 'crash', 'crash', 'crash', 'stop', 'stop', 'stop'] as const
  ).entries()) {
    const holder = await service.hold(two);
    writeFiles(two, { a: `two ${round}` });
    await holder[end]();
    const other = await service.hold(one.path);
    writeFiles(one.path, { a: `one ${round}` });
    await other.stop();
  }
  t.deepEqual(readCopies(two), {
    'original-1': { a: 'mine', 'sub/b': 'also mine' },
    'unsaved-1': { a: 'two 0' },
    'unsaved-2': { a: 'two 1' },
    'unsaved-3': { a: 'two 2' },
    'unsaved-4': { a: 'two 3' },
    'previous-1': { a: 'two 4' },
    'previous-2': { a: 'two 5' },
  });
  t.is(fs.statSync(two).ino, ino);
});

test.serial(
  'a node keeps its newer files if nobody has saved since, but not older or missing ones',
  async (t) => {
    const service = await newService(t);
    const one = await service.first({ a: '1' });
    const clone = service.node();
    fs.cpSync(one.path, clone, { recursive: true });
    writeFiles(one.path, { a: '2' });
    await one.save();
    writeFiles(one.path, { a: '3' });
    await one.crash();
    await (await service.hold(clone)).stop();
    t.deepEqual(readFiles(clone), { a: '2' });
    const again = await service.hold(one.path);
    t.regex(again.messages.join(), /^Keeping the files .* last save, of \S+ ago\.$/);
    await again.crash();
    fs.rmSync(join(one.path, 'a'));
    await service.hold(one.path);
    t.deepEqual(readFiles(one.path), { a: '3' });
  },
);

test.serial('excluded files stay in place, and are not saved', async (t) => {
  const service = await newService(t);
  const patterns = ['*.log', 'cache'];
  await (await service.first({ a: '1', 'q.log': 'one', 'cache/x': 'one', 'sub/b': '2' }, patterns)).stop();
  const mine = {
    'q.log': 'two',
    'cache/y': 'two',
    'sub/r.log': 'two',
    'only/s.log': 'two',
    'lost+found/1': 'two',
  };
  const two = await service.hold(service.node({ ...mine, 'sub/c': 'old' }), { patterns });
  t.deepEqual(readFiles(two.path), { ...mine, a: '1', 'sub/b': '2' });
  t.deepEqual(readCopies(two.path), { 'original-1': { 'sub/c': 'old' } });
  await two.stop();
  t.deepEqual(await service.saved(), { a: '1', 'sub/b': '2' });
  const three = await service.hold(service.node({ a: 'three' }), { patterns: ['a'] });
  t.is(readFiles(three.path).a, 'three');
  t.regex(three.messages.join(), /The save has "a", which this node excludes/);
});

test.serial(
  'a file that appears after an interruption does not replace the one that was set aside',
  async (t) => {
    const service = await newService(t);
    await (await service.first({ a: 'saved' })).stop();
    const marker = JSON.stringify({ name: service.name, phase: 'clearing', aside: 'original-1' });
    const path = service.node({
      a: 'later',
      b: 'b',
      '.bramble/original-1/a': 'earlier',
      '.bramble/state': marker,
    });
    await service.hold(path);
    t.deepEqual(readCopies(path), { 'original-1': { a: 'earlier', 'a.1': 'later', b: 'b' } });
  },
);

test.serial('a damaged save touches no file, and the last holder replaces it', async (t) => {
  const service = await newService(t);
  const one = await service.first({ a: '1' });
  await one.stop();
  await service.client.logs.delete(logName(service.name, 0));
  const two = service.node({ a: 'mine' });
  await t.throwsAsync(service.hold(two), { message: /was deleted or trimmed/ });
  t.deepEqual([readFiles(two), fs.readdirSync(join(two, '.bramble'))], [{ a: 'mine' }, []]);
  await service.hold(one.path);
  t.deepEqual(await service.saved(), { a: '1' });
});

test.serial(
  'a folder that follows another service, or whose state folder is a link, is not touched',
  async (t) => {
    const [service, other] = [await newService(t), await newService(t)];
    await (await service.first({ a: '1' })).stop();
    const { path } = await other.first({ b: '2' });
    await t.throwsAsync(service.hold(path), { message: new RegExp(`follows "${other.name}"`) });
    const [linked, outside] = [service.node({ b: '2' }), service.node()];
    fs.symlinkSync(outside, join(linked, '.bramble'));
    await t.throwsAsync(service.hold(linked), { message: /is not a folder/ });
    t.deepEqual([readFiles(path), readFiles(linked), fs.readdirSync(outside)], [{ b: '2' }, { b: '2' }, []]);
  },
);

/** Moves the service back and forth, after which only the copies that are kept for good remain. */
async function moveOften(service: Service, ...nodes: [path: string, patterns?: string[]][]): Promise<void> {
  for (const [round, [path, patterns = []]] of [...nodes, ...nodes].entries()) {
    const holder = await service.hold(path, { patterns });
    writeFiles(path, { round: String(round) });
    await holder.stop();
  }
}

test.serial('a file that only one node excludes is restored there, and kept by the others', async (t) => {
  const service = await newService(t);
  const one = await service.first({ 'a.db': 'data', 'cache/x': 'x' });
  await one.stop();
  const two = service.node();
  await moveOften(service, [two, ['*.db', 'cache']], [one.path]);
  t.like(readFiles(two), { 'a.db': 'data', 'cache/x': 'x' });
  t.is(readCopies(one.path)['original-1']?.['a.db'], 'data');
});

for (const end of ['stop', 'crash'] as const) {
  test.serial(`a standby that was nearly cleared after a ${end} costs the others no file`, async (t) => {
    const service = await newService(t);
    const one = await service.first({ a: 'data', '.hidden': '' });
    await one[end]();
    const two = await service.hold(service.node());
    await two.stop();
    fs.rmSync(join(one.path, 'a'));
    await moveOften(service, [one.path], [two.path]);
    t.is(readCopies(two.path)['original-1']?.a, 'data');
  });
}

test.serial('files that the owner puts back after a failed restore are kept for good', async (t) => {
  const service = await newService(t);
  await (await service.first({ a: 'saved', 'sub/b': 'saved' })).stop();
  const marker = JSON.stringify({ name: service.name, phase: 'filling' });
  const path = service.node({ a: 'mine', 'sub/b': 'saved', '.bramble/state': marker });
  await service.hold(path);
  t.deepEqual(readCopies(path), { 'original-1': { a: 'mine' } });
});

test.serial('a folder with excluded files gives way to a saved file of its name', async (t) => {
  const service = await newService(t);
  await (await service.first({ 'var/logs': 'a file' })).stop();
  const { path } = await service.hold(service.node({ 'var/logs/x.log': 'mine' }), { patterns: ['*.log'] });
  t.deepEqual(readFiles(path), { 'var/logs': 'a file' });
  t.deepEqual(Object.assign({}, ...Object.values(readCopies(path))), { 'var/logs/x.log': 'mine' });
});

test.serial('a restore does not touch the folder of another service inside its own', async (t) => {
  const service = await newService(t);
  await (await service.first({ 'app/a': 'stale' })).stop();
  const path = service.node({ 'app/a': 'live', 'app/.bramble/state': '' });
  await t.throwsAsync(service.hold(path), { message: /"app" follows a service of its own/ });
  t.deepEqual(readFiles(path), { 'app/a': 'live' });
});

const ATTRIBUTES = {
  mode: 0o755,
  mtimeUs: 0,
  uid: process.getuid!(),
  gid: process.getgid!(),
  user: null,
  group: null,
};
const put = (path: string, entry: Partial<Entry> | object = {}) => ({
  type: 'put',
  path,
  entry: { type: 'file', size: 0, ...ATTRIBUTES, ...entry },
});

/** Stores a save with a correct digest, as any client with the key can. */
async function forge({ client, name }: Service, operations: object[], changes: object = {}): Promise<void> {
  const json = [put('', { type: 'folder' }), ...operations].map((each) => JSON.stringify(each));
  const record = encodeRecord({ kind: 'commit', token: 1, batch: 1, index: 0 }, json, [Buffer.from('data')]);
  const log = logName(name, 0);
  await client.logs.create(log);
  await client.append(log, record);
  const head = { format: 1, token: 1, number: 1, firstToken: 1, side: 0, from: 0, savedAt: 0 };
  await client.kv.put(
    headKey(name),
    JSON.stringify({ ...head, digest: extendDigest('', record), ...changes }),
  );
}

const FORGERIES: Record<string, (outside: string) => [operations: object[], head?: object]> = {
  'a parent path': () => [[put('../escaped')]],
  'an absolute path': (outside) => [[put(`${outside}/escaped`)]],
  'dots in wide characters': () => [[put('\u012e\u012e', { type: 'folder' }), put('\u012e\u012e/escaped')]],
  'a zero byte': () => [[put('a\0b')]],
  'a file below a link': (target) => [[put('l', { type: 'link', target }), put('l/escaped')]],
  'a folder that becomes a link': (target) => [
    [put('l', { type: 'folder' }), put('l/escaped'), put('l', { type: 'link', target })],
  ],
  'a write through a link': (outside) => [
    [
      put('l', { type: 'link', target: `${outside}/escaped` }),
      { type: 'write', path: 'l', at: 0, length: 4 },
    ],
  ],
  'a root that is a link': (target) => [[put('', { type: 'link', target })]],
  'no root': () => [[{ type: 'remove', path: '' }]],
  'a device': () => [[put('null', { type: 'device' })]],
  'a device’s mode': () => [[put('null', { mode: 0o20666 })]],
  'a write beyond the end': () => [[put('a'), { type: 'write', path: 'a', at: 4_096, length: 4 }]],
  'huge files': () => [['a', 'b', 'c'].map((path) => put(path, { size: 100 * 2 ** 20 }))],
  'a wrong digest': () => [[put('a')], { digest: 'other' }],
  'a later format': () => [[put('a')], { format: 2 }],
};

for (const [title, forgery] of Object.entries(FORGERIES)) {
  test.serial(`a save with ${title} is refused, and changes nothing`, async (t) => {
    const service = await newService(t);
    const outside = service.node({ 'folder/a': 'mine' });
    await forge(service, ...forgery(outside));
    await t.throwsAsync(service.hold(join(outside, 'folder')), { name: 'DamageError' });
    t.deepEqual(readFiles(outside), { 'folder/a': 'mine' });
  });
}

test.serial(
  'a save can set no setuid bit, and cannot reach the copies or follow an excluded link',
  async (t) => {
    const service = await newService(t);
    const folders = ['.bramble', '.bramble/original-1', 'cache'].map((path) => put(path, { type: 'folder' }));
    await forge(service, [
      put('tool', { mode: 0o6755 }),
      ...folders,
      put('.bramble/original-1/a'),
      put('cache/escaped'),
    ]);
    const [path, outside] = [service.node({ a: 'mine' }), service.node()];
    fs.symlinkSync(outside, join(path, 'cache'));
    await service.hold(path, { patterns: ['cache'] });
    t.is(fs.statSync(join(path, 'tool')).mode & 0o7777, 0o755);
    t.deepEqual([readCopies(path), readFiles(outside)], [{ 'original-1': { a: 'mine' } }, {}]);
  },
);
