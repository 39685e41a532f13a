// Clients that have died acknowledge nothing, so their fragments stay in the window that all clients share.

import test from 'ava';
import { TRICKLE_MS } from '#core/base/timeouts.ts';
import { inCluster, reasonOf } from '../support/simulated.ts';

const LARGE = 'x'.repeat(60_000);

test.serial('large events for dead watchers hold up neither a live reader nor a live watcher', (t) =>
  inCluster(async ({ cluster, a, b, pause }) => {
    await a.kv.put('large', LARGE);
    await b.kv.get('large');
    const dying = Array.from({ length: 150 }, () => cluster.connect());
    for (const { client } of dying) void reasonOf(client.kv.watch('watched')[Symbol.asyncIterator]().next());
    await pause(500);
    const done: string[] = [];
    const watch = async (): Promise<void> => {
      for await (const _event of cluster.connect().client.kv.watch('watched')) done.push('watch');
    };
    void reasonOf(watch());
    await pause(500);
    for (const { life } of dying) life.dead = true;
    await a.kv.put('watched', LARGE);
    void reasonOf(b.kv.get('large').then(() => done.push('read')));
    await pause(TRICKLE_MS / 2);
    t.deepEqual(done.sort(), ['read', 'watch']);
  }),
);
