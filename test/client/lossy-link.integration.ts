// Many clients use a link that drops, duplicates and reorders datagrams, driven by a seed. The test then compares their
// results with the files.

import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { connect } from '#core/index.ts';
import { Ledger } from '../support/ledger.ts';
import { connectTo, startServer } from '../support/processes.ts';
import { Relay } from '../support/relay.ts';
import { scale } from '../support/scale.ts';

async function lossyLink(
  t: ExecutionContext,
  options: { readonly clients: number; readonly appends: number; readonly seed: number },
): Promise<void> {
  const { clients, appends, seed } = options;
  const server = await startServer(t);
  const relay = await Relay.open(t, server.address, seed);
  const direct = await connectTo(t, server);
  await direct.logs.create('open');
  relay.weather = { loss: 0.2, duplicate: 0.1, delayed: 0.2, delayMs: 30 };
  const ledger = new Ledger();
  const worked = Array.from({ length: clients }, async (_, number) => {
    const client = await connect({ servers: [relay.address], insecure: true, timeoutMs: 60_000 });
    try {
      for (let count = 0; count < appends; count++) {
        // Every tenth append takes the lock that all clients share. The other appends need no lock.
        if (count % 10 === number % 10) {
          await ledger.holding(client, { name: 'files', ttlMs: 8_000 }, async (lock) => {
            await ledger.append(client, 'file_0', { lock });
          });
        } else await ledger.append(client, 'open', { padding: count % 7 === 0 ? 3_000 : 20 });
      }
    } finally {
      await client.close();
    }
  });
  for (const result of await Promise.allSettled(worked)) {
    t.is(result.status, 'fulfilled', result.status === 'rejected' ? String(result.reason) : '');
  }
  const found = await ledger.verify(direct, join(server.dataDir, 'files'));
  t.log(
    `${clients} clients × ${appends} appends: datagrams passed ${relay.passed.up} up, ${relay.passed.down} down, ` +
      `lost ${relay.dropped.up} and ${relay.dropped.down}; acknowledged ${found.acknowledged}, unknown ${found.unknown}, ` +
      `lost ${found.lost.length}, duplicates ${found.duplicates.length}, double holders ${found.doubleHolders.length}`,
  );
  t.is(found.acknowledged, clients * appends);
  t.deepEqual(found.lost, []);
  t.deepEqual(found.duplicates, []);
  t.deepEqual(found.doubleHolders, []);
  t.deepEqual(found.others, []);
}

// The link loses a fifth of the datagrams each way, and duplicates and reorders others.
test('clients over a lossy link: every acknowledged record is stored exactly once, in one order', (t) =>
  lossyLink(t, { clients: 20, appends: scale(200), seed: 20 }));
