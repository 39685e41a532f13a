// A single server and its client in simulated time, on a file system that a test can fail at any call.

import type { Client } from '#core/client/client.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { FaultyFileSystem } from './faulty-file-system.ts';
import { inCluster, type Scene, type Settings } from './simulated.ts';
import { TEST_RESERVE_BYTES } from './storage-kit.ts';

export interface WholeServer extends Scene {
  /** The disk of the first start. */
  readonly disk: FaultyFileSystem;
  readonly server: ServerProcess;
  readonly client: Client;
  /** Kills the server if it runs, and resolves when it serves from `disk`. */
  restart(disk: FaultyFileSystem): Promise<void>;
}

export function withWholeServer(
  scenario: (whole: WholeServer) => Promise<void>,
  settings: Settings & { readonly capacityBytes?: number } = {},
): Promise<void> {
  let disk = new FaultyFileSystem();
  disk.capacityBytes = settings.capacityBytes ?? Number.POSITIVE_INFINITY;
  const defaults = {
    size: 1,
    files: 2,
    reserveBytes: TEST_RESERVE_BYTES,
    fileSystem: () => disk,
  };
  const run = (scene: Scene): Promise<void> => {
    const { cluster, until } = scene;
    const server = cluster.servers[0]!;
    const restart = (next: FaultyFileSystem): Promise<void> => {
      server.kill();
      disk = next;
      server.start();
      return until(() => cluster.leader);
    };
    return scenario({ ...scene, disk, server, client: scene.a, restart });
  };
  return inCluster(run, { ...defaults, ...settings });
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
