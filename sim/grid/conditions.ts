/** The links, loads and faults that the grid combines. */

import { CLIENT_HOST } from '../liveness/stage.ts';
import type { Link } from '../world/network.ts';
import { SendQueue } from '../world/send-queue.ts';
import type { Scene } from './scene.ts';

/** A condition prepares the cluster, and returns what it does once the measurement begins. */
export type Condition = (scene: Scene) => Promise<() => unknown>;

const NOTHING: Condition = async () => () => {};

/** Acts about a second into the measurement. The seed chooses the moment, so that it falls differently among the timers. */
const midway =
  (act: (scene: Scene) => unknown): Condition =>
  async (scene) =>
  () =>
    scene.pause(scene.prng.between(800, 1_300)).then(() => act(scene));

export const leaderOf = ({ cluster }: Scene) => cluster.leader ?? cluster.servers.find(({ isUp }) => isUp)!;
export const followerOf = (scene: Scene) =>
  scene.prng.pick(scene.cluster.servers.filter((server) => server !== leaderOf(scene)));

// --- links -----------------------------------------------------------------------------------------------------------

/** Changes the links between the servers, or between them and the clients, in both directions. */
const shape =
  (ends: 'servers' | 'clients', link: Partial<Link>): Condition =>
  async ({ cluster }) => {
    const servers = cluster.servers.map(({ host }) => host);
    for (const from of ends === 'servers' ? servers : [CLIENT_HOST])
      for (const to of servers)
        for (const route of [`${from}>${to}`, `${to}>${from}`])
          cluster.network.links.set(route, { delayMs: 0, loss: 0, bytesPerMs: Infinity, ...link });
    return () => {};
  };

const dropOut = (hostOf: (scene: Scene) => string): Condition =>
  midway((scene) => scene.pause(scene.prng.between(900, 1_050)).then(scene.cluster.isolate(hostOf(scene))));

export const SERVER_LINKS = {
  lan: NOTHING,
  loss: shape('servers', { loss: 0.2 }),
  dropout: dropOut((scene) => leaderOf(scene).host),
  distance: shape('servers', { delayMs: 25 }),
  // 10 Mbit/s, as on weak Wi-Fi.
  'low-rate': async ({ cluster }) => {
    for (const { host } of cluster.servers) cluster.network.sendQueues.set(host, new SendQueue(1_250));
    return () => {};
  },
} satisfies Record<string, Condition>;

export const CLIENT_LINKS = {
  lan: NOTHING,
  loss: shape('clients', { loss: 0.2 }),
  dropout: dropOut(() => CLIENT_HOST),
  distance: shape('clients', { delayMs: 25 }),
  // 2 Mbit/s behind a deep queue, as on a mobile connection.
  'low-rate': shape('clients', { delayMs: 2, bytesPerMs: 250, queueMs: 2_000 }),
} satisfies Record<string, Condition>;

// --- loads -----------------------------------------------------------------------------------------------------------

/** The CPU time that a server spends on a datagram where the load is to saturate it. Slow servers make short runs. */
const DATAGRAM_MS = 2;

const lockCycles =
  (count: number): Condition =>
  async (scene) => {
    const clients = await scene.clients(count);
    return () => {
      scene.slowServers(DATAGRAM_MS);
      for (const [at, client] of clients.entries())
        void scene.calls.repeat(async () => (await client.lock(`lock-${at}`)).release());
    };
  };

/** Reads start at a fixed rate, as in a web server. For 2 s, that rate is a fifth above the leader's capacity. */
export const readAtFixedRate =
  (count: number): Condition =>
  async (scene) => {
    const clients = await scene.clients(count);
    return async () => {
      scene.slowServers(DATAGRAM_MS);
      for (const peakAt = scene.now + 500; scene.isRunning;) {
        void scene.calls.time(scene.prng.pick(clients).kv.get('key'));
        await scene.pause(DATAGRAM_MS / (scene.now >= peakAt && scene.now < peakAt + 2_000 ? 1.2 : 0.2));
      }
    };
  };

const readInParallel: Condition = async (scene) => {
  const [client] = await scene.clients(1);
  await client!.kv.put('page', 'x'.repeat(1_000));
  return async () => {
    for (; scene.isRunning; await scene.pause(2_000))
      for (let count = 0; count < 300; count++) void scene.calls.time(client!.kv.get('page'));
  };
};

/** A call lasts from the start of a write until one watcher has its value. */
const watch: Condition = async (scene) => {
  const [writer, ...watchers] = await scene.clients(51);
  const watches = watchers.map((client) => client.kv.watch('watched'));
  let changes = watches.map((each) => each.next());
  return async () => {
    for (; scene.isRunning; await scene.pause(2_000)) {
      const written = writer!.kv.put('watched', 'x'.repeat(8_000));
      for (const change of changes) void scene.calls.time(written.then(() => change));
      changes = watches.map((each) => each.next());
    }
  };
};

const moveBulkData: Condition = async (scene) => {
  const [writer, ...readers] = await scene.clients(5);
  const put = (key: string) => writer!.kv.put(key, 'x'.repeat(60_000));
  await put('large');
  return () => {
    void scene.calls.repeat(() => put('other'), 1_000);
    for (const reader of readers) void scene.calls.repeat(() => reader.kv.get('large'), 150);
  };
};

/** Each reader fetches a log of 1.8 MB in pages that fill a send queue. */
const readLogs: Condition = async (scene) => {
  const readers = await scene.clients(4);
  await readers[0]!.logs.create('log');
  for (let count = 0; count < 30; count++) await readers[0]!.append('log', new Uint8Array(60_000));
  return () =>
    readers.map(async (reader) => {
      const records = reader.tail('log');
      for (let count = 0; count < 30 && scene.isRunning; count++) await scene.calls.time(records.next());
    });
};

export const LOADS = {
  holders: NOTHING,
  'lock-cycles': lockCycles(24),
  'fixed-rate': readAtFixedRate(10),
  'parallel-reads': readInParallel,
  watchers: watch,
  bulk: moveBulkData,
} satisfies Record<string, Condition>;

/** These occur only in single cells. */
export const EXTRA_LOADS = {
  'one-lock-cycle': lockCycles(1),
  'many-lock-cycles': lockCycles(64),
  'log-readers': readLogs,
} satisfies Record<string, Condition>;

// --- faults ----------------------------------------------------------------------------------------------------------

function stallLeader(scene: Scene, forMs: number): void {
  leaderOf(scene).disk.stalledUntil = scene.now + forMs;
}

function fillDisks({ cluster }: Scene): void {
  for (const { disk } of cluster.servers) disk.capacityBytes = disk.usedBytes;
}

export const FAULTS = {
  none: NOTHING,
  'dead-leader': midway((scene) => leaderOf(scene).kill()),
  'dead-follower': midway((scene) => followerOf(scene).kill()),
  'stalling-disks': midway((scene) => {
    for (const { disk } of scene.cluster.servers) disk.hiccupMs = 100;
    stallLeader(scene, 2_000);
  }),
  'full-disks': midway(fillDisks),
  'stall-with-node-off': (scene) => {
    followerOf(scene).kill();
    return midway(() => stallLeader(scene, 3_000))(scene);
  },
} satisfies Record<string, Condition>;

export const EXTRA_FAULTS = {
  /** Another program keeps the disks full, one of them faster, while a client takes locks, and then the leader dies. */
  'runaway-writer': async (scene) => {
    const [client] = await scene.clients(1);
    for (let key = 0; key < 20; key++) await client!.kv.put(`key-${key}`, 'x'.repeat(50_000));
    for (const { disk } of scene.cluster.servers) disk.syncMs = [5, 20];
    fillDisks(scene);
    // The leadership may first pass through each server.
    await scene.pause(2_000);
    const worst = followerOf(scene).disk;
    void scene.repeat(async () => {
      await scene.pause(10);
      for (const { disk } of scene.cluster.servers)
        disk.capacityBytes = Math.max(disk.usedBytes, disk.capacityBytes - (disk === worst ? 20_000 : 300));
    });
    const until = scene.now + 25_000;
    const cycle = async () => (await client!.lock('a-lock-with-an-ordinary-name')).release();
    await Promise.race([scene.repeat(cycle, () => scene.now < until), scene.pause(26_000)]);
    return FAULTS['dead-leader'](scene);
  },
} satisfies Record<string, Condition>;
