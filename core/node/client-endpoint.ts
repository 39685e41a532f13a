/** Opens a client's endpoint over a real UDP socket, with its key. All entry points of the library use it. */

import { UsageError } from '../base/errors.ts';
import type { Logger } from '../base/ports.ts';
import { isNumeric, parseAddress } from '../transport/address.ts';
import { createEndpoint } from '../transport/endpoint.ts';
import type { Address, DatagramSocket, Endpoint } from '../transport/interface.ts';
import { openUdpSocket } from '../transport/udp.ts';
import { type ClientRole, clientKeyRing, type KeyRing, parseKeyFile } from '../wire/keys.ts';
import { nodeClock } from './clock.ts';
import { ensureCipher, nodeCrypto, nodeEntropy } from './crypto.ts';
import { cannotBind, DualStackSocket, isIPv6 } from './dual-stack.ts';
import { readKeyFile } from './keys-file.ts';
import { isLocalAddress } from './local-network.ts';
import { currentPacketBytesMax } from './packet-size.ts';

export interface ClientEndpointOptions {
  readonly keyFile?: string;
  /** The contents of a key file. */
  readonly key?: string;
  readonly insecure?: boolean;
  readonly observer?: boolean;
  readonly gateway?: boolean;
  readonly logger: Logger;
  /** The `host:port` to bind. By default the system chooses. */
  readonly localAddress?: string;
  readonly loseArriving?: () => boolean;
  /** Whether the path to or from a server is cut now. The lab imitates partitions with it. */
  readonly isCut?: (server: Address, direction: 'in' | 'out') => boolean;
  /**
   * The servers' IP addresses with ports, or their names if none has resolved yet. They decide whether the client opens
   * an IPv4 socket, an IPv6 one or both.
   */
  readonly towards: readonly Address[];
}

export async function openClientEndpoint(options: ClientEndpointOptions): Promise<Endpoint> {
  const keys = await readKeys(options);
  if (keys !== null) await ensureCipher();
  const opened = await openSocket(options);
  const socket = options.towards.every(isNumeric) ? opened : withoutNames(opened);
  const { logger, loseArriving } = options;
  const isCut = options.isCut ?? (loseArriving && ((_, direction) => direction === 'in' && loseArriving()));
  return createEndpoint({
    socket: isCut === undefined ? socket : withLoss(socket, isCut),
    clock: nodeClock,
    entropy: nodeEntropy,
    crypto: nodeCrypto,
    logger,
    keys,
    role: 'client',
    packetBytesMax: currentPacketBytesMax(),
    isLocal: isLocalAddress,
  });
}

/** Drops the datagrams to a host name, which Node would look up for each of them. */
function withoutNames(socket: DatagramSocket): DatagramSocket {
  return withLoss(socket, (server, direction) => direction === 'out' && !isNumeric(server));
}

function withLoss(
  socket: DatagramSocket,
  isCut: NonNullable<ClientEndpointOptions['isCut']>,
): DatagramSocket {
  return {
    address: socket.address,
    ...(socket.loopbackBytesMax === undefined ? {} : { loopbackBytesMax: socket.loopbackBytesMax }),
    send: (datagram, to) => {
      if (!isCut(to, 'out')) socket.send(datagram, to);
    },
    diagnose: (to) => socket.diagnose?.(to) ?? null,
    onDatagram: (handler) =>
      socket.onDatagram((datagram, from) => {
        if (!isCut(from, 'in')) handler(datagram, from);
      }),
    close: () => socket.close(),
  };
}

/** Returns null for an insecure endpoint. */
async function readKeys({
  keyFile,
  key,
  insecure = false,
  observer = false,
  gateway = false,
  logger,
}: ClientEndpointOptions): Promise<KeyRing | null> {
  // An environment variable may supply the string "false", which must not disable encryption.
  if (typeof insecure !== 'boolean') {
    throw new UsageError(`Cannot connect: insecure is "${insecure}", neither true nor false`);
  }
  const credentials = [keyFile, key, insecure || undefined].filter((option) => option !== undefined);
  if (credentials.length !== 1) {
    throw new UsageError('Cannot connect: give one of keyFile, key and insecure');
  }
  if (insecure) return null;
  const role: ClientRole = observer ? 'observer' : gateway ? 'gateway' : 'client';
  if (keyFile !== undefined) {
    const loaded = await readKeyFile(keyFile, ['client', 'observer', 'gateway', 'cluster']);
    for (const warning of loaded.warnings) logger.log('warn', warning);
    return clientKeyRing(nodeCrypto, loaded.key, role);
  }
  if (typeof key !== 'string') throw new UsageError('Cannot connect: key is not the contents of a key file');
  const parsed = parseKeyFile(key);
  if (typeof parsed === 'string') throw new UsageError(`Cannot use the key given: ${parsed}`);
  return clientKeyRing(nodeCrypto, parsed, role);
}

async function openSocket({ localAddress, towards }: ClientEndpointOptions): Promise<DatagramSocket> {
  if (localAddress !== undefined) {
    const bind = parseAddress(localAddress, 0);
    if (bind === null) throw new UsageError(`Cannot bind "${localAddress}": it is not host:port`);
    if (towards.every(isNumeric) && !towards.some((address) => isIPv6(address) === bind.host.includes(':'))) {
      throw new UsageError(
        `Cannot connect from ${localAddress} to ${towards.join(', ')}: one is IPv4, the other IPv6`,
      );
    }
    return openUdpSocket(bind).catch(cannotBind(bind));
  }
  const socket = new DualStackSocket();
  await socket.open(towards);
  return socket;
}
