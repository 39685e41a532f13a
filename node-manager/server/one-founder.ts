/**
 * Keeps an emptied first server from running a second cluster, if it was started before the other members.
 *
 * other-callers.ts finds the members that call it, and first-day.ts says whether that stops it. The server reports each
 * caller in its status in any case.
 */

import type { OtherServer } from '../../core/base/other-cluster.ts';
import type { Logger } from '../../core/base/ports.ts';
import { nodeClock } from '../../core/node/clock.ts';
import type { Configuration } from '../../core/raft/configuration.ts';
import { storedConfiguration } from '../../core/server/replica/initial-state.ts';
import type { Server } from '../../core/server/server.ts';
import type { MetricSample } from '../../core/server/telemetry.ts';
import type { Storage } from '../../core/storage/interface.ts';
import type { Address, DatagramSocket } from '../../core/transport/interface.ts';
import type { ServerStatus } from '../../core/wire/client-messages.ts';
import { SET_DATA_ASIDE } from '../../host/installation/advice.ts';
import { badConfiguration, type CommandError } from '../../host/process/exit.ts';
import { isSingleServer } from './data-directory.ts';
import { FirstDay, UPDATE_EVERY_MS } from './first-day.ts';
import { claims, OtherCallers, socketAddresses } from './other-callers.ts';
import { queryServer } from './self-check.ts';
import type { ServerConfig } from './server-config.ts';

/** Time for a handshake and a request on the slowest link. */
const QUERY_TIMEOUT_MS = 5_000;

/** No member can know a port that the system has just chosen. */
export const mayBeEmptiedMember = ({ isNewCluster, listen }: ServerConfig): boolean =>
  !isNewCluster && !listen.endsWith(':0');

export class OneFounder {
  /** Resolves to the error with which the server must exit. */
  readonly refusal: Promise<CommandError>;
  readonly #refuse: (error: CommandError) => void;
  readonly #config: ServerConfig;
  readonly #listenAddress: Address;
  readonly #firstDay: FirstDay;
  #callers: OtherCallers | null = null;

  /**
   * Call this before the server opens. If the member that stopped the server still claims it, this closes the socket and
   * the storage and throws, so that a service manager's restarts serve no client in between.
   */
  static async open(
    config: ServerConfig,
    socket: DatagramSocket,
    storage: Storage,
    logger: Logger,
  ): Promise<OneFounder> {
    const founder = new OneFounder(config, socket.address, logger);
    const refusal = await founder.#checkStart(storedConfiguration(storage.recovered));
    if (refusal === null) return founder;
    await Promise.all([storage.close(), socket.close()]);
    throw refusal;
  }

  private constructor(config: ServerConfig, listenAddress: Address, logger: Logger) {
    ({ promise: this.refusal, resolve: this.#refuse } = Promise.withResolvers<CommandError>());
    this.#config = config;
    this.#listenAddress = listenAddress;
    this.#firstDay = new FirstDay(config.dataDir, { clock: nodeClock, wallClock: Date.now, logger });
  }

  /** `stored` is null for an empty directory. */
  async #checkStart(stored: Configuration | null): Promise<CommandError | null> {
    const config = this.#config;
    if (!mayBeEmptiedMember(config) || (stored === null && !isSingleServer(config))) this.#firstDay.end();
    else if (stored === null) this.#firstDay.begin();
    const { caller } = this.#firstDay;
    if (stored === null || caller === null) return null;
    const status = await this.#queryStatus(caller);
    const published = [config.advertise ?? [], stored.members.map(({ address }) => address)].flat();
    if (
      status !== null &&
      claims(status, stored.clusterId, [...published, ...socketAddresses(this.#listenAddress)])
    )
      return this.#error({ node: status.node, address: caller });
    this.#firstDay.recordCaller(undefined);
    return null;
  }

  watch(server: Server): void {
    const isFirstDay = (): boolean => this.#firstDay.update(server.briefStatus().members.length);
    const timer = setInterval(() => isFirstDay() || clearInterval(timer), UPDATE_EVERY_MS).unref();
    this.#callers = new OtherCallers({
      clock: nodeClock,
      listenAddress: this.#listenAddress,
      ownStatus: () => server.status(),
      queryStatus: (address) => this.#queryStatus(address),
      onFound: (caller) => {
        if (!isFirstDay()) return;
        this.#firstDay.recordCaller(caller.address);
        this.#refuse(this.#error(caller));
      },
    });
  }

  readonly onHello = (address: Address): void => this.#callers?.onHello(address);

  metrics(): MetricSample[] {
    return this.#callers?.metrics() ?? [];
  }

  #queryStatus(address: Address): Promise<ServerStatus | null> {
    return queryServer(this.#config, address, QUERY_TIMEOUT_MS, (client) => client.status()).then(
      ({ servers }) => servers[0]?.status ?? null,
      () => null,
    );
  }

  #error({ node, address }: Pick<OtherServer, 'node' | 'address'>): CommandError {
    const { dataDir } = this.#config;
    return badConfiguration(
      `Cannot run the new cluster in ${dataDir}: ${node} at ${address} calls this server as a member of another cluster, and two clusters would grant the same locks. Nothing was deleted. To keep the new cluster, stop the other servers, or start this server with --new-cluster. To rejoin the other cluster, move ${dataDir} aside, which keeps what clients have written to the new one, and start this server with --join ${address} and without --peers. On a node with the Debian package, run this instead, and then sudo bramble join. ${SET_DATA_ASIDE}`,
    );
  }
}
