// A helper process that fills a bramble cluster with sessions, locks or log data, and holds them. Each input line names
// a resource and the total to reach. The process replies with `done` or an error message:
//
//   sessions 10000     open sessions
//   locks 100000       held locks
//   bytes 1000000000   size of the log `bench`

import { createInterface } from 'node:readline';
import { TTL_MAX_MS } from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import { Channel } from '#core/client/request/channel.ts';
import { LeaderTracker } from '#core/client/request/leader-tracker.ts';
import { Sessions } from '#core/client/session/sessions.ts';
import { nodeClock } from '#core/node/clock.ts';
import { nodeEntropy } from '#core/node/crypto.ts';
import { connectWithCounters, openEndpoint } from './client.ts';
import type { Target } from './works.ts';

const { servers, keyFile } = JSON.parse(process.argv.at(-1) ?? '') as Target;

/** Calls `task` for each index below `count`, with at most `concurrency` calls in flight. */
async function runConcurrently(
  count: number,
  concurrency: number,
  task: (index: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await task(next++);
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}

/** All sessions share one process and one socket, which no real program would do. */
const sessions: Sessions[] = [];
let channel: Channel | null = null;
async function holdSessions(target: number): Promise<void> {
  const endpoint = channel?.endpoint ?? (await openEndpoint(servers, keyFile));
  const tracker = new LeaderTracker(servers);
  channel ??= new Channel({ endpoint, clock: nodeClock, entropy: nodeEntropy, tracker });
  const sharedChannel = channel;
  await runConcurrently(target - sessions.length, 64, async () => {
    const session = new Sessions(sharedChannel, { timeoutMs: 30_000, profile: 'default' });
    sessions.push(session);
    await session.open({ action: 'Cannot open a session' });
  });
}

/** A held lock reserves a slot in its session's window for the release, so a client can hold about 1,900 locks. */
const LOCKS_PER_CLIENT = 1_500;
const holders: Client[] = [];
let locksHeld = 0;
async function holdLocks(target: number): Promise<void> {
  const first = locksHeld;
  while (holders.length * LOCKS_PER_CLIENT < target)
    holders.push((await connectWithCounters(servers, keyFile)).client);
  await runConcurrently(target - first, 128, async (index) => {
    const serial = first + index;
    // The lease is so long that it needs no renewal while the bench runs.
    await holders[Math.floor(serial / LOCKS_PER_CLIENT)]?.lock(`held-${serial}`, { ttlMs: TTL_MAX_MS });
    locksHeld += 1;
  });
}

const RECORD_BYTES = 262_144;
let writer: Client | null = null;
let logBytes = 0;
async function fillLog(target: number): Promise<void> {
  writer ??= (await connectWithCounters(servers, keyFile)).client;
  const client = writer;
  if (logBytes === 0) {
    // Recreate the log, so that records from the warm-up do not count towards its size.
    if ((await client.logs.list()).some((log) => log.name === 'bench')) await client.logs.delete('bench');
    await client.logs.create('bench');
  }
  const missingBytes = target - logBytes;
  await runConcurrently(Math.ceil(missingBytes / RECORD_BYTES), 8, async (index) => {
    const size = Math.min(RECORD_BYTES, missingBytes - index * RECORD_BYTES);
    const data = new Uint8Array(size).fill(120);
    // Retry a failed append. If the first attempt was applied, the log is slightly longer, which is harmless.
    while (!(await client.append('bench', data).catch(() => null)));
    logBytes += size;
  });
}

const handlers: Record<string, (target: number) => Promise<void>> = {
  sessions: holdSessions,
  locks: holdLocks,
  bytes: fillLog,
};
for await (const line of createInterface({ input: process.stdin })) {
  const [resource = '', target] = line.split(' ');
  const output = await handlers[resource]?.(Number(target)).then(
    () => 'done',
    (error: Error) => error.message,
  );
  process.stdout.write(`${output}\n`);
}
process.exit(0);
