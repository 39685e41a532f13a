/**
 * The recording of a run, indexed by time, so that the page can draw any past instant without simulating. The worker's
 * cluster is at the end of the recording.
 */

import type { ClientView, EntryView, Flight, Highlight, LocksView, ServerView, Update } from './view.ts';

/** Binary search: the number of sorted items whose key is at most `limit`. */
export function countUpTo<Item>(items: readonly Item[], key: (item: Item) => number, limit: number): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (key(items[middle] as Item) <= limit) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** A value over time. */
class Track<View> {
  readonly #all: { readonly at: number; readonly view: View }[] = [];

  add(at: number, view: View): void {
    // If several changes happen at one time, the page shows only the last.
    if (this.#all.at(-1)?.at === at) this.#all.pop();
    this.#all.push({ at, view });
  }

  at(time: number): View | null {
    return this.#all[countUpTo(this.#all, ({ at }) => at, time) - 1]?.view ?? null;
  }
}

/** The cluster at one moment. */
export interface ClusterState {
  readonly at: number;
  readonly servers: ReadonlyMap<string, ServerView>;
  readonly clients: ReadonlyMap<string, ClientView>;
  readonly locks: LocksView | null;
  /** The cut link directions, as `from>to`. */
  readonly cuts: ReadonlySet<string>;
}

export class Recording {
  readonly highlights: Highlight[] = [];
  /** The times of non-routine changes, in order. */
  readonly steps: number[] = [];
  readonly #servers = new Map<string, Track<ServerView>>();
  readonly #clients = new Map<string, Track<ClientView>>();
  readonly #locks = new Track<LocksView>();
  readonly #cuts = new Track<readonly string[]>();
  readonly #entries = new Map<string, EntryView>();
  readonly #flights: Flight[] = [];
  #longestFlightMs = 0;

  add(updates: readonly Update[]): void {
    for (const item of updates) this.#add(item);
  }

  #add(item: Update): void {
    const { at } = item;
    if (item.isRoutine !== true && this.steps.at(-1) !== at) this.steps.push(at);
    switch (item.type) {
      case 'server': {
        return ensureTrack(this.#servers, item.node).add(at, item.view);
      }
      case 'client':
        return ensureTrack(this.#clients, item.name).add(at, item.view);
      case 'locks':
        return this.#locks.add(at, item.view);
      case 'cuts':
        return this.#cuts.add(at, item.view);
      case 'flight':
        this.#flights.push(item.view);
        this.#longestFlightMs = Math.max(this.#longestFlightMs, item.view.until - item.view.at);
        return;
      case 'highlight':
        this.highlights.push(item.view);
        return;
      case 'entry':
        this.#entries.set(`${item.view.index}.${item.view.term}`, item.view);
    }
  }

  stateAt(time: number): ClusterState {
    const all = <View>(tracks: ReadonlyMap<string, Track<View>>): Map<string, View> =>
      new Map(
        Array.from(tracks, ([name, track]) => [name, track.at(time)] as const).filter(
          (pair): pair is [string, View & {}] => pair[1] !== null,
        ),
      );
    return {
      at: time,
      servers: all(this.#servers),
      clients: all(this.#clients),
      locks: this.#locks.at(time),
      cuts: new Set(this.#cuts.at(time)),
    };
  }

  /** The datagrams in flight at a time. */
  inFlight(time: number): readonly Flight[] {
    const found: Flight[] = [];
    for (let at = countUpTo(this.#flights, (flight) => flight.at, time) - 1; at >= 0; at--) {
      const flight = this.#flights[at] as Flight;
      if (flight.at < time - this.#longestFlightMs) break;
      if (flight.until > time) found.push(flight);
    }
    return found;
  }

  /** The server to which a client has most recently sent a request, apart from keep-alives and the like. */
  lastAsked(client: string, time: number): string | null {
    const isRequest = ({ from, kind, at }: Flight): boolean =>
      from === client && kind === 'client' && at <= time;
    return this.#flights.findLast(isRequest)?.to ?? null;
  }

  entry(index: number, term: number): EntryView | null {
    return this.#entries.get(`${index}.${term}`) ?? null;
  }

  /** The time of the next step, or null if the recording has none. */
  stepAfter(time: number): number | null {
    return this.steps[countUpTo(this.steps, (at) => at, time)] ?? null;
  }

  highlightAfter(time: number): number | null {
    return this.highlights[countUpTo(this.highlights, ({ at }) => at, time)]?.at ?? null;
  }

  stepBefore(time: number): number | null {
    return this.steps[countUpTo(this.steps, (at) => at, time - 1e-6) - 1] ?? null;
  }
}

function ensureTrack<View>(tracks: Map<string, Track<View>>, name: string): Track<View> {
  const track = tracks.get(name) ?? new Track<View>();
  tracks.set(name, track);
  return track;
}
