/** The real network of a server: its UDP socket, its own address, and the host names in --peers and --join. */

import type { Logger } from '../../core/base/ports.ts';
import { AddressBook, withNames } from '../../core/node/address-book.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { resolveAddress } from '../../core/node/resolve.ts';
import type { ServerNetwork } from '../../core/server/open-server.ts';
import type { Storage } from '../../core/storage/interface.ts';
import { isNumeric } from '../../core/transport/address.ts';
import type { Address, DatagramSocket } from '../../core/transport/interface.ts';
import { openUdpSocket, type UdpSocket } from '../../core/transport/udp.ts';
import { CommandError, cannotListen, EXIT } from '../../host/process/exit.ts';
import { lostAddress } from './lost-address.ts';
import { OwnAddress, peerAddresses } from './own-address.ts';
import type { ServerConfig } from './server-config.ts';

/** Closes the storage if the address cannot be bound, since the process then exits. */
export async function listen(
  config: ServerConfig,
  storage: Storage,
  address = config.listen,
): Promise<UdpSocket> {
  try {
    return await openUdpSocket(await resolveAddress(address));
  } catch (error) {
    await storage.close();
    const lost = (error as NodeJS.ErrnoException).code === 'EADDRNOTAVAIL' ? lostAddress(config) : null;
    if (lost === null) throw cannotListen(address, error);
    throw new CommandError(
      `Cannot listen on ${address}: ${lost.cause}. To fix that, ${lost.remedy}`,
      EXIT.no,
    );
  }
}

export class UdpNetwork implements ServerNetwork {
  socket: UdpSocket;
  readonly #config: ServerConfig;
  readonly #storage: Storage;
  readonly #book: AddressBook;
  readonly #own: OwnAddress;
  #isSocketUsed = false;

  /** `socket` is already bound, because the server may announce its port before it has a cluster. */
  constructor(config: ServerConfig, socket: UdpSocket, storage: Storage, logger: Logger) {
    this.socket = socket;
    this.#config = config;
    this.#storage = storage;
    this.#book = new AddressBook({ clock: nodeClock, logger, isIPv6: socket.address.startsWith('[') });
    this.#own = new OwnAddress(config, socket.address, this.#book);
  }

  async listen(): Promise<DatagramSocket> {
    if (this.#isSocketUsed) this.socket = await listen(this.#config, this.#storage, this.socket.address);
    this.#isSocketUsed = true;
    return this.socket;
  }

  ownAddress(): Address {
    return this.#own.best();
  }

  refreshOwnAddress(): Promise<void> {
    return this.#own.refresh();
  }

  resolveHost(node: string): Address | null {
    const { peers } = this.#config;
    const peer = peers?.find(({ id }) => id === node);
    if (peer === undefined || isNumeric(peer.address) || peers?.length === 1) return null;
    return node === this.#config.node ? this.#own.known() : this.#book.at(peer.address);
  }

  withNames(socket: DatagramSocket): DatagramSocket {
    // Host names cost an address book lookup per datagram, so bypass it if all addresses are numeric.
    return peerAddresses(this.#config).every(isNumeric) ? socket : withNames(socket, this.#book);
  }
}
