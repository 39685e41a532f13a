// When a server was away: killed, paused, or silent for a reason that its agent does not know.

import type { Flight } from '../../shared/raft-view.ts';
import type { Track } from './tracks.ts';

export interface Absence {
  readonly state: 'down' | 'paused' | 'silent';
  readonly fromMs: number;
  readonly untilMs: number;
}

const LASTS = Number.POSITIVE_INFINITY;

/**
 * An agent knows only between which two answers its server fell silent. The server was away for the longest time between
 * them in which it noted nothing and sent nothing.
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
  // A short pause ends before the agent misses an answer. And an agent sees the end of a fault a moment late.
  const short = stops.map((stop): Absence => {
    const [fromMs, untilMs] = narrowed(stop.fromMs, stop.untilMs, signs);
    return { ...stop, fromMs, untilMs };
  });
  return [...short, ...silent];
}
