// How a person moves through a film: by slow play, by steps and by the slider.
//
// A vote takes a thousandth of the time that servers wait before an election. No single speed shows both. So the clock
// slows down further while a message is on its way, and an election's slider gives each of its steps the same room.

import type { Flight } from '../../shared/raft-view.ts';
import type { Election } from './moments.ts';
import { type Film, flightsWithin } from './recording.ts';

/** The share of the real speed while no message is on its way. */
const QUIET_SPEED = 1 / 15;
/** How long a person sees a message, in milliseconds. */
const SEEN_MS = { vote: 1_600, other: 450 };
/** An election's part begins so much earlier, to show the old leader's last heartbeats, and ends so much later. */
const BEFORE_MS = 350;
const AFTER_MS = 120;
/** A fault that began within this time before an election belongs to its part. Servers wait up to a second for a leader. */
const CAUSE_MS_MAX = 1_200;

/** The film's time after a person has watched for `passedMs`. `flights` are those that the person sees. */
export function advanced(flights: readonly Flight[], fromMs: number, passedMs: number): number {
  const near = flightsWithin(flights, fromMs, fromMs + passedMs * QUIET_SPEED);
  let ms = fromMs;
  for (let leftMs = passedMs; ; ) {
    const speeds = flightsWithin(near, ms).map(
      ({ at, until, kind }) => (until - at) / (kind === 'vote' ? SEEN_MS.vote : SEEN_MS.other),
    );
    const speed = Math.min(QUIET_SPEED, ...speeds);
    const changeMs = Math.min(...near.flatMap(({ at, until }) => [at, until]).filter((one) => one > ms));
    if (ms + leftMs * speed <= changeMs) return ms + leftMs * speed;
    leftMs -= (changeMs - ms) / speed;
    ms = changeMs;
  }
}

/** A part of a film, over which the slider goes. */
export interface Part {
  readonly election: Election | null;
  /** Where the steps stop, in order: the part's beginning, each moment, each vote on its way, and the part's end. */
  readonly steps: readonly number[];
  /** The times that stand at equal distances on the slider, from its left end to its right end. */
  readonly knots: readonly number[];
}

function stepsOf({ flights, moments }: Film, fromMs: number, untilMs: number): number[] {
  const steps = moments.map(({ atMs }) => atMs);
  let lastMs = Number.NEGATIVE_INFINITY;
  const votes = flights.filter(({ kind }) => kind === 'vote');
  // Before the middle of the way, where a lost one vanishes.
  const seenMs = ({ at, until }: Flight): number => at + 0.45 * (until - at);
  for (const flight of votes.sort((one, other) => seenMs(one) - seenMs(other))) {
    // Votes that travel together need one step.
    if (lastMs > flight.at + 0.1 * (flight.until - flight.at)) continue;
    lastMs = seenMs(flight);
    steps.push(lastMs);
  }
  const within = steps.filter((ms) => ms > fromMs && ms < untilMs).sort((one, other) => one - other);
  return [...new Set([fromMs, ...within, untilMs])];
}

/** Returns the part that shows `election`, or the whole film if `election` is null. */
export function partOf(film: Film, election: Election | null): Part {
  const { fromMs, untilMs } = film;
  if (election === null) return { election, steps: stepsOf(film, fromMs, untilMs), knots: [fromMs, untilMs] };
  const { askedMs, wonMs } = election;
  const endMs = Math.max(wonMs, Math.min(untilMs, wonMs + AFTER_MS));
  const cause = film.moments.findLast(
    ({ kind, atMs }) => kind === 'fault' && atMs < askedMs && atMs > askedMs - CAUSE_MS_MAX,
  );
  const beginMs = Math.min(askedMs - BEFORE_MS, (cause?.atMs ?? askedMs) - AFTER_MS);
  const steps = stepsOf(film, Math.max(fromMs, beginMs), endMs);
  return { election, steps, knots: steps };
}

/** The time at a place of the slider, 0 to 1. */
export function timeAt({ knots }: Part, share: number): number {
  const place = share * (knots.length - 1);
  const [low, high] = [knots[Math.floor(place)]!, knots[Math.ceil(place)]!];
  return low + (high - low) * (place % 1);
}

/** The place of a time on the slider, 0 to 1. */
export function shareOf({ knots }: Part, ms: number): number {
  const next = knots.findIndex((knot) => knot > ms);
  if (next <= 0) return next === 0 ? 0 : 1;
  const [low, high] = [knots[next - 1]!, knots[next]!];
  return (next - 1 + (ms - low) / (high - low)) / (knots.length - 1);
}
