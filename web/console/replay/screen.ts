// Renders one instant of a replay: the diagram, the latest events, the clock, and the marks above the slider.

import { byId, html, keyedList, setAttributes, setText } from '../../shared/dom.ts';
import { Picture } from '../../shared/raft-diagram.ts';
import { type Flight, type Placed, SERVER_RADIUS } from '../../shared/raft-view.ts';
import { measure } from '../format.ts';
import type { Moment } from './moments.ts';
import { type Part, shareOf } from './pace.ts';
import { type Film, flightsWithin, picturedAt } from './recording.ts';

/** The diagram's minimum size in SVG units. */
const LEAST = { width: 460, height: 480 };
/** A wider ring would look flat. */
const ASPECT_MAX = 1.7;
const MOMENTS_SHOWN = 5;

/** Uses the live diagram's order: the first server at the top, the others clockwise. */
function placesIn(nodes: readonly string[], width: number, height: number): Map<string, Placed> {
  const start = nodes.length === 2 ? Math.PI : -Math.PI / 2;
  const angles = nodes.map((_, at) => start + (2 * Math.PI * at) / nodes.length);
  const spread = (values: readonly number[], from: number, to: number): number[] => {
    const [low, high] = [Math.min(...values), Math.max(...values)];
    return values.map(
      (value) => from + (to - from) * (high - low < 0.01 ? 0.5 : (value - low) / (high - low)),
    );
  };
  const xs = spread(angles.map(Math.cos), SERVER_RADIUS + 24, width - SERVER_RADIUS - 24);
  // Leave room for the vote label below each server.
  const ys = spread(angles.map(Math.sin), SERVER_RADIUS + 6, height - SERVER_RADIUS - 32);
  return new Map(
    nodes.map((name, at) => [
      name,
      { name, isClient: false, center: { x: xs[at]!, y: ys[at]! }, radius: SERVER_RADIUS },
    ]),
  );
}

function clockWords({ election }: Part, ms: number): string {
  if (election === null) return `${measure(Math.max(0, -ms / 1_000).toFixed(3), 's')} before the freeze`;
  const sinceMs = ms - election.askedMs;
  return `${measure(Math.abs(sinceMs).toFixed(1), 'ms')} ${sinceMs < 0 ? 'before' : 'into'} the election`;
}

export interface Shown {
  readonly film: Film;
  readonly part: Part;
  /** The messages of the kinds that the user has enabled. */
  readonly flights: readonly Flight[];
  readonly ms: number;
}

function drawMarks({ film, part }: Shown): void {
  const within = film.moments.filter(
    ({ atMs, kind }) => kind !== 'calm' && atMs >= part.steps[0]! && atMs <= part.steps.at(-1)!,
  );
  const marks = within.map(({ atMs, kind }) => {
    const mark = html('i', { class: kind });
    mark.style.left = `${100 * shareOf(part, atMs)}%`;
    return mark;
  });
  byId('marks').replaceChildren(...marks);
}

export function createScreen(): (shown: Shown) => void {
  const host = byId('picture');
  const slider = byId<HTMLInputElement>('moment');
  let drawn: { readonly key: string; readonly picture: Picture } | null = null;
  let marked: Part | null = null;
  const showMoments = keyedList<Moment, HTMLLIElement>(
    byId('moments'),
    ({ atMs, words }) => `${atMs} ${words}`,
    ({ kind, words }) => html('li', { class: kind }, words),
    () => {},
  );
  const pictureOf = (nodes: readonly string[]): Picture => {
    const [across, down] = [Math.max(1, host.clientWidth), Math.max(1, host.clientHeight)];
    const key = `${nodes.join()} ${across} ${down}`;
    if (drawn?.key === key) return drawn.picture;
    const zoom = Math.min(across / LEAST.width, down / LEAST.height);
    const height = Math.min(down / zoom, (ASPECT_MAX * across) / zoom);
    const width = Math.min(across / zoom, ASPECT_MAX * height);
    const picture = new Picture({ width, height, places: placesIn(nodes, width, height), keepsVotes: true });
    host.replaceChildren(picture.element);
    drawn = { key, picture };
    return picture;
  };
  return (shown) => {
    const { film, part, flights, ms } = shown;
    if (marked !== part) drawMarks(shown);
    marked = part;
    // Start an election's event list at the fault that caused it, not at the previous election.
    const oldestMs = part.election === null ? film.fromMs : part.steps[0]! - 1_000;
    showMoments(
      film.moments
        .filter(({ atMs }) => atMs >= oldestMs && atMs <= ms)
        .slice(-MOMENTS_SHOWN)
        .reverse(),
    );
    setText(byId('clock'), clockWords(part, ms));
    slider.value = String(shareOf(part, ms) * Number(slider.max));
    setAttributes(slider, { 'aria-valuetext': clockWords(part, ms) });
    pictureOf(film.nodes).draw(picturedAt(film, ms), flightsWithin(flights, ms), null);
  };
}
