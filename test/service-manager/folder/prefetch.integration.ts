// A takeover that was prepared must give the same folder as a full restore, whatever happens in between.

import { hash } from 'node:crypto';
import * as fs from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { Prng } from '#core/base/prng.ts';
import { CHUNK_BYTES, logName } from '#service-manager/folder/format.ts';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { Prefetch } from '#service-manager/folder/prefetch.ts';
import { readHead } from '#service-manager/folder/replay.ts';
import { STAGING } from '#service-manager/folder/staging.ts';
import { readCopies, readFiles, Service, walk, writeFiles } from '../../cli/folder/support.ts';
import { connectTo, eventually, sharedServer } from '../../support/processes.ts';
import { scale } from '../../support/scale.ts';

const server = sharedServer(test);
const SIZES = [0, 1, 4_095, 4_096, 4_097, 12_288, CHUNK_BYTES, CHUNK_BYTES + 1, 600_000];
const PATHS = ['a', 'b', 'c', 'ä', 'a/x', 'b/y', 'b/y/z', 'c-wal', 'own.log'];
const EVENTS = [
  'nothing',
  'second download',
  'new holder',
  'duplicate',
  'new chain',
  'power cut',
  'edit',
] as const;

/** Everything that a restore sets. */
const describe = (folder: string) =>
  walk(folder, (path, stats) => {
    const content = stats.isFile()
      ? hash('sha256', fs.readFileSync(path))
      : stats.isSymbolicLink() && fs.readlinkSync(path);
    return [content, stats.mode, stats.uid, stats.gid, stats.mtimeNs].join();
  });
const stampsOf = (folder: string) => walk(folder, (_, { ino, ctimeNs }) => `${ino} ${ctimeNs}`);

function changeAtRandom(prng: Prng, folder: string): void {
  const anyPath = () => join(folder, prng.pick(PATHS));
  const anyBytes = () => Buffer.alloc(prng.pick(SIZES), prng.bytes(251));
  const cleared = (path: string): string => {
    fs.rmSync(path, { recursive: true, force: true });
    return path;
  };
  const changes: ((path: string) => unknown)[] = [
    (path) => fs.writeFileSync(cleared(path), anyBytes()),
    (path) => fs.writeFileSync(path, prng.bytes(100), { flag: 'r+' }),
    (path) => fs.appendFileSync(path, anyBytes()),
    (path) => fs.truncateSync(path, prng.pick(SIZES)),
    (path) => fs.renameSync(path, anyPath()),
    (path) => fs.linkSync(path, anyPath()),
    (path) => fs.mkdirSync(cleared(path), { recursive: true }),
    (path) => fs.symlinkSync(prng.pick(['a', 'missing/target']), cleared(path)),
    (path) => fs.chmodSync(path, prng.pick([0o700, 0o750, 0o755])),
    (path) => fs.lutimesSync(path, 1, prng.between(1, 1e9)),
    (path) => process.geteuid?.() === 0 && fs.lchownSync(path, prng.between(0, 3), prng.between(0, 3)),
    cleared,
  ];
  for (let done = 0; done < 8;) {
    try {
      prng.pick(changes)(anyPath());
      done++;
    } catch {
      // The change does not fit what is there.
    }
  }
}

function standbyOf(service: Service, path: string, patterns: string[] = []) {
  const [folder, prefetch] = [new LocalFolder(path, patterns), new Prefetch(service.client, service.name)];
  const staging = join(path, STAGING);
  return {
    path,
    download: (signal = new AbortController().signal, onProgress = () => {}) =>
      prefetch.download(folder, signal, onProgress),
    hold: (claim?: 'stop' | 'rescue') => service.hold(path, { folder, prefetch, claim }),
    discard: () => prefetch.discard(folder),
    staged: () => (fs.existsSync(staging) ? fs.readdirSync(staging).map((name) => join(staging, name)) : []),
  };
}

async function setUp(t: ExecutionContext) {
  const service = new Service(t, await connectTo(t, server()));
  const holder = await service.first({ still: 'still', large: Buffer.alloc(2 * CHUNK_BYTES, 1) });
  return { service, holder, head: async () => (await readHead(service.client, service.name)).head! };
}

for (let seed = 0; seed < scale(30 * EVENTS.length); seed++) {
  const event = EVENTS[seed % EVENTS.length];
  test.serial(
    `a prepared takeover equals a full restore, with seed ${seed} and the event "${event}"`,
    async (t) => {
      const prng = new Prng(seed);
      let { service, holder, head } = await setUp(t);
      const saveChanges = async (): Promise<void> => {
        for (let left = prng.between(1, 4); left > 0; left--) {
          changeAtRandom(prng, holder.path);
          await holder.save();
        }
      };
      const [path, twin] = [0, 1].map(() => service.node({ a: 'own', 'own.log': 'own' })) as [string, string];
      for (const node of [path, twin]) fs.utimesSync(join(node, 'own.log'), 1, 1);
      const [patterns, stamps] = [prng.pick([[], ['*.log']]), stampsOf(path)];
      let standby = standbyOf(service, path, patterns);
      await saveChanges();
      await standby.download();
      const { side, from } = await head();
      // While it is open, no new file can get its inode.
      const still = fs.openSync(
        standby.staged().find((file) => fs.readFileSync(file, 'latin1') === 'still')!,
        'r+',
      );
      t.teardown(() => fs.closeSync(still));
      if (event === 'duplicate') {
        const log = logName(service.name, side);
        for (const { data } of (await service.client.read(log, { from })).records)
          await service.client.append(log, data, { lock: holder.lock });
      }
      await saveChanges();
      if (event === 'second download') await standby.download();
      if (event === 'new holder') holder = await holder.crash().then(() => service.hold(service.node()));
      if (event === 'edit') fs.writeSync(still, 'STILL');
      if (event === 'new chain') {
        await eventually(async () => {
          writeFiles(holder.path, { hot: Buffer.alloc(2e6, prng.bytes(8)) });
          await holder.save();
          return (await head()).side !== side;
        }, 'a new chain has committed');
        if (seed % 2 === 0) await standby.download();
      }
      if (event === 'power cut') {
        for (const file of standby.staged())
          fs.writeFileSync(file, Buffer.alloc(prng.pick([0, fs.statSync(file).size])));
        standby = standbyOf(service, path, patterns);
        if (seed % 2 === 0) await standby.download();
      }
      changeAtRandom(prng, holder.path);
      await holder.stop();
      t.deepEqual(stampsOf(path), stamps, 'the standby’s own files are untouched');

      await (await service.hold(twin, { patterns })).crash();
      const prepared = await standby.hold();
      t.deepEqual(describe(path), describe(twin));
      if (patterns.length === 0) t.deepEqual(readFiles(path), readFiles(holder.path));
      t.deepEqual([readCopies(path), standby.staged()], [readCopies(twin), []]);
      const isUsable = event !== 'power cut' && event !== 'edit' && (await head()).side === side;
      t.is(
        fs.statSync(join(path, 'still')).ino === fs.fstatSync(still).ino,
        isUsable,
        'the download is used',
      );

      changeAtRandom(prng, path);
      await prepared.stop();
      for (const log of patterns.length > 0 ? ['own.log'] : [])
        fs.rmSync(join(path, log), { recursive: true, force: true });
      t.deepEqual(await service.saved(), readFiles(path), 'the next save continues the chain');
    },
  );
}

test.serial('a download that is cancelled, abandoned or left by a dead process is deleted', async (t) => {
  const { service } = await setUp(t);
  const standby = standbyOf(service, service.node());
  const cancel = new AbortController();
  await t.throwsAsync(standby.download(cancel.signal, () => cancel.abort(new Error('cancelled'))));
  t.deepEqual(standby.staged(), []);
  for (const cleaner of [standby, standbyOf(service, standby.path)]) {
    await standby.download();
    t.is(standby.staged().length, 2);
    await cleaner.discard();
    t.deepEqual(standby.staged(), []);
  }
});

test.serial('a takeover finishes a download in progress', async (t) => {
  const { service, holder } = await setUp(t);
  await holder.stop();
  const standby = standbyOf(service, service.node());
  const [, { messages }] = await Promise.all([standby.download(), standby.hold()]);
  t.deepEqual(readFiles(standby.path), readFiles(holder.path));
  t.regex(messages.join(), /^Restored/);
});

test.serial('files that win are not replaced by a download', async (t) => {
  for (const claim of [undefined, 'stop', 'rescue'] as const) {
    const { service, holder } = await setUp(t);
    await holder.stop();
    const standby = standbyOf(service, holder.path);
    await standby.download();
    writeFiles(standby.path, { still: 'edited' });
    await standby.hold(claim);
    await standby.discard();
    t.deepEqual([(await service.saved()).still, standby.staged()], ['edited', []]);
  }
});

test.serial('a folder that was renamed and recreated after the download is restored whole', async (t) => {
  const { service, holder } = await setUp(t);
  const standby = standbyOf(service, service.node());
  await standby.download();
  await holder.stop();
  fs.renameSync(standby.path, service.node());
  fs.mkdirSync(standby.path);
  t.regex((await standby.hold()).messages.join(), /whole save again: a downloaded file is missing/);
  t.deepEqual(readFiles(standby.path), readFiles(holder.path));
});
