// Aligns the servers' traces on one clock. Times are milliseconds relative to the freeze, so they are negative.
//
// Servers on one machine share a clock and need no correction. Across machines the agent knows the clock offset only to
// a few milliseconds, which exceeds the message latency. A server's times are therefore shifted forward until no
// heartbeat or vote arrives before it was sent.

import type { RecordedSeries, RecordedSpan, Recording, ServerRecording } from '../../../agent/api.ts';
import type { Brief } from '../../shared/raft-labels.ts';

export interface Note extends Brief {
  readonly atMs: number;
}

export interface Track extends Omit<ServerRecording, 'clockMs' | 'series'> {
  readonly series: readonly (Omit<RecordedSeries, 'notes'> & { readonly notes: readonly Note[] })[];
}

/** The minimum message latency. */
export const FLIGHT_MS_MIN = 0.02;
/** Clocks drift, so each interval of this length gets its own correction. */
const STRETCH_MS = 2_000;
/** These messages are never retransmitted, so two equal trace events refer to the same message. */
const UNIQUE = ['heartbeat', 'heartbeat-reply', 'vote'];

/** Identifies a message in both the sender's and the receiver's trace. */
export const keyOf = ({ term, first, last }: Note): string => `${term} ${first} ${last}`;

export function notesOf(track: Track | undefined, wanted: Omit<RecordedSeries, 'notes'>): readonly Note[] {
  const found = track?.series.find(
    ({ way, peer, message }) => way === wanted.way && peer === wanted.peer && message === wanted.message,
  );
  return found?.notes ?? [];
}

function trackOf({ clockMs: _, series, ...rest }: ServerRecording): Track {
  const unpacked = ({ message, notes }: RecordedSeries): Note[] =>
    Array.from({ length: notes.length >> 2 }, (_, at) => {
      const [atMs, term, first, last] = notes.slice(4 * at, 4 * at + 4) as [number, number, number, number];
      return { message, atMs, term, first, last };
    });
  return { ...rest, series: series.map((one) => ({ ...one, notes: unpacked(one) })) };
}

function moved(track: Track, move: (ms: number) => number): Track {
  const point = <Item extends { readonly atMs: number }>(item: Item): Item => ({
    ...item,
    atMs: move(item.atMs),
  });
  const span = <Item extends RecordedSpan>(item: Item): Item => ({
    ...item,
    fromMs: move(item.fromMs),
    untilMs: item.untilMs === null ? null : move(item.untilMs),
  });
  return {
    node: track.node,
    fromMs: move(track.fromMs),
    untilMs: move(track.untilMs),
    states: track.states.map(point),
    series: track.series.map((one) => ({ ...one, notes: one.notes.map(point) })),
    silences: track.silences.map(span),
    faults: track.faults.map(span),
  };
}

interface Crossing {
  readonly from: string;
  readonly to: string;
  readonly sentMs: number;
  readonly receivedMs: number;
}

function crossingsOf(tracks: readonly Track[]): Crossing[] {
  return tracks.flatMap(({ node: to, series }) =>
    series.flatMap(({ way, peer: from, message, notes }) => {
      if (way !== 'received' || !UNIQUE.includes(message)) return [];
      const sender = tracks.find(({ node }) => node === from);
      const sent = notesOf(sender, { way: 'sent', peer: to, message });
      const times = new Map(sent.toReversed().map((note) => [keyOf(note), note.atMs]));
      return notes.flatMap((note) => {
        const sentMs = times.get(keyOf(note));
        return sentMs === undefined ? [] : [{ from, to, sentMs, receivedMs: note.atMs }];
      });
    }),
  );
}

const stretchOf = (ms: number): number => Math.floor(ms / STRETCH_MS);

/** Each server's clock correction for each interval in which a message arrived, oldest first. */
function shiftsOf(tracks: readonly Track[]): { stretch: number; shifts: Map<string, number> }[] {
  const byStretch = new Map<number, Crossing[]>();
  for (const crossing of crossingsOf(tracks)) {
    const stretch = stretchOf(crossing.receivedMs);
    if (byStretch.get(stretch)?.push(crossing) === undefined) byStretch.set(stretch, [crossing]);
  }
  const shifts = new Map<string, number>();
  return [...byStretch]
    .sort(([one], [other]) => one - other)
    .map(([stretch, crossings]) => {
      // Correcting one server may require correcting another, but no chain is longer than the number of servers.
      for (const _ of tracks) {
        for (const { from, to, sentMs, receivedMs } of crossings) {
          const needed = sentMs + (shifts.get(from) ?? 0) + FLIGHT_MS_MIN - receivedMs;
          if (needed > (shifts.get(to) ?? 0)) shifts.set(to, needed);
        }
      }
      return { stretch, shifts: new Map(shifts) };
    });
}

export function tracksOf({ servers }: Recording): Track[] {
  const frozenMs = Math.max(...servers.map(({ clockMs }) => clockMs));
  const rough = servers.map((server) => moved(trackOf(server), (ms) => ms + (server.clockMs - frozenMs)));
  const all = shiftsOf(rough);
  if (all.every(({ shifts }) => shifts.size === 0)) return rough;
  const shiftsAt = (ms: number) =>
    (all.findLast(({ stretch }) => stretch <= stretchOf(ms)) ?? all[0])?.shifts;
  return rough.map((track) => moved(track, (ms) => ms + (shiftsAt(ms)?.get(track.node) ?? 0)));
}
