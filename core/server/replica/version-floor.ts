/**
 * Holds a new leader back from serving until the cluster version is at least CLUSTER_VERSION_MIN, and raises a lower
 * one with an ordinary configuration entry. If the leader crashes meanwhile, the next one finds that entry or proposes
 * it again.
 *
 * Unlike an operator's raise, this one needs only a majority, since one dead member would otherwise stop the cluster.
 * It waits for every member that responds: a server exits at a version that it does not support, and no raise can be
 * undone.
 */

import { CLUSTER_VERSION_MIN } from '../../base/cluster-version.ts';
import type { Logger } from '../../base/ports.ts';
import { hasMajority } from '../../raft/quorum.ts';
import type { Raft } from '../../raft/raft.ts';
import type { RealTime } from '../pause-aware-clock.ts';

export interface VersionFloorOptions {
  readonly raft: Raft;
  readonly clock: RealTime;
  readonly logger: Logger;
}

export class VersionFloor {
  readonly #options: VersionFloorOptions;
  /** The first entry of the last term in which this server led, until it serves in that term. */
  #firstEntry: { readonly index: number; readonly term: number } | null = null;
  #obstacle: string | null = null;

  constructor(options: VersionFloorOptions) {
    this.#options = options;
  }

  /** Why this leader cannot raise the version, or null. */
  get obstacle(): string | null {
    return this.#isWaiting ? this.#obstacle : null;
  }

  get #isWaiting(): boolean {
    const { raft } = this.#options;
    return raft.role === 'leader' && this.#firstEntry?.term === raft.term;
  }

  /** This leader has applied the first entry of its term. */
  begin(index: number): void {
    this.#firstEntry = { index, term: this.#options.raft.term };
    this.#obstacle = null;
  }

  /** Called with the applied cluster version. Returns the index given to `begin` once, when the leader may serve. */
  release(version: number): number | null {
    if (!this.#isWaiting || version < CLUSTER_VERSION_MIN) return null;
    const index = this.#firstEntry?.index ?? null;
    this.#firstEntry = null;
    return index;
  }

  /** Called periodically. Proposes the raise as soon as the members allow it. */
  tick(): void {
    const { raft, logger } = this.#options;
    const { configuration } = raft;
    if (!this.#isWaiting || configuration.version >= CLUSTER_VERSION_MIN) return;
    const versions = this.#supportedVersions();
    const outdated = [...versions].filter(([, version]) => version > 0 && version < CLUSTER_VERSION_MIN);
    this.#report(outdated);
    if ([...versions.values()].some((version) => version < CLUSTER_VERSION_MIN)) return;
    if (!hasMajority(configuration, ({ node }) => versions.has(node))) return;
    // Raft refuses this during another change or a leadership transfer, and the next call retries.
    const index = raft.proposeConfiguration({ ...configuration, version: CLUSTER_VERSION_MIN });
    if (typeof index === 'number')
      logger.log(
        'info',
        `raising the cluster version from ${configuration.version} to ${CLUSTER_VERSION_MIN}`,
      );
  }

  /**
   * By member that is not down: its highest version, or 0 until it has replied. A new leader counts nobody as down for
   * DOWN_AFTER_MS, so a member that replies after the majority is still heard.
   */
  #supportedVersions(): Map<string, number> {
    const { raft, clock } = this.#options;
    const versions = new Map<string, number>();
    for (const { node } of raft.configuration.members) {
      if (node === raft.self.node) versions.set(node, raft.versionMax);
      else if (raft.liveness(node, clock.now()) !== 'down')
        versions.set(node, raft.progress(node)?.versionMax ?? 0);
    }
    return versions;
  }

  #report(outdated: readonly (readonly [node: string, version: number])[]): void {
    const members = outdated.map(([node, version]) => `${node} supports only ${version}`).join(', ');
    const obstacle =
      members === '' ? null : `the cluster version must be raised to ${CLUSTER_VERSION_MIN}, but ${members}`;
    if (obstacle !== null && obstacle !== this.#obstacle)
      this.#options.logger.log('error', `Cannot serve: ${obstacle}`, {
        do: `install this release on ${outdated.map(([node]) => node).join(', ')}, or stop the server there`,
      });
    this.#obstacle = obstacle;
  }
}
