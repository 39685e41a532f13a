/** The watcher's socket to the wrapper, which the jobs of all slots share. */

import { Socket } from 'node:net';
import {
  type Addressed,
  addressedLine,
  type FromWrapper,
  forEachLine,
  type ToWrapper,
} from './watch-protocol.ts';

export interface SlotListener {
  onMessage(message: FromWrapper): void;
  /** The wrapper has exited, or the connection was closed. It may be called more than once. */
  onDisconnect(): void;
}

export class WrapperConnection {
  readonly #socket: Socket;
  readonly #slots = new Map<number, SlotListener>();

  constructor(descriptor: number) {
    // The event loop reads a socket directly on every iteration. A file stream would use the thread pool, which could
    // delay messages.
    this.#socket = new Socket({ fd: descriptor });
    forEachLine(this.#socket, (line) => {
      const { slot = 0, ...message } = JSON.parse(line) as Addressed<FromWrapper>;
      this.#slots.get(slot)?.onMessage(message);
    });
    const onDisconnect = (): void => {
      for (const listener of this.#slots.values()) listener.onDisconnect();
    };
    this.#socket.on('end', onDisconnect).on('error', onDisconnect).on('close', onDisconnect);
  }

  open(slot: number, listener: SlotListener): void {
    this.#slots.set(slot, listener);
    if (slot > 0) this.send(slot, { type: 'open' });
  }

  send(slot: number, message: ToWrapper): void {
    if (this.#socket.writable) this.#socket.write(addressedLine(message, slot));
  }

  /** The socket closes with the last slot. */
  close(slot: number): void {
    this.#slots.delete(slot);
    if (this.#slots.size === 0) this.#socket.destroy();
  }
}
