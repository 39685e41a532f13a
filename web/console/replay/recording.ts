// The last minutes of a cluster, prepared for playback. Times are milliseconds relative to the freeze.

import type { Recording } from '../../../agent/api.ts';
import type { Flight, Pictured, PicturedServer } from '../../shared/raft-view.ts';
import { actsOn } from '../fault-kinds.ts';
import { type Absence, absencesOf } from './absences.ts';
import { flightsOf } from './flights.ts';
import { type Election, electionsOf, type Moment, momentsOf } from './moments.ts';
import { type Track, tracksOf } from './tracks.ts';

export interface Film {
  /** Sorted. */
  readonly nodes: readonly string[];
  /** The servers that have no trace. */
  readonly unrecorded: readonly string[];
  readonly fromMs: number;
  readonly untilMs: number;
  readonly tracks: ReadonlyMap<string, Track & { readonly absences: readonly Absence[] }>;
  readonly flights: readonly Flight[];
  readonly moments: readonly Moment[];
  readonly elections: readonly Election[];
}

const UNKNOWN: PicturedServer = { state: 'unknown', role: 'follower', term: 0, leader: '', votedFor: '' };

/** `members`: all servers, with or without a trace. Returns null if none has a trace. */
export function filmOf(recording: Recording, members: readonly string[]): Film | null {
  const tracks = tracksOf(recording);
  const recorded = tracks.filter(({ states }) => states.length > 0);
  if (recorded.length === 0) return null;
  const flights = flightsOf(tracks);
  const nodes = [...new Set([...members, ...recorded.map(({ node }) => node)])].sort();
  const answering = recorded.filter(({ silences }) => silences.at(-1)?.untilMs !== null);
  const fromMs = Math.min(...recorded.map((track) => track.fromMs));
  return {
    nodes,
    unrecorded: nodes.filter((id) => !recorded.some(({ node }) => node === id)),
    fromMs,
    untilMs: answering.length === 0 ? 0 : Math.min(...answering.map(({ untilMs }) => untilMs)),
    tracks: new Map(tracks.map((track) => [track.node, { ...track, absences: absencesOf(track, flights) }])),
    flights,
    moments: momentsOf(tracks).filter(({ atMs }) => atMs >= fromMs),
    elections: electionsOf(tracks, flights),
  };
}

function serverAt({ tracks }: Film, node: string, ms: number): PicturedServer {
  const track = tracks.get(node);
  const known = track?.states.findLast(({ atMs }) => atMs <= ms);
  if (track === undefined || known === undefined) return UNKNOWN;
  const absence = track.absences.find(({ fromMs, untilMs }) => fromMs < ms && ms < untilMs);
  return { ...known, state: absence?.state ?? 'up' };
}

export function picturedAt(film: Film, ms: number): Pictured {
  const { nodes, tracks } = film;
  const partitions = [...tracks.values()]
    .flatMap(({ faults }) => faults)
    .filter(
      ({ fault, fromMs, untilMs }) =>
        fault.kind === 'partition' &&
        fault.idle === undefined &&
        fromMs <= ms &&
        (untilMs === null || ms < untilMs),
    );
  const cuts = nodes.flatMap((from) =>
    nodes
      .filter((to) => partitions.some(({ fault }) => actsOn(fault, from, to)))
      .map((to) => `${from}>${to}`),
  );
  const servers = new Map(nodes.map((node) => [node, serverAt(film, node, ms)]));
  return { at: ms, servers, clients: new Map(), locks: null, cuts: new Set(cuts) };
}

/** The messages in flight at any time in [fromMs, untilMs]. */
export function flightsWithin(flights: readonly Flight[], fromMs: number, untilMs = fromMs): Flight[] {
  return flights.filter(({ at, until }) => at <= untilMs && fromMs < until);
}
