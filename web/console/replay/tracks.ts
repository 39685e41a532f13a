// Aligns the servers' traces on one clock. Times are milliseconds relative to the freeze, so they are negative.
//
// Servers on one machine share a clock and need no correction. Across machines the agent knows the clock offset only to
// a few milliseconds, which exceeds the message latency. A server's times are therefore shifted forward until no
// heartbeat or vote arrives before it was sent.

import type { RecordedSeries, RecordedSpan, Recording, ServerRecording } from '../../../agent/api.ts';
import type { MessageSummary } from '../../shared/raft-labels.ts';

export interface TraceEvent extends MessageSummary {
  readonly atMs: number;
}

export interface Track extends Omit<ServerRecording, 'clockMs' | 'series'> {
  readonly series: readonly (Omit<RecordedSeries, 'notes'> & { readonly notes: readonly TraceEvent[] })[];
}

/** The minimum message latency. */
export const FLIGHT_MS_MIN = 0.02;
/** Clocks drift, so each interval of this length gets its own correction. */
const CORRECTION_INTERVAL_MS = 2_000;
/** These messages are never retransmitted, so two equal trace events refer to the same message. */
const UNIQUE_MESSAGE_TYPES = ['heartbeat', 'heartbeat-reply', 'vote'];

/** Identifies a message in both the sender's and the receiver's trace. */
export const messageKey = ({ term, first, last }: TraceEvent): string => `${term} ${first} ${last}`;

export function traceEvents(
  track: Track | undefined,
  wanted: Omit<RecordedSeries, 'notes'>,
): readonly TraceEvent[] {
  const found = track?.series.find(
    ({ way, peer, message }) => way === wanted.way && peer === wanted.peer && message === wanted.message,
  );
  return found?.notes ?? [];
}

function toTrack({ clockMs: _, series, ...rest }: ServerRecording): Track {
  const unpackEvents = ({ message, notes }: RecordedSeries): TraceEvent[] =>
    Array.from({ length: notes.length >> 2 }, (_, at) => {
      const [atMs, term, first, last] = notes.slice(4 * at, 4 * at + 4) as [number, number, number, number];
      return { message, atMs, term, first, last };
    });
  return { ...rest, series: series.map((item) => ({ ...item, notes: unpackEvents(item) })) };
}

function shiftTrack(track: Track, move: (ms: number) => number): Track {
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
    series: track.series.map((item) => ({ ...item, notes: item.notes.map(point) })),
    silences: track.silences.map(span),
    faults: track.faults.map(span),
  };
}

interface Delivery {
  readonly from: string;
  readonly to: string;
  readonly sentMs: number;
  readonly receivedMs: number;
}

function findDeliveries(tracks: readonly Track[]): Delivery[] {
  return tracks.flatMap(({ node: to, series }) =>
    series.flatMap(({ way, peer: from, message, notes }) => {
      if (way !== 'received' || !UNIQUE_MESSAGE_TYPES.includes(message)) return [];
      const sender = tracks.find(({ node }) => node === from);
      const sent = traceEvents(sender, { way: 'sent', peer: to, message });
      const times = new Map(sent.toReversed().map((event) => [messageKey(event), event.atMs]));
      return notes.flatMap((event) => {
        const sentMs = times.get(messageKey(event));
        return sentMs === undefined ? [] : [{ from, to, sentMs, receivedMs: event.atMs }];
      });
    }),
  );
}

const intervalIndex = (ms: number): number => Math.floor(ms / CORRECTION_INTERVAL_MS);

/** Each server's clock correction for each interval in which a message arrived, oldest first. */
function clockShifts(tracks: readonly Track[]): { interval: number; shifts: Map<string, number> }[] {
  const byInterval = new Map<number, Delivery[]>();
  for (const delivery of findDeliveries(tracks)) {
    const interval = intervalIndex(delivery.receivedMs);
    if (byInterval.get(interval)?.push(delivery) === undefined) byInterval.set(interval, [delivery]);
  }
  const shifts = new Map<string, number>();
  return [...byInterval]
    .sort(([a], [b]) => a - b)
    .map(([interval, deliveries]) => {
      // Correcting one server may require correcting another, but no chain is longer than the number of servers.
      for (const _ of tracks) {
        for (const { from, to, sentMs, receivedMs } of deliveries) {
          const neededShiftMs = sentMs + (shifts.get(from) ?? 0) + FLIGHT_MS_MIN - receivedMs;
          if (neededShiftMs > (shifts.get(to) ?? 0)) shifts.set(to, neededShiftMs);
        }
      }
      return { interval, shifts: new Map(shifts) };
    });
}

export function alignTracks({ servers }: Recording): Track[] {
  const frozenMs = Math.max(...servers.map(({ clockMs }) => clockMs));
  const uncorrected = servers.map((server) =>
    shiftTrack(toTrack(server), (ms) => ms + (server.clockMs - frozenMs)),
  );
  const shiftsByInterval = clockShifts(uncorrected);
  if (shiftsByInterval.every(({ shifts }) => shifts.size === 0)) return uncorrected;
  const shiftsAt = (ms: number) =>
    (shiftsByInterval.findLast(({ interval }) => interval <= intervalIndex(ms)) ?? shiftsByInterval[0])
      ?.shifts;
  return uncorrected.map((track) => shiftTrack(track, (ms) => ms + (shiftsAt(ms)?.get(track.node) ?? 0)));
}
