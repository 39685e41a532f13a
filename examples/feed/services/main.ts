/** Runs one process of a service: `node services/main.ts accounts`, or `posts`. */

import { once } from 'node:events';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterAccounts } from '../storage/accounts.ts';
import { ClusterPosts } from '../storage/posts.ts';
import { AccountService } from './accounts.ts';
import type { Accounts } from './api.ts';
import { PostService } from './posts.ts';
import { connectToCluster, fail, stopSignal } from './process.ts';
import { discover } from './registry.ts';
import { createStub, serve } from './rpc.ts';

const { FEED_HOST: host = '127.0.0.1' } = process.env;
const [name = 'none'] = process.argv.slice(2);
const client = await connectToCluster();

async function start(): ReturnType<typeof serve> {
  if (name === 'accounts') return serve('Accounts', new AccountService(new ClusterAccounts(client)), host);
  if (name !== 'posts') throw new Error(`Cannot start service "${name}": expected accounts or posts`);
  const accounts = createStub<Accounts>('Accounts', discover(client, 'accounts'));
  return serve('Posts', new PostService(await ClusterPosts.open(client, fail), accounts), host);
}

const { server, address } = await start();
// Callers detect dead processes themselves, so the TTL can be long enough for a busy process.
const registration = await client.services.register(`feed-${name}`, address, { ttlMs: 10_000 });
process.stdout.write(`${name} listens on ${address}\n`);
if (!stopSignal.aborted) await once(stopSignal, 'abort');
// Stop receiving new requests, then finish those in flight.
await registration.deregister();
await Promise.race([new Promise((resolve) => server.tryShutdown(resolve)), sleep(500)]);
await client.close();
process.exit();
