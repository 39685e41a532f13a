// The geometry of the cluster diagram: servers, links, labels and traffic dots. Lengths are in pixels; y grows
// downwards.

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface Ring {
  readonly width: number;
  readonly height: number;
  /** The radius of a server's circle. */
  readonly radius: number;
  readonly centers: readonly Point[];
}

/** The height of a server's label. It is below the circle, or above it if the circle's links lead downwards. */
const TEXT_HEIGHT = 26;
const LABEL_OFFSET = 14;
/** The distance from a link's line to the dots that travel beside it. */
export const DOT_OFFSET = 6;
/** Half the length of the bar that marks a cut. */
const BARRIER_HALF_LENGTH = 7;

function heightFor(width: number, servers: number, radius: number): number {
  if (servers < 3) return 2 * radius + TEXT_HEIGHT + 64;
  const neededHeight = Math.max(width * 0.66, 2 * radius * Math.ceil(servers / 2) + 150);
  return TEXT_HEIGHT + Math.min(neededHeight, width < 480 ? 420 : 440);
}

/**
 * Places `servers` evenly on an ellipse that fits the width, the first at the top; two are placed side by side. Without
 * `fixedHeight`, the diagram is as tall as the servers need.
 */
export function layoutRing(width: number, servers: number, fixedHeight: number | null = null): Ring {
  const radius = width < 480 ? (servers > 5 ? 26 : 32) : servers > 7 ? 32 : 40;
  const height = fixedHeight ?? heightFor(width, servers, radius);
  const above = servers < 3 ? 0 : TEXT_HEIGHT;
  const center = { x: width / 2, y: (height + above - TEXT_HEIGHT) / 2 };
  if (servers === 1) return { width, height, radius, centers: [center] };
  const across = Math.min(width / 2 - radius - 26, height * 0.8);
  const down = (height - above - TEXT_HEIGHT) / 2 - radius - 6;
  const start = servers === 2 ? Math.PI : -Math.PI / 2;
  const angles = Array.from({ length: servers }, (_, at) => start + (2 * Math.PI * at) / servers);
  const points = angles.map((angle) => ({ x: Math.cos(angle) * across, y: Math.sin(angle) * down }));
  // A ring with an odd number of servers is vertically asymmetric, so centre its bounding box.
  const bottomY = Math.max(...points.map(({ y }) => y));
  const topY = Math.min(...points.map(({ y }) => y));
  const stretch = servers > 2 ? (2 * down) / (bottomY - topY) : 1;
  const centers = points.map(({ x, y }) => ({
    x: center.x + x,
    y: center.y + (servers > 2 ? (y - (bottomY + topY) / 2) * stretch : 0),
  }));
  return { width, height, radius, centers };
}

/** The vertical offset of a server's label from its centre. The top server's label is above it, clear of its links. */
export function serverLabelOffset({ centers, radius }: Ring, at: number): number {
  return at === 0 && centers.length > 2 ? -radius - 11 : radius + 19;
}

/** The segment between two circles' edges, shifted by `offset` to the right of the direction of travel. */
export function segmentBetween(from: Point, to: Point, radius: number, offset = 0): [Point, Point] {
  const length = Math.hypot(to.x - from.x, to.y - from.y);
  const direction = { x: (to.x - from.x) / length, y: (to.y - from.y) / length };
  const right = { x: -direction.y * offset, y: direction.x * offset };
  const at = (distance: number): Point => ({
    x: from.x + direction.x * distance + right.x,
    y: from.y + direction.y * distance + right.y,
  });
  return [at(radius), at(length - radius)];
}

/** For each point, whether it is to the left of the directed line. */
export function leftOf(line: readonly [Point, Point], points: readonly Point[]): boolean[] {
  const [from, to] = line;
  return points.map(({ x, y }) => (to.x - from.x) * (y - from.y) - (to.y - from.y) * (x - from.x) < 0);
}

export function pointOn([from, to]: readonly [Point, Point], progress: number): Point {
  return { x: from.x + (to.x - from.x) * progress, y: from.y + (to.y - from.y) * progress };
}

/** The endpoints of the short bar that marks a partition, at the point where the dots stop. */
export function barrierOn(from: Point, to: Point, radius: number): [Point, Point] {
  const inner = segmentBetween(from, to, radius, DOT_OFFSET - BARRIER_HALF_LENGTH);
  const outer = segmentBetween(from, to, radius, DOT_OFFSET + BARRIER_HALF_LENGTH);
  return [pointOn(inner, LOSS_PROGRESS), pointOn(outer, LOSS_PROGRESS)];
}

const CROSSING_LABEL_PROGRESS = 0.33;

export interface Label {
  readonly at: Point;
  readonly anchor: 'start' | 'middle' | 'end';
  /** 1: the text is below the point; -1: above it; 0: beside it. */
  readonly down: -1 | 0 | 1;
}

/**
 * Positions a link's label beside its midpoint, on the side facing away from the ring's centre and clear of the dots.
 * Links through the centre cross there, so their labels move towards one end.
 */
export function labelBeside(from: Point, to: Point, ring: Ring): Label {
  const length = Math.hypot(to.x - from.x, to.y - from.y);
  const across = { x: -(to.y - from.y) / length, y: (to.x - from.x) / length };
  const centerY = ring.centers.reduce((sum, { y }) => sum + y, 0) / ring.centers.length;
  const midpoint = pointOn([from, to], 0.5);
  const crossesCenter =
    ring.centers.length > 2 && Math.hypot(midpoint.x - ring.width / 2, midpoint.y - centerY) < ring.radius;
  const middle = crossesCenter ? pointOn([from, to], CROSSING_LABEL_PROGRESS) : midpoint;
  const outward = (middle.x - ring.width / 2) * across.x + (middle.y - centerY) * across.y;
  const side = outward < 0 ? -1 : 1;
  const away = { x: across.x * side, y: across.y * side };
  const at = { x: middle.x + away.x * LABEL_OFFSET, y: middle.y + away.y * LABEL_OFFSET };
  if (Math.abs(away.x) < 0.35) return { at, anchor: 'middle', down: away.y < 0 ? -1 : 1 };
  return { at, anchor: away.x > 0 ? 'start' : 'end', down: 0 };
}

/** A text block in the diagram. `y` is the first line's baseline; `x` is the position of the anchor. */
export interface TextBlock {
  readonly lines: readonly string[];
  readonly x: number;
  readonly y: number;
  readonly anchor: Label['anchor'];
}

export interface Box {
  readonly left: number;
  readonly right: number;
  readonly top: number;
  readonly bottom: number;
}

export const LINE_HEIGHT = 14;
const LABEL_LETTERS_MAX = 26;
/** The average width of a letter. */
const LETTER_WIDTH = 7;
export const BOLD_LETTER_WIDTH = 7.8;
/** How far text may overflow the diagram horizontally. */
const OVERFLOW_MAX = 10;

export function boundingBox({ lines, x, y, anchor }: TextBlock, letterWidth = LETTER_WIDTH): Box {
  const width = Math.max(0, ...lines.map((line) => line.length)) * letterWidth;
  const left = x - (anchor === 'start' ? 0 : anchor === 'end' ? width : width / 2);
  return { left, right: left + width, top: y - 11, bottom: y + 3 + (lines.length - 1) * LINE_HEIGHT };
}

/** Shifts text horizontally into the diagram. Long labels would overflow on a phone. */
export function clampInside(block: TextBlock, { width }: Ring): TextBlock {
  const { left, right } = boundingBox(block);
  const shiftX = Math.max(0, -OVERFLOW_MAX - left) - Math.max(0, right - width - OVERFLOW_MAX);
  return { ...block, x: block.x + shiftX };
}

/** Each way to write a text in one line or in two, the most even of those first. */
function lineBreaks(text: string): string[][] {
  const longest = (lines: readonly string[]): number => Math.max(...lines.map(({ length }) => length));
  const pairs = [...text.matchAll(/ (?:· )?/g)].map(({ index, 0: gap }) => [
    text.slice(0, index),
    text.slice(index + gap.length),
  ]);
  return [[text], ...pairs.sort((a, b) => longest(a) - longest(b))].filter(
    (lines) => longest(lines) <= LABEL_LETTERS_MAX && !lines.some((line) => line.endsWith('·')),
  );
}

export const bodyOf = ({ x, y }: Point, radius: number): Box => ({
  left: x - radius,
  right: x + radius,
  top: y - radius,
  bottom: y + radius,
});

/**
 * The label of a server: the first of `texts` that its neighbours leave room for, or else the last. A text is never cut,
 * because a part of a sentence or a number misleads. Labels beside each other share the room between their servers.
 */
export function serverLabel(ring: Ring, index: number, texts: readonly string[]): TextBlock {
  const { centers, radius } = ring;
  const blockOf = (at: number, lines: readonly string[]): TextBlock => {
    const { x, y } = centers[at] as Point;
    const offset = serverLabelOffset(ring, at);
    const rise = offset < 0 ? (lines.length - 1) * LINE_HEIGHT : 0;
    return clampInside({ lines, x, y: y + offset - rise, anchor: 'middle' }, ring);
  };
  const fits = (lines: readonly string[]): boolean => {
    const boxOf = (server: number): Box => boundingBox(blockOf(server, lines), BOLD_LETTER_WIDTH);
    const own = boxOf(index);
    return centers.every(
      (center, at) =>
        at === index || (areDisjoint(own, bodyOf(center, radius)) && areDisjoint(own, boxOf(at))),
    );
  };
  return blockOf(index, texts.flatMap(lineBreaks).find(fits) ?? texts.slice(-1));
}

export function areDisjoint(a: Box, b: Box): boolean {
  return a.right <= b.left || b.right <= a.left || a.bottom <= b.top || b.bottom <= a.top;
}

/** Whether a line passes through a box. */
export function crosses(line: readonly [Point, Point], box: Box): boolean {
  const [from, to] = line;
  const [left, right] = [Math.min(from.x, to.x), Math.max(from.x, to.x)];
  const [top, bottom] = [Math.min(from.y, to.y), Math.max(from.y, to.y)];
  const corners = [box.left, box.right].flatMap((x) => [box.top, box.bottom].map((y) => ({ x, y })));
  return !areDisjoint(box, { left, right, top, bottom }) && new Set(leftOf(line, corners)).size === 2;
}

/** A datagram in flight: its progress from 0 to 1, and its opacity. */
export interface Dot {
  readonly progress: number;
  readonly opacity: number;
}

/** The point on a link where a lost datagram disappears and a partition is drawn. It is purely illustrative. */
export const LOSS_PROGRESS = 0.34;

const DOT_SLOTS = 6;
/** The order in which slots are filled, so that a few dots are spaced evenly. */
const SLOT_ORDER = [0, 3, 1, 4, 2, 5];

/** The number of dots grows logarithmically with the traffic. */
export function dotsFor(sentPerSecond: number): number {
  return sentPerSecond <= 0 ? 0 : Math.min(DOT_SLOTS, 1 + Math.floor(Math.log10(1 + sentPerSecond) * 1.6));
}

/** A dot's travel time in milliseconds. It is far longer than the real latency, but grows with it. */
export function travelMs(roundTripMs: number | null): number {
  return 900 + 700 * Math.log10(1 + (roundTripMs ?? 0));
}

/** A deterministic pseudorandom number in [0, 1). */
function pseudoRandom(seed: number, slot: number): number {
  const value = Math.sin(seed * 12.9898 + slot * 78.233) * 43_758.5453;
  return value - Math.floor(value);
}

/** The dots in one direction. `phase` counts traversals and only grows. A fraction `loss` disappears at LOSS_PROGRESS. */
export function dotsAt(phase: number, dots: number, loss: number): Dot[] {
  return SLOT_ORDER.slice(0, dots).map((slot) => {
    const travelled = phase + slot / DOT_SLOTS;
    const traversal = Math.floor(travelled);
    const progress = travelled - traversal;
    const lost = pseudoRandom(traversal, slot) < loss;
    const end = lost ? LOSS_PROGRESS : 1;
    const opacity = Math.max(0, Math.min(1, progress * 8, (end - progress) * 8));
    return { progress, opacity };
  });
}
