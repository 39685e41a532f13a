// However the disks filled up, the cluster accepts a deletion or a trim and reclaims the space.

import test, { type ExecutionContext } from 'ava';
import type { Client } from '#core/client/client.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { Cluster, type Settings, simulated } from '../support/simulated.ts';

const RECORD = new Uint8Array(20_000);
const ROOM_BYTES = 600_000;

const run = (cluster: Cluster, work: (client: Client) => Promise<unknown>) => cluster.run(work, 120_000);

function start(settings: Settings = {}): Cluster {
  const cluster = new Cluster(1, { latencyMs: [0.1, 0.2], syncMs: [0.5, 1], ...settings });
  run(cluster, (client) => client.logs.create('bulk'));
  return cluster;
}

function limit(cluster: Cluster, servers: readonly ServerProcess[], roomBytes: number): void {
  for (const { disk } of servers) disk.capacityBytes = disk.usedBytes + roomBytes;
  cluster.advance(1_000);
}

/** Writes until the cluster refuses even after snapshots have freed the write-ahead log. */
function fill(cluster: Cluster, write: (client: Client, count: number) => Promise<unknown>): number {
  let count = 0;
  run(cluster, async (client) => {
    for (let refusals = 0; refusals < 3;) {
      try {
        await write(client, count);
        count += 1;
        refusals = 0;
      } catch (error) {
        if ((error as { reason?: string }).reason !== 'disk-full') throw error;
        refusals += 1;
        await cluster.pause(1_500);
      }
    }
  });
  return count;
}

const append = (client: Client): Promise<unknown> => client.append('bulk', RECORD);
const deleteLog = (client: Client): Promise<unknown> => client.logs.delete('bulk');

/** A cluster whose disks the log `bulk` has filled. */
function startFull(): Cluster {
  const cluster = start();
  limit(cluster, cluster.servers, ROOM_BYTES);
  fill(cluster, append);
  return cluster;
}

/** All servers get `freeBytes` back, take a write, and reach the same index. */
function recovers(t: ExecutionContext, cluster: Cluster, freeBytes: number): void {
  const free = (): number[] => cluster.servers.map(({ disk }) => disk.capacityBytes - disk.usedBytes);
  const indexes = (): number =>
    new Set(cluster.servers.map(({ server }) => server?.inside.appliedIndex)).size;
  cluster.pass(() => Math.min(...free()) >= freeBytes && indexes() === 1, 25_000);
  t.true(Math.min(...free()) >= freeBytes, `free: ${free().join(', ')}`);
  cluster.advance(2_000);
  run(cluster, (client) => client.kv.put('after', 'x'));
  cluster.pass(() => indexes() === 1, 5_000);
  t.is(indexes(), 1);
}

const REMEDIES = {
  deletion: deleteLog,
  trim: async (client: Client) => {
    const count = (await client.logs.list()).find(({ name }) => name === 'bulk')?.count ?? 0;
    await client.logs.trim('bulk', count - 2);
  },
  'deletion with an idempotency key': (client: Client) =>
    client.logs.delete('bulk', { idempotencyKey: 'once' }),
};

for (const [name, remedy] of Object.entries(REMEDIES)) {
  test.serial(`three full disks accept a new client's ${name}`, (t) =>
    simulated(() => {
      const cluster = startFull();
      run(cluster, remedy);
      recovers(t, cluster, ROOM_BYTES / 2);
    }),
  );
}

for (const name of ['deletion', 'trim'] as const) {
  for (const isDown of [false, true]) {
    test.serial(
      `a ${isDown ? 'restarted' : 'running'} follower with a smaller disk catches up after a ${name}`,
      (t) =>
        simulated(() => {
          const cluster = start(isDown ? { snapshotAfterEntries: 10 } : {});
          const [small] = cluster.followers as [ServerProcess];
          limit(cluster, [small], ROOM_BYTES);
          run(cluster, async (client) => {
            await client.logs.create('other');
            for (let count = 0; count < 60; count++) await append(client).then(() => cluster.pause(100));
            // These fit only once the follower has removed its own part of the large log.
            for (let count = 0; count < 8; count++) await client.append('other', RECORD);
          });
          if (isDown) small.kill();
          if (isDown) small.start();
          cluster.advance(5_000);
          run(cluster, REMEDIES[name]);
          recovers(t, cluster, ROOM_BYTES / 3);
        }),
    );
  }
}

test.serial(
  'a follower whose disk is full of values catches up once they are deleted, although a log has grown',
  (t) =>
    simulated(() => {
      const cluster = start();
      limit(cluster, cluster.followers.slice(0, 1), 400_000);
      run(cluster, async (client) => {
        for (let count = 0; count < 30; count++)
          await client.kv.put(`key-${count}`, 'v'.repeat(5_000)).then(() => cluster.pause(150));
        for (let count = 0; count < 6; count++) await append(client);
        for (let count = 0; count < 30; count++) await client.kv.delete(`key-${count}`);
      });
      recovers(t, cluster, 200_000);
    }),
);

test.serial('a backup in progress does not keep a deleted log on a full disk', (t) =>
  simulated(() => {
    const cluster = startFull();
    run(cluster, (client) => client.state());
    run(cluster, deleteLog);
    recovers(t, cluster, ROOM_BYTES / 2);
  }),
);

test.serial(
  'a state that is larger than the reserve is saved on disks that another program has filled',
  (t) =>
    simulated(() => {
      const cluster = start({ snapshotAfterEntries: 30 });
      run(cluster, async (client) => {
        for (let count = 0; count < 10; count++) await client.kv.put(`key-${count}`, 'v'.repeat(10_000));
        for (let count = 0; count < 30; count++) await append(client);
      });
      cluster.advance(10_000);
      limit(cluster, cluster.servers, 0);
      run(cluster, deleteLog);
      recovers(t, cluster, ROOM_BYTES / 2);
    }),
);

test.serial('deleting keys frees disks that values have filled', (t) =>
  simulated(() => {
    const cluster = start();
    limit(cluster, cluster.servers, ROOM_BYTES);
    const keys = fill(cluster, (client, count) => client.kv.put(`key-${count}`, 'v'.repeat(5_000)));
    run(cluster, async (client) => {
      for (let count = 0; count < keys; count++) await client.kv.delete(`key-${count}`);
    });
    recovers(t, cluster, 100_000);
  }),
);

for (const where of ['servers', 'followers'] as const) {
  test.serial(`a burst leaves the reserves of the ${where} intact`, (t) =>
    simulated(() => {
      const cluster = start({ syncMs: [50, 100] });
      const reserves = (): unknown[] => cluster.servers.map(({ disk }) => disk.read('/data/reserve')?.length);
      const whole = reserves();
      limit(cluster, cluster[where], 200_000);
      run(cluster, (client) => Promise.allSettled(Array.from({ length: 30 }, () => append(client))));
      t.deepEqual(reserves(), whole);
      run(cluster, deleteLog);
      recovers(t, cluster, 150_000);
    }),
  );
}

test.serial('servers restart on full disks and accept a deletion', (t) =>
  simulated(() => {
    const cluster = startFull();
    limit(cluster, cluster.servers, 0);
    for (const server of cluster.servers) server.kill();
    for (const server of cluster.servers) server.start();
    run(cluster, deleteLog);
    recovers(t, cluster, ROOM_BYTES / 2);
  }),
);

test.serial('session churn does not exhaust the reserve', (t) =>
  simulated(() => {
    const cluster = startFull();
    limit(cluster, cluster.servers, 0);
    for (let count = 0; count < 80; count++) {
      run(cluster, async (client) => {
        await client.logs.keep('bulk', { bytes: null, ageMs: null });
        await client.close();
        await cluster.pause(200);
      });
    }
    run(cluster, deleteLog);
    recovers(t, cluster, ROOM_BYTES / 2);
  }),
);

test.serial('a server that has no room for the snapshot that would free a deleted log logs a warning', (t) =>
  simulated(() => {
    const cluster = start({ snapshotAfterEntries: 10 });
    run(cluster, async (client) => {
      for (let count = 0; count < 5; count++) await client.kv.put(`key-${count}`, 'v'.repeat(10_000));
      for (let count = 0; count < 20; count++) await append(client);
    });
    cluster.advance(2_000);
    // The reserve file of an earlier release does not cover the next snapshot.
    for (const server of cluster.servers) {
      const { disk } = server;
      server.kill();
      disk.truncate(disk.node('/data/reserve', 'truncate'), 16_384);
      disk.capacityBytes = disk.usedBytes + 16_384;
      server.start();
    }
    run(cluster, deleteLog);
    cluster.advance(2_000);
    const warning = cluster.logged.findLast((message) => message.includes('no room for a snapshot'));
    limit(cluster, cluster.servers, Number(/"neededBytes":(\d+)/.exec(warning ?? '')?.[1] ?? 0));
    recovers(t, cluster, 200_000);
  }),
);
