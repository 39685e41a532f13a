// Flips bits in the WAL of a real server and restarts it. The server must reject a corrupt WAL, naming the file and the
// offset, and must truncate a torn last batch. test/storage/damaged-log.soak.ts flips bits in more places.

import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Prng } from '#core/base/prng.ts';
import { connect } from '#core/index.ts';
import {
  bramble,
  connectTo,
  type Ended,
  shared,
  startServer,
  type Teardown,
  temporaryFolder,
} from '../support/processes.ts';
import { scale } from '../support/scale.ts';
import { recordOffsets } from '../support/segment.ts';

const RECORDS = 6;
const SEGMENT_NAME = '0000000000000001.wal';

interface WrittenLog {
  readonly dataDir: string;
  readonly bytes: Buffer;
  /** The offset of each batch or seal, in order. */
  readonly offsets: readonly number[];
}

/** The data directory of a server that wrote some batches and was then killed or stopped. */
async function writeLog(t: Teardown, end: 'SIGKILL' | 'SIGTERM'): Promise<WrittenLog> {
  const server = await startServer(t, { dataDir: join(temporaryFolder(t), 'data') });
  const client = await connectTo(t, server);
  await client.logs.create('open');
  // Write sequentially, so that each write is a separate batch.
  for (let record = 0; record < RECORDS; record++) await client.append('open', `record ${record}\n`);
  process.kill(server.pid, end);
  await server.running.ended;
  return readLog(server.dataDir);
}

function readLog(dataDir: string): WrittenLog {
  const bytes = readFileSync(join(dataDir, 'wal', SEGMENT_NAME));
  const offsets = recordOffsets(bytes);
  const end = offsets.pop();
  return { dataDir, bytes: bytes.subarray(0, end), offsets };
}

/** A copy of the directory in which one bit of the log's byte at `at` is flipped. */
function flipped(t: ExecutionContext, log: WrittenLog, where: { at: number; bit: number }): string {
  const copy = join(temporaryFolder(t), 'data');
  cpSync(log.dataDir, copy, { recursive: true, verbatimSymlinks: true });
  const bytes = Buffer.from(log.bytes);
  bytes[where.at] = (bytes[where.at] as number) ^ (1 << where.bit);
  writeFileSync(join(copy, 'wal', SEGMENT_NAME), bytes);
  return copy;
}

/** Starts a server on a corrupt directory, and returns its output once it has exited. */
function startOn(t: ExecutionContext, dataDir: string): Promise<Ended> {
  const args = ['server', '--insecure', '--listen', '127.0.0.1:0', '--data', dataDir];
  return bramble(t, args);
}

/**
 * Flips bits at random places in [from, the last record). Each time the server must refuse to start, name the segment
 * and the offset, and change nothing.
 */
async function assertRefusesBitFlips(
  t: ExecutionContext,
  log: WrittenLog,
  options: { readonly flips: number; readonly prng: Prng; readonly from?: number },
): Promise<void> {
  const { flips, prng, from = 0 } = options;
  for (let flip = 0; flip < flips; flip++) {
    const at = prng.between(from, log.offsets.at(-1) as number);
    const dataDir = flipped(t, log, { at, bit: prng.between(0, 8) });
    const before = readFileSync(join(dataDir, 'wal', SEGMENT_NAME));
    const { code, stderr, stdout } = await startOn(t, dataDir);
    const record = log.offsets.findLast((offset) => offset <= at) ?? 0;
    const about = `byte ${at}, in the record at ${record}: ${stderr}`;
    t.is(code, 4, about);
    t.is(stdout.toString(), '', about);
    t.true(stderr.includes(`wal/${SEGMENT_NAME} is damaged at offset ${record}`), about);
    t.deepEqual(readdirSync(join(dataDir, 'wal')), [SEGMENT_NAME], about);
    t.true(readFileSync(join(dataDir, 'wal', SEGMENT_NAME)).equals(before), about);
  }
}

/** The server starts on a log whose last record has a flipped bit, and `expected` is what it still holds. */
async function assertTruncatesBitFlip(
  t: ExecutionContext,
  log: WrittenLog,
  options: { readonly at: number; readonly expected: readonly string[] },
): Promise<void> {
  const dataDir = flipped(t, log, { at: options.at, bit: 3 });
  const server = await startServer(t, { dataDir });
  const client = await connect({ servers: [server.address], insecure: true });
  const { records } = await client.read('open');
  t.deepEqual(
    records.map((record) => record.text),
    options.expected,
  );
  await client.close();
  await server.kill();
}

const afterKill = shared(test, (scope) => writeLog(scope, 'SIGKILL'));
const afterStop = shared(test, (scope) => writeLog(scope, 'SIGTERM'));
const ALL_RECORDS: readonly string[] = Array.from({ length: RECORDS }, (_, record) => `record ${record}\n`);

test('server: a flipped bit followed by a valid record is refused with the segment and the offset', async (t) => {
  const log = afterKill();
  await assertRefusesBitFlips(t, log, { flips: scale(40), prng: new Prng(1) });
});

test('server: after kill -9 it drops a last batch with a flipped bit, as it drops a torn batch', async (t) => {
  const log = afterKill();
  await assertTruncatesBitFlip(t, log, { at: log.bytes.length - 1, expected: ALL_RECORDS.slice(0, -1) });
});

test('server: after a clean shutdown a last batch with a flipped bit is refused', async (t) => {
  const log = afterStop();
  // The seal is the last record, and the last batch precedes it.
  await assertRefusesBitFlips(t, log, {
    flips: scale(10),
    prng: new Prng(2),
    from: log.offsets.at(-2) as number,
  });
});

test('server: a flipped bit in the seal loses no record', async (t) => {
  const log = afterStop();
  await assertTruncatesBitFlip(t, log, { at: log.bytes.length - 1, expected: ALL_RECORDS });
});
