/** A real single server in this process, which a test can cut off from its clients while it keeps running. */

import { assert } from '../../core/base/assert.ts';
import { CLUSTER_VERSION } from '../../core/base/cluster-version.ts';
import { SILENT_LOGGER } from '../../core/base/ports.ts';
import { Client } from '../../core/client/client.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { nodeCrypto, nodeEntropy } from '../../core/node/crypto.ts';
import { openServer } from '../../core/server/open-server.ts';
import { openStorage } from '../../core/storage/disk-storage.ts';
import { realFileSystem } from '../../core/storage/fs/real-file-system.ts';
import { createEndpoint } from '../../core/transport/endpoint.ts';
import type { Address, DatagramSocket } from '../../core/transport/interface.ts';
import { openUdpSocket } from '../../core/transport/udp.ts';

const PORTS = {
  clock: nodeClock,
  wallClock: Date.now,
  entropy: nodeEntropy,
  crypto: nodeCrypto,
  logger: SILENT_LOGGER,
};
const FREE_PORT = { host: '127.0.0.1', port: 0 };
/** The default of `bramble server --files`, so that a test finds the same logs as in a new cluster. */
const FILES = 100;

export interface IsolableServer {
  readonly address: Address;
  /** The only client that reaches an isolated server. */
  readonly administrator: Client;
  isIsolated: boolean;
  stop(): Promise<void>;
}

/** Resolves once the server serves requests. */
export async function startIsolableServer(
  directory: string,
  version: string,
  onFatal: (error: Error) => void,
): Promise<IsolableServer> {
  const storage = await openStorage({
    ...PORTS,
    directory,
    fileSystem: realFileSystem,
    setsDamageAside: false,
    streams: true,
  });
  const socket = await openUdpSocket(FREE_PORT);
  const { address } = socket;
  const ownSocket = await openUdpSocket(FREE_PORT);
  const administrator = new Client({
    clock: PORTS.clock,
    entropy: PORTS.entropy,
    endpoint: createEndpoint({ ...PORTS, socket: ownSocket, keys: null, role: 'client' }),
    servers: [address],
  });
  const result: IsolableServer = {
    address,
    administrator,
    isIsolated: false,
    async stop() {
      await administrator.close();
      await server.stop();
    },
  };
  const filtered = withFilter(socket, (remote) => !result.isIsolated || remote === ownSocket.address);
  const opened = await openServer(
    { ...PORTS, storage, onFatal, network: { listen: async () => filtered, ownAddress: () => address } },
    {
      node: 'n1',
      version,
      clusterName: 'bramble',
      files: FILES,
      insecure: true,
      peers: [],
      join: [],
      foundingVersion: CLUSTER_VERSION,
      versionMax: CLUSTER_VERSION,
      transport: { keys: null },
    },
  );
  assert(opened.type === 'opened', 'a single server with an empty directory opens');
  const { server } = opened;
  await server.start();
  return result;
}

function withFilter(socket: DatagramSocket, isReachable: (remote: Address) => boolean): DatagramSocket {
  return {
    address: socket.address,
    loopbackBytesMax: socket.loopbackBytesMax,
    send(datagram, to) {
      if (isReachable(to)) socket.send(datagram, to);
    },
    onDatagram: (handler) =>
      socket.onDatagram((datagram, from) => {
        if (isReachable(from)) handler(datagram, from);
      }),
    close: () => socket.close(),
  };
}
