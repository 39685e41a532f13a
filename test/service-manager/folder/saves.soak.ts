// What a save stores, and what it survives.

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { UnknownOutcomeError } from '#core/base/errors.ts';
import { NAME_PATTERN } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { compileExclusions } from '#service-manager/folder/exclusions.ts';
import { CHUNK_BYTES, FOLDER_BYTES_MAX, logName } from '#service-manager/folder/format.ts';
import { type Item, LocalFolder } from '#service-manager/folder/local-folder.ts';
import { readHead } from '#service-manager/folder/replay.ts';
import { headKey } from '#service-manager/records/folders.ts';
import { intercepted, NO_PAUSE, readFiles, Service, writeFiles } from '../../cli/folder/support.ts';
import { connectTo, eventually, sharedServer } from '../../support/processes.ts';

const server = sharedServer(test);
const newService = async (t: ExecutionContext, name?: string) =>
  new Service(t, await connectTo(t, server()), name);
const headOf = async ({ client, name }: Service) => (await readHead(client, name)).head!;

function overwrite(path: string, at: number, data: Uint8Array): void {
  const file = fs.openSync(path, 'r+');
  fs.writeSync(file, data, 0, data.length, at);
  fs.closeSync(file);
}

test.serial(
  'an unchanged folder causes no pause and no write, also after a restore and a restart',
  async (t) => {
    const service = await newService(t);
    await (await service.first({ a: '1', 'sub/b': '2' })).stop();
    const before = await headOf(service);
    const second = service.node();
    for (const _start of ['restore', 'restart']) {
      const holder = await service.hold(second);
      for (let round = 0; round < 2; round++) await holder.save(() => Promise.reject(new Error('paused')));
      await holder.stop();
    }
    t.deepEqual(await headOf(service), before);
  },
);

test.serial('only changed files are read, and only changed blocks are stored', async (t) => {
  const service = await newService(t);
  await (await service.first({ big: randomBytes(2_000_000), other: randomBytes(100_000) })).stop();
  const read = new Set<string>();
  const path = service.node();
  const folder = new (class extends LocalFolder {
    override read(file: string, item: Item) {
      read.add(file);
      return super.read(file, item);
    }
  })(path, []);
  const holder = await service.hold(path, { folder });
  const before = await service.logBytes();
  overwrite(join(path, 'big'), 1_000_000, randomBytes(4_096));
  await holder.save();
  t.deepEqual([...read], ['big']);
  t.true((await service.logBytes()) - before < 3 * 4_096);
  t.deepEqual(await service.saved(), readFiles(path));
});

test.serial('a save holds only the changed chunks, also the first one after a restore', async (t) => {
  const service = await newService(t);
  await (await service.first({ big: Buffer.alloc(20 * CHUNK_BYTES, 'abc') })).stop();
  const [path, buffers] = [service.node(), new Set<ArrayBufferLike>()];
  const folder = new (class extends LocalFolder {
    override async *read(...args: Parameters<LocalFolder['read']>) {
      for await (const chunk of super.read(...args)) {
        buffers.add(chunk.buffer);
        yield chunk;
      }
    }
  })(path, []);
  const holder = await service.hold(path, { folder });
  for (const chunk of [3, 11]) {
    overwrite(join(path, 'big'), chunk * CHUNK_BYTES, randomBytes(8));
    const expected = readFiles(path).big;
    await holder.save((read) => {
      buffers.clear();
      // What the service writes after its pause is not part of this save.
      return NO_PAUSE(read).finally(() => overwrite(join(path, 'big'), 0, randomBytes(8)));
    });
    t.true(buffers.size <= 4, `${buffers.size} buffers`);
    t.true((await service.saved()).big === expected);
  }
});

test.serial('chunks that move, return, grow or are cut are saved as they are', async (t) => {
  const [service, prng] = [await newService(t), new Prng(2)];
  let holder = await service.first({ big: '' });
  for (let round = 1; round <= 30; round++) {
    const chunks = [0, 1, 2].map(() => Buffer.alloc(CHUNK_BYTES, prng.pick([0, 0, 1])));
    const big = Buffer.concat(chunks, prng.pick([1, 2, 3]) * CHUNK_BYTES + prng.pick([-1, 0, 0, 1]));
    writeFiles(holder.path, { big });
    await (round % 10 === 0 ? holder.stop() : holder.save());
    t.true((await service.saved()).big === big.toString('latin1'), `round ${round}`);
    if (round % 10 === 0) holder = await service.hold(service.node());
  }
});

test.serial('after a restore, a chunk that returns to its earlier content is saved', async (t) => {
  const big = Buffer.alloc(3 * CHUNK_BYTES, 'abc');
  const changes = [
    (path: string) => overwrite(path, CHUNK_BYTES + 5_000, Buffer.from('other')),
    (path: string) => fs.truncateSync(path, CHUNK_BYTES + 4_096),
  ];
  for (const change of changes) {
    const service = await newService(t);
    const first = await service.first({ big });
    change(join(first.path, 'big'));
    await first.stop();
    const second = await service.hold(service.node());
    writeFiles(second.path, { big });
    await second.stop();
    t.true((await service.saved()).big === big.toString('latin1'));
  }
});

test.serial('a write that leaves the stamp as it was is saved in the next round', async (t) => {
  const service = await newService(t);
  await (await service.first({ a: 'one' })).stop();
  const path = service.node();
  let frozen: Awaited<ReturnType<LocalFolder['list']>> | null = null;
  const folder = new (class extends LocalFolder {
    override list = async () => frozen ?? super.list();
  })(path, []);
  const holder = await service.hold(path, { folder });
  writeFiles(path, { a: 'second' });
  await holder.save();
  frozen = await folder.list();
  writeFiles(path, { a: 'hidden' });
  await holder.save();
  t.deepEqual(await service.saved(), { a: 'hidden' });
});

test.serial('random changes, crashes and moves always leave the last save', async (t) => {
  const service = await newService(t);
  const prng = new Prng(1);
  let holder = await service.first({ a: 'a' });
  const nodes = [holder.path, service.node(), service.node()];
  const pick = <T>(items: readonly T[]): T => items[Math.floor(prng.fraction() * items.length)]!;
  const sizes = [0, 1, 4_095, 4_096, 4_097, 12_288, 270_000];
  const clear = (path: string) => fs.rmSync(path, { recursive: true, force: true });
  const changes: ((path: string) => unknown)[] = [
    (path) => fs.writeFileSync(path, prng.bytes(pick(sizes))),
    (path) => fs.appendFileSync(path, prng.bytes(pick(sizes))),
    (path) => fs.truncateSync(path, pick(sizes)),
    (path) => overwrite(path, pick(sizes), prng.bytes(100)),
    (path) => fs.renameSync(path, join(holder.path, pick(['a', 'b']))),
    (path) => [clear(path), fs.mkdirSync(path)],
    (path) => [clear(path), fs.writeFileSync(path, 'new')],
    clear,
  ];
  for (let round = 0; round < 40; round++) {
    for (let step = 0; step < 6; step++) {
      try {
        pick(changes)(join(holder.path, pick(['a', 'b', 'c', 'a/x', 'b/y'])));
      } catch {
        // The change does not fit what is there.
      }
    }
    const expected = readFiles(holder.path);
    await holder.save();
    if (round % 3 !== 0) continue;
    await pick([holder.stop, holder.crash])();
    holder = await service.hold(pick(nodes));
    t.deepEqual(readFiles(holder.path), expected);
  }
});

test.serial(
  'a long chain is replaced while saves continue, and without a history it is trimmed',
  async (t) => {
    const service = await newService(t);
    service.saverOptions = { historyBytes: 0 };
    const holder = await service.first({ still: randomBytes(600_000), gone: 'x', hot: '' });
    const { side } = await headOf(service);
    for (let round = 0; round < 3; round++) {
      writeFiles(holder.path, { hot: randomBytes(1_500_000) });
      await holder.save();
    }
    fs.rmSync(join(holder.path, 'gone'));
    await eventually(async () => {
      writeFiles(holder.path, { hot: randomBytes(10_000) });
      await holder.save();
      t.deepEqual(await service.saved(), readFiles(holder.path));
      return (await headOf(service)).side !== side;
    }, 'a new chain has committed');
    t.true((await service.logBytes()) < 2_500_000);
  },
);

test.serial('a former holder cannot save, and a half-written save is not restored', async (t) => {
  const service = await newService(t);
  await (await service.first({ a: 'old' })).stop();
  const other = await connectTo(t, server());
  let appends = 0;
  const client = intercepted(other, 'append', async (append) => {
    if (++appends === 3) await service.client.locks.forceRelease(service.name);
    return append();
  });
  const former = await service.hold(service.node(), { client });
  writeFiles(former.path, { a: randomBytes(1_500_000) });
  await t.throwsAsync(former.save());
  const next = await service.hold(service.node());
  t.deepEqual(readFiles(next.path), { a: 'old' });
  writeFiles(next.path, { a: 'new' });
  await next.save();
  await t.throwsAsync(former.saver.saveStopped());
  t.deepEqual(await service.saved(), { a: 'new' });
});

for (const method of ['append', 'write'] as const) {
  test.serial(`a lost response to ${method} does not damage the save`, async (t) => {
    const service = await newService(t);
    await (await service.first({ a: 'old' })).stop();
    let calls = 0;
    const client = intercepted(service.client, method, async (call) => {
      const result = await call();
      if (++calls === 1) throw new UnknownOutcomeError('no response');
      return result;
    });
    const holder = await service.hold(service.node(), { client });
    for (const name of ['a', 'b']) {
      writeFiles(holder.path, { [name]: randomBytes(600_000) });
      await holder.save();
      t.deepEqual(await service.saved(), readFiles(holder.path));
    }
  });
}

test.serial('what was read during a broken pause is not saved', async (t) => {
  const service = await newService(t);
  const holder = await service.first({ a: 'old' });
  writeFiles(holder.path, { a: 'torn' });
  await t.throwsAsync(holder.save((read) => NO_PAUSE(read).then(() => Promise.reject(new Error('resumed')))));
  t.deepEqual(await service.saved(), { a: 'old' });
});

const LOSSES: Record<string, (service: Service) => Promise<unknown>> = {
  'a deleted head': ({ client, name }) => client.kv.delete(headKey(name)),
  'a deleted log': ({ client, name }) => client.logs.delete(logName(name, 0)),
  'a trimmed log': ({ client, name }) => client.logs.trim(logName(name, 0), 1),
};

for (const [loss, cause] of Object.entries(LOSSES)) {
  test.serial(`the holder of an unchanged folder saves it again after ${loss}`, async (t) => {
    const service = await newService(t);
    const holder = await service.first({ a: '1' });
    await cause(service);
    holder.clock.ms += 60_000;
    await holder.save();
    t.deepEqual(await service.saved(), { a: '1' });
  });
}

test.serial('a missing or replaced folder is not saved, and saves resume when it returns', async (t) => {
  const service = await newService(t);
  const holder = await service.first({ a: '1' });
  const away = join(service.node(), 'away');
  fs.renameSync(holder.path, away);
  await t.throwsAsync(holder.save(), { message: /missing/ });
  fs.mkdirSync(holder.path);
  await t.throwsAsync(holder.save(), { message: /missing/ });
  writeFiles(holder.path, { fresh: 'a service begins again' });
  await t.throwsAsync(holder.saver.saveStopped(), { message: /missing/ });
  t.deepEqual(await service.saved(), { a: '1' });
  fs.rmSync(holder.path, { recursive: true });
  fs.renameSync(away, holder.path);
  writeFiles(holder.path, { a: '2' });
  await holder.save();
  t.deepEqual(await service.saved(), { a: '2' });
});

test.serial('a folder above the limit keeps its last save', async (t) => {
  const service = await newService(t);
  const holder = await service.first({ a: '1' });
  fs.truncateSync(join(holder.path, 'a'), FOLDER_BYTES_MAX + 1);
  await t.throwsAsync(holder.save(), { message: /more than 128 MiB/ });
  t.deepEqual(await service.saved(), { a: '1' });
});

test.serial('a user’s log with the same name is neither written nor trimmed', async (t) => {
  const service = await newService(t);
  const log = logName(service.name, 0);
  await service.client.logs.create(log);
  await service.client.append(log, 'mine');
  await t.throwsAsync(service.first({ a: '1' }), { message: /has other records/ });
  t.is((await service.client.read(log)).records.length, 1);
});

test.serial('every lock has logs of its own', (t) => {
  const locks = ['a/b', 'a:b', 'a_b', 'x'.repeat(63), 'x'.repeat(64)];
  const logs = locks.flatMap((lock) => [logName(lock, 0), logName(lock, 1)]);
  t.true(logs.every((log) => NAME_PATTERN.test(log)));
  t.is(new Set(logs).size, logs.length);
});

test.serial('patterns match like those of .gitignore', (t) => {
  for (const [pattern, matched, other] of [
    ['cache', ['cache', 'a/cache'], ['caches', 'mycache']],
    ['cache/', ['cache', 'a/cache'], ['cache2']],
    ['/cache', ['cache'], ['a/cache']],
    ['./data/*.log', ['data/a.log', 'data/.log'], ['a/data/a.log', 'data/a/b.log', 'data/alog']],
    ['query.db*', ['query.db', 'a/query.db-wal'], ['queryxdb']],
    ['a/**/tmp', ['a/tmp', 'a/b/c/tmp'], ['b/tmp']],
    ['log.[0-9]', ['log.1'], ['log.a']],
    ['?(1)+', ['é(1)+', '\n(1)+'], ['ab(1)+']],
  ] as const) {
    const isExcluded = (path: string) => compileExclusions([pattern])(Buffer.from(path).toString('latin1'));
    t.deepEqual([...matched, ...other].filter(isExcluded), [...matched], pattern);
  }
});
