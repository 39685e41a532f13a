// The last minutes of a cluster, prepared for playback. Times are milliseconds relative to the freeze.

import type { Recording } from '../../../agent/api.ts';
import type { DiagramServer, DiagramState, Flight } from '../../shared/raft-view.ts';
import { affectsLink } from '../faults/fault-kinds.ts';
import { type Election, findElections, type ReplayEvent, replayEvents } from './events.ts';
import { reconstructFlights } from './flights.ts';
import { findOutages, type Outage } from './outages.ts';
import { alignTracks, type Track } from './tracks.ts';

export interface Playback {
  /** Sorted. */
  readonly nodes: readonly string[];
  /** The servers that have no trace. */
  readonly unrecorded: readonly string[];
  readonly fromMs: number;
  readonly untilMs: number;
  readonly tracks: ReadonlyMap<string, Track & { readonly outages: readonly Outage[] }>;
  readonly flights: readonly Flight[];
  readonly events: readonly ReplayEvent[];
  readonly elections: readonly Election[];
}

const UNKNOWN: DiagramServer = { state: 'unknown', role: 'follower', term: 0, leader: '', votedFor: '' };

/** `members`: all servers, with or without a trace. Returns null if none has a trace. */
export function buildPlayback(recording: Recording, members: readonly string[]): Playback | null {
  const tracks = alignTracks(recording);
  const recorded = tracks.filter(({ states }) => states.length > 0);
  if (recorded.length === 0) return null;
  const flights = reconstructFlights(tracks);
  const nodes = [...new Set([...members, ...recorded.map(({ node }) => node)])].sort();
  const responsive = recorded.filter(({ silences }) => silences.at(-1)?.untilMs !== null);
  const fromMs = Math.min(...recorded.map((track) => track.fromMs));
  return {
    nodes,
    unrecorded: nodes.filter((id) => !recorded.some(({ node }) => node === id)),
    fromMs,
    untilMs: responsive.length === 0 ? 0 : Math.min(...responsive.map(({ untilMs }) => untilMs)),
    tracks: new Map(tracks.map((track) => [track.node, { ...track, outages: findOutages(track, flights) }])),
    flights,
    events: replayEvents(tracks).filter(({ atMs }) => atMs >= fromMs),
    elections: findElections(tracks, flights),
  };
}

function serverAt({ tracks }: Playback, node: string, ms: number): DiagramServer {
  const track = tracks.get(node);
  const recordedState = track?.states.findLast(({ atMs }) => atMs <= ms);
  if (track === undefined || recordedState === undefined) return UNKNOWN;
  const outage = track.outages.find(({ fromMs, untilMs }) => fromMs < ms && ms < untilMs);
  return { ...recordedState, state: outage?.state ?? 'up' };
}

export function diagramStateAt(playback: Playback, ms: number): DiagramState {
  const { nodes, tracks } = playback;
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
      .filter((to) => partitions.some(({ fault }) => affectsLink(fault, from, to)))
      .map((to) => `${from}>${to}`),
  );
  const servers = new Map(nodes.map((node) => [node, serverAt(playback, node, ms)]));
  return { at: ms, servers, clients: new Map(), locks: null, cuts: new Set(cuts) };
}

/** The messages in flight at any time in [fromMs, untilMs]. */
export function flightsWithin(flights: readonly Flight[], fromMs: number, untilMs = fromMs): Flight[] {
  return flights.filter(({ at, until }) => at <= untilMs && fromMs < until);
}
