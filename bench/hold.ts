// Fills a bramble cluster on command and keeps it filled. Each line of input names the total to reach. The program
// answers with `done` or with what went wrong:
//
//   sessions 10000     open sessions
//   locks 100000       held locks
//   bytes 1000000000   length of the log `bench`

import { createInterface } from 'node:readline';
import { TTL_MAX_MS } from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import { Channel } from '#core/client/request/channel.ts';
import { LeaderTracker } from '#core/client/request/leader-tracker.ts';
import { Sessions } from '#core/client/session/sessions.ts';
import { nodeClock } from '#core/node/clock.ts';
import { nodeEntropy } from '#core/node/crypto.ts';
import { connectCounted, openEndpoint } from './client.ts';
import type { Target } from './works.ts';

const { servers, keyFile } = JSON.parse(process.argv.at(-1) ?? '') as Target;

/** Calls `make` for each number below `count`, some at a time. */
async function each(count: number, atOnce: number, make: (index: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await make(next++);
  };
  await Promise.all(Array.from({ length: atOnce }, worker));
}

/** All sessions share one process and one socket, which no real program would do. */
const sessions: Sessions[] = [];
let channel: Channel | null = null;
async function holdSessions(wanted: number): Promise<void> {
  const endpoint = channel?.endpoint ?? (await openEndpoint(servers, keyFile));
  const tracker = new LeaderTracker(servers);
  channel ??= new Channel({ endpoint, clock: nodeClock, entropy: nodeEntropy, tracker });
  const shared = channel;
  await each(wanted - sessions.length, 64, async () => {
    const one = new Sessions(shared, { timeoutMs: 30_000, profile: 'default' });
    sessions.push(one);
    await one.open({ action: 'Cannot open a session' });
  });
}

/** A held lock keeps a place for its release in its session's window, so that one client holds at most some 1,900. */
const LOCKS_PER_CLIENT = 1_500;
const holders: Client[] = [];
let locksHeld = 0;
async function holdLocks(wanted: number): Promise<void> {
  const first = locksHeld;
  while (holders.length * LOCKS_PER_CLIENT < wanted)
    holders.push((await connectCounted(servers, keyFile)).client);
  await each(wanted - first, 128, async (index) => {
    const serial = first + index;
    // The lease is so long that it needs no renewal while the bench runs.
    await holders[Math.floor(serial / LOCKS_PER_CLIENT)]?.lock(`held-${serial}`, { ttlMs: TTL_MAX_MS });
    locksHeld += 1;
  });
}

const RECORD_BYTES = 262_144;
let writer: Client | null = null;
let length = 0;
async function fill(wanted: number): Promise<void> {
  writer ??= (await connectCounted(servers, keyFile)).client;
  const client = writer;
  if (length === 0) {
    // The records that a warm-up has appended must not count.
    if ((await client.logs.list()).some((log) => log.name === 'bench')) await client.logs.delete('bench');
    await client.logs.create('bench');
  }
  const missing = wanted - length;
  await each(Math.ceil(missing / RECORD_BYTES), 8, async (index) => {
    const size = Math.min(RECORD_BYTES, missing - index * RECORD_BYTES);
    const data = new Uint8Array(size).fill(120);
    // Repeat an append that got no answer. If it was appended after all, the log is a little longer, which is fine.
    while (!(await client.append('bench', data).catch(() => null)));
    length += size;
  });
}

const makers: Record<string, (wanted: number) => Promise<void>> = {
  sessions: holdSessions,
  locks: holdLocks,
  bytes: fill,
};
for await (const line of createInterface({ input: process.stdin })) {
  const [what = '', wanted] = line.split(' ');
  const said = await makers[what]?.(Number(wanted)).then(
    () => 'done',
    (error: Error) => error.message,
  );
  process.stdout.write(`${said}\n`);
}
process.exit(0);
