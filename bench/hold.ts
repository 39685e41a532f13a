// Creates state in a bramble cluster and keeps it. Reads one command, prints `done`, and runs until it is killed:
//
//   sessions COUNT         opens sessions
//   locks COUNT TTL_MS     acquires locks, and exits with an error if it loses one
//   bytes COUNT            fills the log `bench`

import { createInterface } from 'node:readline';
import type { Client } from '#core/client/client.ts';
import { Channel } from '#core/client/request/channel.ts';
import { LeaderTracker } from '#core/client/request/leader-tracker.ts';
import { Sessions } from '#core/client/session/sessions.ts';
import { nodeClock } from '#core/node/clock.ts';
import { nodeEntropy } from '#core/node/crypto.ts';
import { connectWithCounters, openEndpoint } from './client.ts';
import type { Target } from './workloads.ts';

const { servers, keyFile } = JSON.parse(process.argv.at(-1) ?? '') as Target;
const LOCKS_PER_CLIENT = 1_500;
const RECORD_BYTES = 262_144;

async function forEachIndex(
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

/** The sessions share one socket, as etcd's share one connection. */
async function openSessions(count: number): Promise<void> {
  const endpoint = await openEndpoint(servers, keyFile);
  const channel = new Channel({
    endpoint,
    clock: nodeClock,
    entropy: nodeEntropy,
    tracker: new LeaderTracker(servers),
  });
  await forEachIndex(count, 64, () =>
    new Sessions(channel, { timeoutMs: 30_000, profile: 'default' }).open({
      action: 'Cannot open a session',
    }),
  );
}

async function acquireLocks(count: number, ttlMs: number): Promise<void> {
  const clients: Client[] = [];
  while (clients.length * LOCKS_PER_CLIENT < count)
    clients.push((await connectWithCounters(servers, keyFile)).client);
  await forEachIndex(count, 128, async (index) => {
    const client = clients[Math.floor(index / LOCKS_PER_CLIENT)] as Client;
    const { signal } = await client.lock(`held-${index}`, { ttlMs });
    signal.addEventListener('abort', exitOnLoss);
  });
}

function exitOnLoss(): never {
  process.stderr.write('a held lock was lost\n');
  process.exit(1);
}

async function fillLog(bytes: number): Promise<void> {
  const { client } = await connectWithCounters(servers, keyFile);
  await client.logs.create('bench');
  await forEachIndex(Math.ceil(bytes / RECORD_BYTES), 8, (index) =>
    client.append('bench', Buffer.alloc(Math.min(RECORD_BYTES, bytes - index * RECORD_BYTES), 'x')),
  );
}

const COMMANDS = { sessions: openSessions, locks: acquireLocks, bytes: fillLog };
for await (const line of createInterface({ input: process.stdin })) {
  const [name, count, ttlMs] = line.split(' ');
  await COMMANDS[name as keyof typeof COMMANDS](Number(count), Number(ttlMs));
  process.stdout.write('done\n');
}
process.exit(0);
