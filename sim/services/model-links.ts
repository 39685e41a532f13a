/** The links between the members of a group, in memory. Like sockets, they close when their process dies. */

import type { Link, LinkMessage, LocalLinks } from '../../service-manager/life-cycle/group-link.ts';
import type { Events, Life } from '../world/events.ts';

class End implements Link {
  peer: End = this;
  readonly life: Life;
  readonly #events: Events;
  #isClosed = false;
  #onMessage: (message: LinkMessage) => void = () => {};
  #onClose = (): void => {};

  constructor(events: Events, life: Life) {
    this.#events = events;
    this.life = life;
  }

  listen(onMessage: (message: LinkMessage) => void, onClose: () => void): void {
    [this.#onMessage, this.#onClose] = [onMessage, onClose];
  }

  send(message: LinkMessage): void {
    if (!this.#isClosed) this.#events.soon(this.peer.life, () => this.peer.#onMessage(message));
  }

  close(): void {
    if (this.#isClosed) return;
    for (const end of [this, this.peer]) {
      end.#isClosed = true;
      this.#events.soon(end.life, () => end.#onClose());
    }
  }
}

export class ModelLinks {
  readonly #events: Events;
  readonly #listeners = new Map<string, { life: Life; signal: AbortSignal; onLink(link: Link): void }>();
  readonly #ends = new Map<Life, End[]>();

  constructor(events: Events) {
    this.#events = events;
  }

  /** As the process `life` sees them. */
  of(life: Life): LocalLinks {
    return {
      listen: async (address, signal, onLink) => {
        if (this.#find(address) !== undefined) return false;
        this.#listeners.set(address, { life, signal, onLink });
        return true;
      },
      connect: async (address) => {
        const listener = this.#find(address);
        if (listener === undefined) return null;
        const [own, other] = [this.#open(life), this.#open(listener.life)];
        [own.peer, other.peer] = [other, own];
        this.#events.soon(listener.life, () => listener.onLink(other));
        return own;
      },
    };
  }

  onDeath(life: Life): void {
    for (const end of this.#ends.get(life) ?? []) end.close();
    this.#ends.delete(life);
  }

  #find(address: string) {
    const listener = this.#listeners.get(address);
    return listener?.life.dead || listener?.signal.aborted ? undefined : listener;
  }

  #open(life: Life): End {
    const end = new End(this.#events, life);
    this.#ends.getOrInsert(life, []).push(end);
    return end;
  }
}
