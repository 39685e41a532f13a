/**
 * Runs a server of an earlier release on today's simulated network and disk. Each release brings its own simulated
 * process, which knows how to start its server. The caller loads it, since that needs git (sim/cli/releases.ts).
 */

import { SEGMENT_BYTES } from '../../core/base/limits.ts';
import type { Server } from '../../core/server/server.ts';
import type { Storage } from '../../core/storage/interface.ts';
import type { Endpoint } from '../../core/transport/interface.ts';
import type { ClientLibrary } from './client-library.ts';
import type { Life } from './events.ts';
import type { Release, ServerProcess, ServerProcessOptions } from './server-process.ts';

/** `Process` is the release's class in sim/world/server-process.ts. Its type is today's. */
export function earlierRelease(name: string, Process: typeof ServerProcess, library: ClientLibrary): Release {
  return { name, library, start: (owner, options) => start(Process, owner, options) };
}

function start(Process: typeof ServerProcess, owner: ServerProcess, options: ServerProcessOptions): Life {
  const { world } = options;
  const onRecovered = (storage: Storage): void => {
    owner.storage = storage;
    owner.diskId = storage.recovered.storageId;
    world.onRecovered?.(owner, storage);
  };
  const onServer = (server: Server): void => {
    owner.server = server;
    world.onOpened?.(owner, server.inside.raft);
  };
  const onEndpoint = (endpoint: Endpoint): void => world.onEndpoint?.(owner, endpoint);
  const afterEvent = (): void => world.afterEvent?.(owner);
  const onFailure = (error: Error): void => world.onFailure(owner, error);
  // 0.9.0 takes its hooks as options and has no defaults. Later releases take them from the world.
  const hooks = { onRecovered, onServer, onEndpoint, afterEvent, onFailure, onDamage: onFailure };
  const process = new Process({
    ...options,
    ...hooks,
    prng: options.prng.fork(),
    world: {
      files: 1,
      segmentBytes: SEGMENT_BYTES,
      log: () => {},
      ...world,
      snapshotAfterEntries: owner.snapshotAfterEntries,
      afterEvent,
      onRecovered: (_, storage) => onRecovered(storage),
      onOpened: ({ server }) => onServer(server as Server),
      onEndpoint: (_, endpoint) => onEndpoint(endpoint),
      onFailure: (_, error) => onFailure(error),
    },
  });
  const { disk, starts, foundingVersion } = owner;
  Object.assign(process, { disk, starts, foundingVersion });
  process.start();
  // A process that finds its disk full exits and is restarted.
  Object.assign(process, { kill: () => owner.kill(), start: () => owner.start() });
  return process.life as Life;
}
