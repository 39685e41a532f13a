// Creates state in a bramble cluster and keeps it. Reads one command, prints `done`, and runs until it is killed:
//
//   sessions COUNT                  opens sessions
//   locks COUNT TTL_MS PER_CLIENT   acquires locks, and exits with an error if it loses one

import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { RENEW_FRACTION } from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import { Channel } from '#core/client/request/channel.ts';
import { LeaderTracker } from '#core/client/request/leader-tracker.ts';
import { Sessions } from '#core/client/session/sessions.ts';
import { nodeClock } from '#core/node/clock.ts';
import { nodeEntropy } from '#core/node/crypto.ts';
import { connectWithCounters, openEndpoint } from './client.ts';
import type { Target } from './workloads.ts';

const { servers, keyFile } = JSON.parse(process.argv.at(-1) ?? '') as Target;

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

async function acquireLocks(count: number, ttlMs: number, perClient: number): Promise<void> {
  const clients: Client[] = [];
  while (clients.length * perClient < count)
    clients.push((await connectWithCounters(servers, keyFile)).client);
  await forEachIndex(count, 128, async (index) => {
    const client = clients[Math.floor(index / perClient)] as Client;
    // Separate clients do not acquire their locks in step.
    if (perClient === 1) await sleep((index * ttlMs * RENEW_FRACTION) / count);
    const { signal } = await client.lock(`held-${perClient}-${index}`, { ttlMs });
    signal.addEventListener('abort', exitOnLoss);
  });
}

function exitOnLoss(): never {
  process.stderr.write('a held lock was lost\n');
  process.exit(1);
}

const COMMANDS = { sessions: openSessions, locks: acquireLocks };
for await (const line of createInterface({ input: process.stdin })) {
  const [name, count, ttlMs, perClient] = line.split(' ');
  await COMMANDS[name as keyof typeof COMMANDS](Number(count), Number(ttlMs), Number(perClient));
  process.stdout.write('done\n');
}
process.exit(0);
