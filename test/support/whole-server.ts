// A whole server in the test's own process, everything real but its disk and its network: what the program puts
// together, on a file system that can fail and a network in memory. It can die at any moment, as from kill -9.

import type { Clock, Timer } from '#core/base/ports.ts';
import { Prng } from '#core/base/prng.ts';
import { Client } from '#core/client/client.ts';
import { nodeCrypto } from '#core/node/crypto.ts';
import { openServer } from '#core/server/open-server.ts';
import type { Server } from '#core/server/server.ts';
import { openStorage } from '#core/storage/disk-storage.ts';
import type { Storage } from '#core/storage/interface.ts';
import { createEndpoint } from '#core/transport/endpoint.ts';
import type { FaultyFileSystem } from './faulty-file-system.ts';
import type { MemoryNetwork } from './memory-network.ts';
import { TEST_RESERVE_BYTES, TestLogger, testClock } from './storage-kit.ts';

const SERVER_ADDRESS = '10.0.0.1:7700';
export const DATA = '/data';

/** The real clock, until its owner dies: then nothing is called back any more. */
class MortalClock implements Clock {
  readonly #timers = new Set<Timer>();
  #dead = false;

  now(): number {
    return testClock.now();
  }

  after(delayMs: number, callback: () => void): Timer {
    if (this.#dead) return { cancel: () => {} };
    const timer = testClock.after(delayMs, () => {
      this.#timers.delete(timer);
      callback();
    });
    this.#timers.add(timer);
    return {
      cancel: () => {
        timer.cancel();
        this.#timers.delete(timer);
      },
    };
  }

  soon(callback: () => void): void {
    testClock.soon(() => {
      if (!this.#dead) callback();
    });
  }

  die(): void {
    this.#dead = true;
    for (const timer of this.#timers) timer.cancel();
    this.#timers.clear();
  }
}

export interface WholeServer {
  readonly server: Server;
  readonly storage: Storage;
  readonly logger: TestLogger;
  /** The error that the server reported when its disk failed permanently. */
  readonly fatal: Promise<Error>;
  /** kill -9: it does nothing more, and leaves its disk as it is. */
  die(): void;
  stop(): Promise<void>;
}

export async function startWholeServer(options: {
  readonly disk: FaultyFileSystem;
  readonly network: MemoryNetwork;
  readonly seed: number;
  readonly reserveBytes?: number;
  readonly snapshotAfterEntries?: number;
}): Promise<WholeServer> {
  const { disk, network, seed, reserveBytes = TEST_RESERVE_BYTES } = options;
  const { snapshotAfterEntries } = options;
  const clock = new MortalClock();
  const entropy = new Prng(seed);
  const logger = new TestLogger();
  const storage = await openStorage({
    directory: DATA,
    clock,
    entropy,
    logger,
    reserveBytes,
    fileSystem: disk,
  });
  const socket = network.socket(SERVER_ADDRESS);
  const die = (): void => {
    clock.die();
    void socket.close();
  };
  const { promise: fatal, resolve: failed } = Promise.withResolvers<Error>();
  const opened = await openServer(
    {
      storage,
      clock,
      entropy,
      logger,
      crypto: nodeCrypto,
      network: { listen: async () => socket, ownAddress: () => SERVER_ADDRESS },
      // As in the real program, a fatal error ends the server, and its state in memory is lost.
      onFatal: (error) => {
        die();
        failed(error);
      },
    },
    {
      node: 'n1',
      peers: [],
      join: [],
      version: 'test',
      clusterName: 'bramble',
      insecure: true,
      files: 2,
      foundingVersion: 1,
      transport: { keys: null },
      ...(snapshotAfterEntries === undefined ? {} : { snapshotAfterEntries }),
    },
  );
  if (opened.type !== 'opened') throw new Error(`the server did not start: ${opened.type}`);
  const { server } = opened;
  await server.start();
  const stop = async (): Promise<void> => {
    await server.stop();
    clock.die();
  };
  return { server, storage, logger, fatal, die, stop };
}

let clients = 0;

export function connectWhole(network: MemoryNetwork, options: { readonly timeoutMs?: number } = {}): Client {
  clients += 1;
  const entropy = new Prng(1_000_000 + clients);
  const endpoint = createEndpoint({
    socket: network.socket(`10.0.1.${1 + (clients % 250)}:${10_000 + clients}`),
    clock: testClock,
    entropy,
    logger: new TestLogger(),
    crypto: nodeCrypto,
    keys: null,
    role: 'client' as const,
  });
  const { timeoutMs = 30_000 } = options;
  return new Client({ endpoint, clock: testClock, entropy, servers: [SERVER_ADDRESS], timeoutMs });
}

/** Everything that clients can see, for comparison. */
export async function visibleState(client: Client): Promise<unknown> {
  const logs: Record<string, (string | null)[]> = {};
  for (const { name } of await client.logs.list()) {
    logs[name] = (await client.read(name)).records.map((record) => record.text);
  }
  const keys: Record<string, string> = {};
  for await (const { key, value } of client.kv.list()) keys[key] = value;
  const locks = (await client.locks.list()).map(({ lock, grants, waiters }) => ({
    lock,
    tokens: grants.map(({ token }) => token),
    waiters: waiters.length,
  }));
  return { logs, keys, locks };
}
