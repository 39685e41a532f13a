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
  readonly from: string;
  readonly state: State;
}

export const CONNECTIONS_MAX = 256;
/** The fraction of the limit that lock holders cannot take from other addresses. */
const RESERVED_FRACTION = 1 / 8;

export class Connections<Connection> {
  /** In the order in which their states last changed. */
  readonly #entries = new Map<Connection, Entry>();
  readonly #max: number;

  constructor(max = CONNECTIONS_MAX) {
    this.#max = max;
  }

  get size(): number {
    return this.#entries.size;
  }

  /** Adds a connection. Returns the connection to evict, which may be the new one, or null if there is room. */
  add(connection: Connection, from: string): Connection | null {
    this.#entries.set(connection, { from, state: 'idle' });
    return this.#entries.size <= this.#max ? null : this.#victim(connection, from);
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
    this.#entries.set(connection, { ...entry, state });
  }

  #victim(newest: Connection, from: string): Connection {
    const all = [...this.#entries];
    const others = all.filter(([, { state }]) => state !== 'holding');
    const candidates = others.length > this.#max * RESERVED_FRACTION ? others : all;
    const busiest = mostFrequent(candidates.map(([, entry]) => entry.from));
    const fromBusiest = candidates.filter(
      ([candidate, entry]) => entry.from === busiest && candidate !== newest,
    );
    const first = (state: State): Connection | undefined =>
      fromBusiest.find(([, entry]) => entry.state === state)?.[0];
    // A busy connection is evicted only for a new connection from another address. Otherwise the new one is refused.
    const busy = busiest === from ? undefined : (first('working') ?? first('holding'));
    return first('idle') ?? first('answering') ?? busy ?? newest;
  }
}

function mostFrequent(addresses: readonly string[]): string {
  const counts = new Map<string, number>();
  for (const from of addresses) counts.set(from, (counts.get(from) ?? 0) + 1);
  return [...counts].reduce((most, candidate) => (candidate[1] > most[1] ? candidate : most))[0];
}
