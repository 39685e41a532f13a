// Finds the periods in which a server was killed, paused, or unresponsive for an unknown reason.

import type { Flight } from '../../shared/raft-view.ts';
import type { Track } from './tracks.ts';

export interface Absence {
  readonly state: 'down' | 'paused' | 'silent';
  readonly fromMs: number;
  readonly untilMs: number;
}

const LASTS = Number.POSITIVE_INFINITY;

/**
 * An agent knows only that the outage fell between two responses. The outage is taken to be the longest gap between
 * them in which the server recorded and sent nothing.
 */
function narrowed(fromMs: number, untilMs: number, signs: readonly number[]): readonly [number, number] {
  const times = [fromMs, ...signs.filter((ms) => ms > fromMs && ms < untilMs).sort((a, b) => a - b), untilMs];
  const gaps = times.slice(1).map((ms, at) => [times[at]!, ms] as const);
  return gaps.reduce((longest, gap) => (gap[1] - gap[0] > longest[1] - longest[0] ? gap : longest));
}

export function absencesOf({ node, silences, faults, states }: Track, flights: readonly Flight[]): Absence[] {
  const stops = faults.flatMap(({ fault: { kind }, fromMs, untilMs }): Absence[] =>
    kind === 'kill' || kind === 'pause'
      ? [{ state: kind === 'kill' ? 'down' : 'paused', fromMs, untilMs: untilMs ?? LASTS }]
      : [],
  );
  const signs = [
    ...states.map(({ atMs }) => atMs),
    ...flights.filter(({ from }) => from === node).map(({ at }) => at),
  ];
  const silent = silences.map((silence): Absence => {
    const [fromMs, untilMs] = narrowed(silence.fromMs, silence.untilMs ?? LASTS, signs);
    const cause = stops.find((stop) => stop.fromMs < untilMs && fromMs < stop.untilMs);
    return { state: cause?.state ?? 'silent', fromMs, untilMs };
  });
  // A short pause can end before the agent misses a response, and the agent notices a fault's end slightly late.
  const short = stops.map((stop): Absence => {
    const [fromMs, untilMs] = narrowed(stop.fromMs, stop.untilMs, signs);
    return { ...stop, fromMs, untilMs };
  });
  return [...short, ...silent];
}
