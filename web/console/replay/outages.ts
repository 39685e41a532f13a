// Finds the periods in which a server was killed, paused, or unresponsive for an unknown reason.

import type { Flight } from '../../shared/raft-view.ts';
import type { Track } from './tracks.ts';

export interface Outage {
  readonly state: 'down' | 'paused' | 'silent';
  readonly fromMs: number;
  readonly untilMs: number;
}

const ONGOING = Number.POSITIVE_INFINITY;

/**
 * An agent knows only that the outage fell between two responses. The outage is taken to be the longest gap between
 * them in which the server recorded and sent nothing.
 */
function longestGap(
  fromMs: number,
  untilMs: number,
  activityTimes: readonly number[],
): readonly [number, number] {
  const times = [
    fromMs,
    ...activityTimes.filter((ms) => ms > fromMs && ms < untilMs).sort((a, b) => a - b),
    untilMs,
  ];
  const gaps = times.slice(1).map((ms, index) => [times[index]!, ms] as const);
  return gaps.reduce((longest, gap) => (gap[1] - gap[0] > longest[1] - longest[0] ? gap : longest));
}

export function findOutages({ node, silences, faults, states }: Track, flights: readonly Flight[]): Outage[] {
  const stops = faults.flatMap(({ fault: { kind }, fromMs, untilMs }): Outage[] =>
    kind === 'kill' || kind === 'pause'
      ? [{ state: kind === 'kill' ? 'down' : 'paused', fromMs, untilMs: untilMs ?? ONGOING }]
      : [],
  );
  const activityTimes = [
    ...states.map(({ atMs }) => atMs),
    ...flights.filter(({ from }) => from === node).map(({ at }) => at),
  ];
  const observed = silences.map((silence): Outage => {
    const [fromMs, untilMs] = longestGap(silence.fromMs, silence.untilMs ?? ONGOING, activityTimes);
    const cause = stops.find((stop) => stop.fromMs < untilMs && fromMs < stop.untilMs);
    return { state: cause?.state ?? 'silent', fromMs, untilMs };
  });
  // A short pause can end before the agent misses a response, and the agent notices a fault's end slightly late.
  const injected = stops.map((stop): Outage => {
    const [fromMs, untilMs] = longestGap(stop.fromMs, stop.untilMs, activityTimes);
    return { ...stop, fromMs, untilMs };
  });
  return [...injected, ...observed];
}
