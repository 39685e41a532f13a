/**
 * Chooses which connection to evict when the connection limit is reached. No IO.
 *
 * Invariants: the address with the most connections loses one, so it cannot lock out other addresses. Its idle
 * connections are evicted before its newest one. A connection that holds a lock is kept, unless such connections leave
 * too little room for all others.
 */

/**
 * `idle`: no request is in flight. `working`: a request is being handled. `answering`: the response is ready, but the
 * client has not read it. `holding`: closing the connection would release a lock.
 */
export type State = 'idle' | 'working' | 'answering' | 'holding';

interface Entry {
  readonly address: string;
  state: State;
}

export const CONNECTIONS_MAX = 256;
/** The fraction of the limit that lock holders cannot take from other addresses. */
const RESERVED_FRACTION = 1 / 8;

export class Connections<Connection> {
  /** In the order in which their states last changed. */
  readonly #entries = new Map<Connection, Entry>();
  readonly #connectionsMax: number;

  constructor(connectionsMax = CONNECTIONS_MAX) {
    this.#connectionsMax = connectionsMax;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Adds a connection. Returns the connection to evict, which may be the new one, or null if there is room. */
  add(connection: Connection, address: string): Connection | null {
    this.#entries.set(connection, { address, state: 'idle' });
    return this.#entries.size <= this.#connectionsMax ? null : this.#victim(connection, address);
  }

  remove(connection: Connection): void {
    this.#entries.delete(connection);
  }

  stateOf(connection: Connection): State | null {
    return this.#entries.get(connection)?.state ?? null;
  }

  setState(connection: Connection, state: State): void {
    const entry = this.#entries.get(connection);
    // The connection may have been closed meanwhile.
    if (entry === undefined) return;
    this.#entries.delete(connection);
    entry.state = state;
    this.#entries.set(connection, entry);
  }

  #victim(newest: Connection, address: string): Connection {
    const all = [...this.#entries];
    const withoutLock = all.filter(([, { state }]) => state !== 'holding');
    const candidates = withoutLock.length > this.#connectionsMax * RESERVED_FRACTION ? withoutLock : all;
    const busiestAddress = mostFrequent(candidates.map(([, entry]) => entry.address));
    const fromBusiest = candidates.filter(
      ([candidate, entry]) => entry.address === busiestAddress && candidate !== newest,
    );
    const first = (state: State): Connection | undefined =>
      fromBusiest.find(([, entry]) => entry.state === state)?.[0];
    // A busy connection is evicted only for a new connection from another address. Otherwise the new one is refused.
    const busy = busiestAddress === address ? undefined : (first('working') ?? first('holding'));
    return first('idle') ?? first('answering') ?? busy ?? newest;
  }
}

function mostFrequent(addresses: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const address of addresses) counts.set(address, (counts.get(address) ?? 0) + 1);
  return [...counts].reduce((best, candidate) => (candidate[1] > best[1] ? candidate : best))[0];
}
