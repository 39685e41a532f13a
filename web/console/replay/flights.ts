// Reconstructs messages in flight by matching the sender's and the receiver's trace events.
//
// Invariants: every flight corresponds to a traced message. A flight is marked lost only if the receiver would have
// traced its arrival. If only one end traced it, the flight gets the median latency.

import { describeRaftMessage } from '../../shared/raft-labels.ts';
import type { Flight } from '../../shared/raft-view.ts';
import { FLIGHT_MS_MIN, messageKey, type TraceEvent, type Track, traceEvents } from './tracks.ts';

/**
 * After a heartbeat or append, a server traces no other message of that type for this long
 * (core/server/replica/trace-buffer.ts).
 */
const SAMPLING_GAP_MS = 40;
/** The latency to assume if no message was traced at both ends. */
const DEFAULT_LATENCY_MS = 0.5;
/** The clock skew that may remain after correction. */
const SKEW_MS_MAX = 2;
/** A message sent this close to the end of the receiver's trace may still have been in flight. */
const IN_FLIGHT_MS_MAX = 100;

interface Match {
  readonly from: string;
  readonly to: string;
  readonly event: TraceEvent;
  readonly sentMs: number | null;
  readonly receivedMs: number | null;
  readonly isLost: boolean;
}

/** Matches each receive event with the latest unmatched, equal send event before it. */
function matchEvents(
  sent: readonly TraceEvent[],
  received: readonly TraceEvent[],
): Map<TraceEvent, TraceEvent> {
  const unmatchedSends = new Map<string, TraceEvent>();
  const partners = new Map<TraceEvent, TraceEvent>();
  let next = 0;
  for (const event of received) {
    for (; (sent[next]?.atMs ?? Number.POSITIVE_INFINITY) <= event.atMs + SKEW_MS_MAX; next++)
      unmatchedSends.set(messageKey(sent[next]!), sent[next]!);
    const partner = unmatchedSends.get(messageKey(event));
    if (partner !== undefined) partners.set(partner, event);
    unmatchedSends.delete(messageKey(event));
  }
  return partners;
}

/** Whether a server's trace is complete at this time. A killed server loses its last trace events. */
function covers(track: Track | undefined, atMs: number): boolean {
  if (track === undefined || track.states.length === 0 || atMs < track.fromMs) return false;
  const wasKilled = track.faults.some(
    ({ fault: { kind }, fromMs, untilMs }) => kind === 'kill' && fromMs <= atMs && atMs < (untilMs ?? 1e9),
  );
  const isSilent = track.silences.some(
    ({ fromMs, untilMs }) => fromMs - IN_FLIGHT_MS_MAX <= atMs && atMs < (untilMs ?? 1e9),
  );
  return wasKilled || (!isSilent && atMs < track.untilMs - IN_FLIGHT_MS_MAX);
}

interface Channel {
  readonly from: string;
  readonly to: string;
  readonly message: string;
}

function matchChannel({ from, to, message }: Channel, tracks: ReadonlyMap<string, Track>): Match[] {
  const sent = traceEvents(tracks.get(from), { way: 'sent', peer: to, message });
  const received = traceEvents(tracks.get(to), { way: 'received', peer: from, message });
  const partners = matchEvents(sent, received);
  const paired = new Set(partners.values());
  const matches: Match[] = received
    .filter((event) => !paired.has(event))
    .map((event) => ({ from, to, event, sentMs: null, receivedMs: event.atMs, isLost: false }));
  // Iterate backwards, so that the next message's arrival time is known.
  let nextArrivalMs = Number.POSITIVE_INFINITY;
  let before = received.length - 1;
  for (const event of sent.toReversed()) {
    const receivedMs = partners.get(event)?.atMs ?? null;
    nextArrivalMs = receivedMs ?? nextArrivalMs;
    const limitMs = Math.min(nextArrivalMs, event.atMs + 1_000);
    while (before >= 0 && received[before]!.atMs >= limitMs) before--;
    // The message may have arrived in the sampling gap after another one, which then represents both.
    const isInGap =
      describeRaftMessage(event).kind !== 'vote' &&
      (received[before]?.atMs ?? -1e9) + SAMPLING_GAP_MS > event.atMs;
    if (receivedMs === null && isInGap) continue;
    const isLost = receivedMs === null && covers(tracks.get(to), event.atMs);
    matches.push({ from, to, event, sentMs: event.atMs, receivedMs, isLost });
  }
  return matches;
}

/** Sorted by send time. */
export function reconstructFlights(all: readonly Track[]): Flight[] {
  const tracks = new Map(all.map((track) => [track.node, track]));
  const channels = new Map<string, Channel>();
  for (const { node, series } of all) {
    for (const { way, peer, message } of series) {
      const [from, to] = way === 'sent' ? [node, peer] : [peer, node];
      channels.set(`${from} ${to} ${message}`, { from, to, message });
    }
  }
  const matches = [...channels.values()].flatMap((way) => matchChannel(way, tracks));
  const latenciesMs = Float64Array.from(
    matches.flatMap(({ sentMs, receivedMs }) =>
      sentMs === null || receivedMs === null ? [] : [receivedMs - sentMs],
    ),
  ).sort();
  const medianMs = Math.max(FLIGHT_MS_MIN, latenciesMs[latenciesMs.length >> 1] ?? DEFAULT_LATENCY_MS);
  return matches
    .map(({ from, to, event, sentMs, receivedMs, isLost }): Flight => {
      const at = sentMs ?? (receivedMs as number) - medianMs;
      const until = Math.max(at + FLIGHT_MS_MIN, receivedMs ?? at + medianMs);
      return { from, to, at, until, isLost, ...describeRaftMessage(event) };
    })
    .sort((a, b) => a.at - b.at);
}
