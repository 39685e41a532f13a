// Replay timing: slow-motion playback, steps and the slider.
//
// A vote takes about a thousandth of the election timeout, so no single speed shows both. Playback therefore slows down
// further while a message is in flight, and an election's slider spaces its steps evenly.

import type { Flight } from '../../shared/raft-view.ts';
import type { Election } from './events.ts';
import { flightsWithin, type Playback } from './recording.ts';

/** The playback speed, relative to real time, while no message is in flight. */
const IDLE_SPEED = 1 / 15;
/** How long a message stays on screen, in milliseconds. */
const VISIBLE_MS = { vote: 1_600, other: 450 };
/** Padding before and after an election. The lead-in shows the old leader's last heartbeats. */
const LEAD_IN_MS = 350;
const LEAD_OUT_MS = 120;
/** A fault that started this soon before an election is included in its segment. Election timeouts reach one second. */
const CAUSE_MS_MAX = 1_200;

/** The playback position after `elapsedMs` of viewing. `flights` are the visible messages. */
export function advancePlayback(flights: readonly Flight[], fromMs: number, elapsedMs: number): number {
  const nearbyFlights = flightsWithin(flights, fromMs, fromMs + elapsedMs * IDLE_SPEED);
  let ms = fromMs;
  for (let remainingMs = elapsedMs; ;) {
    const speeds = flightsWithin(nearbyFlights, ms).map(
      ({ at, until, kind }) => (until - at) / (kind === 'vote' ? VISIBLE_MS.vote : VISIBLE_MS.other),
    );
    const speed = Math.min(IDLE_SPEED, ...speeds);
    const changeMs = Math.min(
      ...nearbyFlights.flatMap(({ at, until }) => [at, until]).filter((item) => item > ms),
    );
    if (ms + remainingMs * speed <= changeMs) return ms + remainingMs * speed;
    remainingMs -= (changeMs - ms) / speed;
    ms = changeMs;
  }
}

/** The part of a recording that the slider covers. */
export interface Segment {
  readonly election: Election | null;
  /** The step positions in order: the segment's start, each event, each vote in flight, and the segment's end. */
  readonly steps: readonly number[];
  /** The times that are evenly spaced along the slider, from left to right. */
  readonly knots: readonly number[];
}

function stepTimes({ flights, events }: Playback, fromMs: number, untilMs: number): number[] {
  const steps = events.map(({ atMs }) => atMs);
  let lastMs = Number.NEGATIVE_INFINITY;
  const votes = flights.filter(({ kind }) => kind === 'vote');
  // Just before the midpoint, where a lost message disappears.
  const seenMs = ({ at, until }: Flight): number => at + 0.45 * (until - at);
  for (const flight of votes.sort((a, b) => seenMs(a) - seenMs(b))) {
    // Concurrent votes share one step.
    if (lastMs > flight.at + 0.1 * (flight.until - flight.at)) continue;
    lastMs = seenMs(flight);
    steps.push(lastMs);
  }
  const stepsInRange = steps.filter((ms) => ms > fromMs && ms < untilMs).sort((a, b) => a - b);
  return [...new Set([fromMs, ...stepsInRange, untilMs])];
}

/** Returns the segment for `election`, or the whole recording if `election` is null. */
export function buildSegment(playback: Playback, election: Election | null): Segment {
  const { fromMs, untilMs } = playback;
  if (election === null)
    return { election, steps: stepTimes(playback, fromMs, untilMs), knots: [fromMs, untilMs] };
  const { startedMs, wonMs } = election;
  const endMs = Math.max(wonMs, Math.min(untilMs, wonMs + LEAD_OUT_MS));
  const cause = playback.events.findLast(
    ({ kind, atMs }) => kind === 'fault' && atMs < startedMs && atMs > startedMs - CAUSE_MS_MAX,
  );
  const beginMs = Math.min(startedMs - LEAD_IN_MS, (cause?.atMs ?? startedMs) - LEAD_OUT_MS);
  const steps = stepTimes(playback, Math.max(fromMs, beginMs), endMs);
  return { election, steps, knots: steps };
}

/** The time at a slider position in [0, 1]. */
export function timeAt({ knots }: Segment, fraction: number): number {
  const position = fraction * (knots.length - 1);
  const [low, high] = [knots[Math.floor(position)]!, knots[Math.ceil(position)]!];
  return low + (high - low) * (position % 1);
}

/** The slider position of a time, in [0, 1]. */
export function sliderPosition({ knots }: Segment, ms: number): number {
  const next = knots.findIndex((knot) => knot > ms);
  if (next <= 0) return next === 0 ? 0 : 1;
  const [low, high] = [knots[next - 1]!, knots[next]!];
  return (next - 1 + (ms - low) / (high - low)) / (knots.length - 1);
}
