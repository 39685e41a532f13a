/**
 * Runs a server of the previous release on today's simulated network and disk. The release brings its own simulated
 * process, which knows how to start its server. The caller loads it, since that needs git (sim/cli/releases.ts).
 */

import type { ClientLibrary } from './client-library.ts';
import type { Life } from './events.ts';
import type { Release, ServerProcess, ServerProcessOptions } from './server-process.ts';

/** `Process` is the release's class in sim/world/server-process.ts. Its type is today's. */
export function earlierRelease(name: string, Process: typeof ServerProcess, library: ClientLibrary): Release {
  return { name, library, start: (owner, options) => start(Process, owner, options) };
}

function start(Process: typeof ServerProcess, owner: ServerProcess, options: ServerProcessOptions): Life {
  const { world } = options;
  const process = new Process({
    ...options,
    prng: options.prng.fork(),
    world: {
      ...world,
      snapshotAfterEntries: owner.snapshotAfterEntries,
      afterEvent: () => world.afterEvent?.(owner),
      onRecovered: (_, storage) => {
        owner.storage = storage;
        owner.diskId = storage.recovered.storageId;
        world.onRecovered?.(owner, storage);
      },
      onOpened: ({ server }, raft) => {
        owner.server = server;
        world.onOpened?.(owner, raft);
      },
      onEndpoint: (_, endpoint) => world.onEndpoint?.(owner, endpoint),
      onFailure: (_, error) => world.onFailure(owner, error),
    },
  });
  const { disk, starts } = owner;
  const foundingVersion = Math.min(owner.foundingVersion, process.versionMax);
  const versionMax = Math.min(owner.versionMax, process.versionMax);
  Object.assign(process, { disk, starts, foundingVersion, versionMax });
  process.start();
  // A process that finds its disk full exits and is restarted.
  Object.assign(process, { kill: () => owner.kill(), start: () => owner.start() });
  return process.life as Life;
}
