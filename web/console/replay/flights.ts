// Reconstructs messages in flight by matching the sender's and the receiver's trace events.
//
// Invariants: every flight corresponds to a traced message. A flight is marked lost only if the receiver would have
// traced its arrival. If only one end traced it, the flight gets the median latency.

import { sayBrief } from '../../shared/raft-labels.ts';
import type { Flight } from '../../shared/raft-view.ts';
import { FLIGHT_MS_MIN, keyOf, type Note, notesOf, type Track } from './tracks.ts';

/**
 * After a heartbeat or append, a server traces no other message of that type for this long
 * (core/server/replica/trace-buffer.ts).
 */
const GAP_MS = 40;
/** The latency to assume if no message was traced at both ends. */
const USUAL_MS = 0.5;
/** The clock skew that may remain after correction. */
const EARLY_MS_MAX = 2;
/** A message sent this close to the end of the receiver's trace may still have been in flight. */
const UNDER_WAY_MS = 100;

interface Found {
  readonly from: string;
  readonly to: string;
  readonly note: Note;
  readonly sentMs: number | null;
  readonly receivedMs: number | null;
  readonly isLost: boolean;
}

/** Matches each receive event with the latest unmatched, equal send event before it. */
function partnersOf(sent: readonly Note[], received: readonly Note[]): Map<Note, Note> {
  const waiting = new Map<string, Note>();
  const partners = new Map<Note, Note>();
  let next = 0;
  for (const note of received) {
    for (; (sent[next]?.atMs ?? Number.POSITIVE_INFINITY) <= note.atMs + EARLY_MS_MAX; next++)
      waiting.set(keyOf(sent[next]!), sent[next]!);
    const partner = waiting.get(keyOf(note));
    if (partner !== undefined) partners.set(partner, note);
    waiting.delete(keyOf(note));
  }
  return partners;
}

/** Whether a server's trace is complete at this time. A killed server loses its last trace events. */
function covers(track: Track | undefined, atMs: number): boolean {
  if (track === undefined || track.states.length === 0 || atMs < track.fromMs) return false;
  const stopped = track.faults.some(
    ({ fault: { kind }, fromMs, untilMs }) => kind === 'kill' && fromMs <= atMs && atMs < (untilMs ?? 1e9),
  );
  const isSilent = track.silences.some(
    ({ fromMs, untilMs }) => fromMs - UNDER_WAY_MS <= atMs && atMs < (untilMs ?? 1e9),
  );
  return stopped || (!isSilent && atMs < track.untilMs - UNDER_WAY_MS);
}

interface Way {
  readonly from: string;
  readonly to: string;
  readonly message: string;
}

function foundOn({ from, to, message }: Way, tracks: ReadonlyMap<string, Track>): Found[] {
  const sent = notesOf(tracks.get(from), { way: 'sent', peer: to, message });
  const received = notesOf(tracks.get(to), { way: 'received', peer: from, message });
  const partners = partnersOf(sent, received);
  const paired = new Set(partners.values());
  const found: Found[] = received
    .filter((note) => !paired.has(note))
    .map((note) => ({ from, to, note, sentMs: null, receivedMs: note.atMs, isLost: false }));
  // Iterate backwards, so that the next message's arrival time is known.
  let nextArrivalMs = Number.POSITIVE_INFINITY;
  let before = received.length - 1;
  for (const note of sent.toReversed()) {
    const receivedMs = partners.get(note)?.atMs ?? null;
    nextArrivalMs = receivedMs ?? nextArrivalMs;
    const limitMs = Math.min(nextArrivalMs, note.atMs + 1_000);
    while (before >= 0 && received[before]!.atMs >= limitMs) before--;
    // The message may have arrived in the sampling gap after another one, which then represents both.
    const isInGap = sayBrief(note).kind !== 'vote' && (received[before]?.atMs ?? -1e9) + GAP_MS > note.atMs;
    if (receivedMs === null && isInGap) continue;
    const isLost = receivedMs === null && covers(tracks.get(to), note.atMs);
    found.push({ from, to, note, sentMs: note.atMs, receivedMs, isLost });
  }
  return found;
}

/** Sorted by send time. */
export function flightsOf(all: readonly Track[]): Flight[] {
  const tracks = new Map(all.map((track) => [track.node, track]));
  const ways = new Map<string, Way>();
  for (const { node, series } of all) {
    for (const { way, peer, message } of series) {
      const [from, to] = way === 'sent' ? [node, peer] : [peer, node];
      ways.set(`${from} ${to} ${message}`, { from, to, message });
    }
  }
  const found = [...ways.values()].flatMap((way) => foundOn(way, tracks));
  const times = Float64Array.from(
    found.flatMap(({ sentMs, receivedMs }) =>
      sentMs === null || receivedMs === null ? [] : [receivedMs - sentMs],
    ),
  ).sort();
  const usualMs = Math.max(FLIGHT_MS_MIN, times[times.length >> 1] ?? USUAL_MS);
  return found
    .map(({ from, to, note, sentMs, receivedMs, isLost }): Flight => {
      const at = sentMs ?? (receivedMs as number) - usualMs;
      const until = Math.max(at + FLIGHT_MS_MIN, receivedMs ?? at + usualMs);
      return { from, to, at, until, isLost, ...sayBrief(note) };
    })
    .sort((one, other) => one.at - other.at);
}
