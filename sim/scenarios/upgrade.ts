/**
 * Scenario: a rolling upgrade from the lowest cluster version that serves to the newest. One server is temporarily
 * rolled back, and an administrator tries to raise the version too early.
 *
 * Until every member supports the new version, no server may write anything that the old binary cannot read. The raise
 * takes effect only once it is committed. These two rules make a rollback safe.
 */

import { CLUSTER_VERSION, CLUSTER_VERSION_MIN } from '../../core/base/cluster-version.ts';
import type { Client } from '../../core/client/client.ts';
import type { SessionsWithOuterTokens } from '../../core/client/session/outer-tokens.ts';
import type { Raft } from '../../core/raft/raft.ts';
import { decodeCommand } from '../../core/wire/command-codec.ts';
import { requiredClusterVersion } from '../../core/wire/traits.ts';
import type { Events } from '../world/events.ts';
import type { ServerProcess } from '../world/server-process.ts';

/** When each server is upgraded. The spare server goes first, because it may join the cluster at any time. */
const UPGRADE_AT_MS = [100, 1_100, 2_100, 0];
/** When a follower is rolled back, and when it is upgraded again. */
const ROLLBACK_AT_MS = 3_300;
const REUPGRADE_AT_MS = 4_800;
/** Times since SIGTERM: the server is killed, its binary is replaced, and it is started. */
const KILL_AFTER_MS = 300;
const REPLACE_AFTER_MS = 800;
const START_AFTER_MS = 1_000;
/**
 * When an administrator requests the version raise. The first requests are too early. The next arrives during the
 * rollback and is retried until it succeeds.
 */
const RAISE_AT_MS = [500, 1_500];
const RAISE_RETRY_AT_MS = ROLLBACK_AT_MS + REPLACE_AFTER_MS + 50;
const RAISE_RETRY_MS = 450;
const EARLY_WRITES_MAX = 20;
/** Needs the newest cluster version. Nobody holds its lock, so it changes nothing. */
const EARLY_WRITE = {
  type: 'if-held',
  tokens: [{ lock: 'upgrade', token: 1 }],
  operation: { type: 'kv-delete', key: 'upgrade' },
} as const;
/** A leader's view of another server's version may be half a second old, and the leader's clock may be slow. */
const VERSION_STALENESS_MS = 600;

export interface UpgradeOptions {
  readonly events: Events;
  readonly servers: readonly ServerProcess[];
  readonly administer: (work: (client: Client) => Promise<void>) => void;
  readonly fail: (problem: string) => void;
}

export class Upgrade {
  readonly #options: UpgradeOptions;
  #isRaised = false;

  constructor(options: UpgradeOptions) {
    this.#options = options;
    for (const server of options.servers) {
      server.versionMax = CLUSTER_VERSION_MIN;
      server.foundingVersion = CLUSTER_VERSION_MIN;
    }
  }

  begin(): void {
    const { events, servers } = this.#options;
    for (const [index, server] of servers.entries())
      events.after(UPGRADE_AT_MS[index] ?? 0, null, () => this.#install(server, CLUSTER_VERSION));
    events.after(ROLLBACK_AT_MS, null, () => {
      const follower = servers.find(({ server }) => server?.inside.raft.role === 'follower');
      if (follower === undefined) return;
      this.#install(follower, CLUSTER_VERSION_MIN);
      const reupgradeInMs = REUPGRADE_AT_MS - ROLLBACK_AT_MS;
      events.after(reupgradeInMs, null, () => this.#install(follower, CLUSTER_VERSION));
    });
    for (const atMs of RAISE_AT_MS) events.after(atMs, null, () => this.#requestRaise());
    const retryRaise = (): void => {
      this.#requestRaise();
      if (!this.#isRaised) events.after(RAISE_RETRY_MS, null, retryRaise);
    };
    events.after(RAISE_RETRY_AT_MS, null, retryRaise);
  }

  #install(server: ServerProcess, version: number): void {
    const { events } = this.#options;
    if (server.isUp) server.stop();
    events.after(KILL_AFTER_MS, null, () => server.kill());
    events.after(REPLACE_AFTER_MS, null, () => {
      // If the server was restarted in the meantime, retry the upgrade.
      if (!server.isUp) server.versionMax = version;
      else if (version !== CLUSTER_VERSION_MIN) this.#install(server, version);
    });
    events.after(START_AFTER_MS, null, () => {
      if (server.starts > 0) server.start();
    });
  }

  #requestRaise(): void {
    if (this.#isRaised) return;
    this.#options.administer(async (client) => {
      let isPending = true;
      const raise = client.members
        .raiseVersion()
        .catch(() => {})
        .finally(() => (isPending = false));
      // The library's own calls stop sending such a write after its first refusal.
      const sessions = client.outerTokens as SessionsWithOuterTokens;
      for (let tries = 0; isPending && tries < EARLY_WRITES_MAX; tries++)
        await sessions.perform({ action: 'Cannot write early' }, EARLY_WRITE).catch(() => {});
      await raise;
    });
  }

  watch(node: string, raft: Raft): void {
    const { servers, events, fail } = this.#options;
    const proposeConfiguration = raft.proposeConfiguration.bind(raft);
    const propose = raft.propose.bind(raft);
    raft.proposeConfiguration = (next) => {
      const before = raft.configuration.version;
      const index = proposeConfiguration(next);
      if (typeof index !== 'number' || next.version === before) return index;
      for (const member of next.members) {
        const server = servers.find(({ node }) => node === member.node);
        const { versionMax = 0, downAt = 0 } = server ?? {};
        if (versionMax < next.version && events.now - downAt > VERSION_STALENESS_MS)
          fail(
            `${node} raises the cluster version to ${next.version}, but ${member.node} supports only ${versionMax}`,
          );
      }
      return index;
    };
    raft.propose = (type, data) => {
      const { version } = raft.log.configurationAt(raft.commitIndex);
      const command = type === 'command' ? decodeCommand(data) : null;
      if (command?.ok === true && requiredClusterVersion(command.value) > version)
        fail(`${node} writes a command that the committed cluster version ${version} does not support`);
      return propose(type, data);
    };
  }

  /** Whether the new cluster version is committed, which must happen once all members are up and support it. */
  isFinished(leader: ServerProcess | null): boolean {
    const raft = leader?.raft;
    this.#isRaised ||=
      raft !== undefined && raft.log.configurationAt(raft.commitIndex).version === CLUSTER_VERSION;
    return this.#isRaised;
  }
}
