/**
 * Scenario: servers of the previous release run beside today's, and are upgraded and rolled back while the other
 * faults strike. In the end all are upgraded, so that their states can be compared.
 */

import type { Prng } from '../../core/base/prng.ts';
import { PREVIOUS_RELEASE } from '../release-list.ts';
import type { SimulatedCluster } from '../world/cluster.ts';
import type { Release, ServerProcess } from '../world/server-process.ts';

/** How long a server has for its graceful stop. */
const STOP_MS = 300;

export interface MixedReleasesOptions {
  readonly cluster: SimulatedCluster;
  readonly releases: readonly Release[];
  readonly prng: Prng;
  readonly onFault: (kind: 'upgrade' | 'rollback', details: string) => void;
}

export class MixedReleases {
  readonly #options: MixedReleasesOptions;
  /** Oldest first. Null is today's code. */
  readonly #releases: readonly (Release | null)[];
  #hasEnded = false;

  constructor(options: MixedReleasesOptions) {
    this.#options = options;
    this.#releases = [...options.releases, null];
    for (const server of options.cluster.servers) {
      server.release = options.prng.pick([...this.#releases, null]);
      server.foundingVersion = PREVIOUS_RELEASE.clusterVersion;
    }
  }

  begin(): void {
    const { cluster, prng, onFault } = this.#options;
    cluster.events.after(prng.between(300, 2_000), null, () => {
      if (this.#hasEnded) return;
      const server = (prng.chance(0.4) && cluster.elected) || prng.pick(cluster.servers);
      const release = prng.pick(this.#releases.filter((each) => each !== server.release));
      const isUpgrade = this.#releases.indexOf(release) > this.#releases.indexOf(server.release);
      onFault(isUpgrade ? 'upgrade' : 'rollback', `${server.node} to ${release?.name ?? 'this checkout'}`);
      this.#install(server, release);
      this.begin();
    });
  }

  stop(): void {
    this.#hasEnded = true;
  }

  upgradeAll(): void {
    for (const server of this.#options.cluster.servers) {
      server.release = null;
      if (server.runningRelease === null || !server.isUp) continue;
      server.kill();
      server.start();
    }
  }

  /** A server that is down runs the release from its next start. */
  #install(server: ServerProcess, release: Release | null): void {
    const { life } = server;
    server.release = release;
    if (life === null) return;
    if (life.paused) server.kill();
    else server.stop();
    this.#options.cluster.events.after(STOP_MS, null, () => {
      if (server.life === life) server.kill();
      server.start();
    });
  }
}
