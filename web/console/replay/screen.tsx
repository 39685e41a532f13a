// Renders one instant of a replay: the diagram, the latest events, the clock, and the marks above the slider.

import { render } from 'preact';
import { byId, setAttributes, setText } from '../../shared/dom.ts';
import { RaftDiagram } from '../../shared/raft-diagram.ts';
import { type Flight, type HostPosition, SERVER_RADIUS } from '../../shared/raft-view.ts';
import { withUnit } from '../format.ts';
import { type Segment, sliderPosition } from './pace.ts';
import { diagramStateAt, flightsWithin, type Playback } from './recording.ts';

/** The diagram's minimum size in SVG units. */
const SIZE_MIN = { width: 460, height: 480 };
/** The diagram's maximum aspect ratio. A wider ring would look flat. */
const ASPECT_MAX = 1.7;
const EVENTS_SHOWN = 5;

/** Uses the live diagram's order: the first server at the top, the others clockwise. */
function layoutServers(nodes: readonly string[], width: number, height: number): Map<string, HostPosition> {
  const start = nodes.length === 2 ? Math.PI : -Math.PI / 2;
  const angles = nodes.map((_, index) => start + (2 * Math.PI * index) / nodes.length);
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
    nodes.map((name, index) => [
      name,
      { name, isClient: false, center: { x: xs[index]!, y: ys[index]! }, radius: SERVER_RADIUS },
    ]),
  );
}

function formatClock({ election }: Segment, ms: number): string {
  if (election === null) return `${withUnit(Math.max(0, -ms / 1_000).toFixed(3), 's')} before the freeze`;
  const sinceMs = ms - election.startedMs;
  return `${withUnit(Math.abs(sinceMs).toFixed(1), 'ms')} ${sinceMs < 0 ? 'before' : 'into'} the election`;
}

export interface ReplayView {
  readonly playback: Playback;
  readonly segment: Segment;
  /** The messages of the kinds that the user has enabled. */
  readonly flights: readonly Flight[];
  readonly ms: number;
}

function drawMarks({ playback, segment }: ReplayView): void {
  const segmentEvents = playback.events.filter(
    ({ atMs, kind }) => kind !== 'calm' && atMs >= segment.steps[0]! && atMs <= segment.steps.at(-1)!,
  );
  const marks = segmentEvents.map(({ atMs, kind, text }) => (
    <i key={`${atMs} ${text}`} class={kind} style={{ left: `${100 * sliderPosition(segment, atMs)}%` }} />
  ));
  render(marks, byId('marks'));
}

export function createScreen(): (view: ReplayView) => void {
  const host = byId('picture');
  const slider = byId<HTMLInputElement>('moment');
  let cachedDiagram: { readonly key: string; readonly picture: RaftDiagram } | null = null;
  let markedSegment: Segment | null = null;
  const getDiagram = (nodes: readonly string[]): RaftDiagram => {
    const [hostWidth, hostHeight] = [Math.max(1, host.clientWidth), Math.max(1, host.clientHeight)];
    const key = `${nodes.join()} ${hostWidth} ${hostHeight}`;
    if (cachedDiagram?.key === key) return cachedDiagram.picture;
    const zoom = Math.min(hostWidth / SIZE_MIN.width, hostHeight / SIZE_MIN.height);
    const height = Math.min(hostHeight / zoom, (ASPECT_MAX * hostWidth) / zoom);
    const width = Math.min(hostWidth / zoom, ASPECT_MAX * height);
    const picture = new RaftDiagram({
      width,
      height,
      positions: layoutServers(nodes, width, height),
      keepsVotes: true,
    });
    host.replaceChildren(picture.element);
    cachedDiagram = { key, picture };
    return picture;
  };
  return (view) => {
    const { playback, segment, flights, ms } = view;
    if (markedSegment !== segment) drawMarks(view);
    markedSegment = segment;
    // Start an election's event list at the fault that caused it, not at the previous election.
    const oldestMs = segment.election === null ? playback.fromMs : segment.steps[0]! - 1_000;
    const events = playback.events
      .filter(({ atMs }) => atMs >= oldestMs && atMs <= ms)
      .slice(-EVENTS_SHOWN)
      .reverse()
      .map(({ atMs, kind, text }) => (
        <li key={`${atMs} ${text}`} class={kind}>
          {text}
        </li>
      ));
    render(events, byId('moments'));
    setText(byId('clock'), formatClock(segment, ms));
    slider.value = String(sliderPosition(segment, ms) * Number(slider.max));
    setAttributes(slider, { 'aria-valuetext': formatClock(segment, ms) });
    getDiagram(playback.nodes).draw(diagramStateAt(playback, ms), flightsWithin(flights, ms), null);
  };
}
