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

/** Each circle has a line of text: below it, or above it if the circle's links lead downwards. */
const TEXT_HEIGHT = 26;
const LABEL_ASIDE = 14;
/** The distance from a link's line to the dots that travel beside it. */
export const WAY_ASIDE = 6;
/** Half the length of the bar that marks a cut. */
const BARRIER = 7;

function heightFor(width: number, servers: number, radius: number): number {
  if (servers < 3) return 2 * radius + TEXT_HEIGHT + 64;
  const needed = Math.max(width * 0.66, 2 * radius * Math.ceil(servers / 2) + 150);
  return TEXT_HEIGHT + Math.min(needed, width < 480 ? 420 : 440);
}

/**
 * Places `servers` evenly on an ellipse that fits the width, the first at the top; two are placed side by side. Without
 * `fixedHeight`, the diagram is as tall as the servers need.
 */
export function ringOf(width: number, servers: number, given: number | null = null): Ring {
  const radius = width < 480 ? (servers > 5 ? 26 : 32) : servers > 7 ? 32 : 40;
  const height = given ?? heightFor(width, servers, radius);
  const above = servers < 3 ? 0 : TEXT_HEIGHT;
  const center = { x: width / 2, y: (height + above - TEXT_HEIGHT) / 2 };
  if (servers === 1) return { width, height, radius, centers: [center] };
  const across = Math.min(width / 2 - radius - 26, height * 0.8);
  const down = (height - above - TEXT_HEIGHT) / 2 - radius - 6;
  const start = servers === 2 ? Math.PI : -Math.PI / 2;
  const round = Array.from({ length: servers }, (_, at) => start + (2 * Math.PI * at) / servers);
  const points = round.map((angle) => ({ x: Math.cos(angle) * across, y: Math.sin(angle) * down }));
  // A ring with an odd number of servers is vertically asymmetric, so centre its bounding box.
  const lowest = Math.max(...points.map(({ y }) => y));
  const highest = Math.min(...points.map(({ y }) => y));
  const stretch = servers > 2 ? (2 * down) / (lowest - highest) : 1;
  const centers = points.map(({ x, y }) => ({
    x: center.x + x,
    y: center.y + (servers > 2 ? (y - (lowest + highest) / 2) * stretch : 0),
  }));
  return { width, height, radius, centers };
}

/** The vertical offset of a server's label from its centre. The top server's label is above it, clear of its links. */
export function wordsOf({ centers, radius }: Ring, at: number): number {
  return at === 0 && centers.length > 2 ? -radius - 11 : radius + 19;
}

/** The segment between two circles' edges, shifted by `offset` to the right of the direction of travel. */
export function wayBetween(from: Point, to: Point, radius: number, aside = 0): [Point, Point] {
  const length = Math.hypot(to.x - from.x, to.y - from.y);
  const ahead = { x: (to.x - from.x) / length, y: (to.y - from.y) / length };
  const right = { x: -ahead.y * aside, y: ahead.x * aside };
  const at = (distance: number): Point => ({
    x: from.x + ahead.x * distance + right.x,
    y: from.y + ahead.y * distance + right.y,
  });
  return [at(radius), at(length - radius)];
}

/** For each point, whether it is to the left of the directed line. */
export function leftOf(line: readonly [Point, Point], points: readonly Point[]): boolean[] {
  const [from, to] = line;
  return points.map(({ x, y }) => (to.x - from.x) * (y - from.y) - (to.y - from.y) * (x - from.x) < 0);
}

export function pointOn([from, to]: readonly [Point, Point], share: number): Point {
  return { x: from.x + (to.x - from.x) * share, y: from.y + (to.y - from.y) * share };
}

/** The endpoints of the short bar that marks a partition, at the point where the dots stop. */
export function barrierOn(from: Point, to: Point, radius: number): [Point, Point] {
  const inner = wayBetween(from, to, radius, WAY_ASIDE - BARRIER);
  const outer = wayBetween(from, to, radius, WAY_ASIDE + BARRIER);
  return [pointOn(inner, LOST_AT), pointOn(outer, LOST_AT)];
}

const THROUGH_AT = 0.33;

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
  const half = pointOn([from, to], 0.5);
  const isThrough =
    ring.centers.length > 2 && Math.hypot(half.x - ring.width / 2, half.y - centerY) < ring.radius;
  const middle = isThrough ? pointOn([from, to], THROUGH_AT) : half;
  const outward = (middle.x - ring.width / 2) * across.x + (middle.y - centerY) * across.y;
  const side = outward < 0 ? -1 : 1;
  const away = { x: across.x * side, y: across.y * side };
  const at = { x: middle.x + away.x * LABEL_ASIDE, y: middle.y + away.y * LABEL_ASIDE };
  if (Math.abs(away.x) < 0.35) return { at, anchor: 'middle', down: away.y < 0 ? -1 : 1 };
  return { at, anchor: away.x > 0 ? 'start' : 'end', down: 0 };
}

/** A text block in the diagram. `y` is the first line's baseline; `x` is the position of the anchor. */
export interface Words {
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
/** The average width of a letter. */
const LETTER_WIDTH = 7;
/** How far text may overflow the diagram horizontally. */
const ROOM_BESIDE = 10;

export function boxOf({ lines, x, y, anchor }: Words, letterWidth = LETTER_WIDTH): Box {
  const width = Math.max(0, ...lines.map((line) => line.length)) * letterWidth;
  const left = x - (anchor === 'start' ? 0 : anchor === 'end' ? width : width / 2);
  return { left, right: left + width, top: y - 11, bottom: y + 3 + (lines.length - 1) * LINE_HEIGHT };
}

/** Shifts text horizontally into the diagram. Long labels would overflow on a phone. */
export function keptInside(words: Words, { width }: Ring): Words {
  const { left, right } = boxOf(words);
  const inwards = Math.max(0, -ROOM_BESIDE - left) - Math.max(0, right - width - ROOM_BESIDE);
  return { ...words, x: words.x + inwards };
}

export function areApart(one: Box, other: Box): boolean {
  return (
    one.right <= other.left || other.right <= one.left || one.bottom <= other.top || other.bottom <= one.top
  );
}

/** Keeps the labels that overlap neither an `occupied` box nor an earlier label. */
export function withRoom<Placed extends Words>(all: readonly Placed[], taken: readonly Box[]): Placed[] {
  const boxes = [...taken];
  return all.filter((words) => {
    const box = boxOf(words);
    const isFree = boxes.every((other) => areApart(box, other));
    if (isFree) boxes.push(box);
    return isFree;
  });
}

/** A datagram in flight: its progress from 0 to 1, and its opacity. */
export interface Dot {
  readonly share: number;
  readonly opacity: number;
}

/** The point on a link where a lost datagram disappears and a partition is drawn. It is purely illustrative. */
export const LOST_AT = 0.34;

const SLOTS = 6;
/** The order in which slots are filled, so that a few dots are spaced evenly. */
const SLOT_ORDER = [0, 3, 1, 4, 2, 5];

/** The number of dots grows logarithmically with the traffic. */
export function dotsFor(sentPerSecond: number): number {
  return sentPerSecond <= 0 ? 0 : Math.min(SLOTS, 1 + Math.floor(Math.log10(1 + sentPerSecond) * 1.6));
}

/** A dot's travel time in milliseconds. It is far longer than the real latency, but grows with it. */
export function travelMs(roundTripMs: number | null): number {
  return 900 + 700 * Math.log10(1 + (roundTripMs ?? 0));
}

/** A deterministic pseudorandom number in [0, 1). */
function chance(seed: number, slot: number): number {
  const value = Math.sin(seed * 12.9898 + slot * 78.233) * 43_758.5453;
  return value - Math.floor(value);
}

/** The dots in one direction. `phase` counts traversals and only grows. A fraction `loss` disappears at LOST_AT. */
export function dotsAt(phase: number, dots: number, loss: number): Dot[] {
  return SLOT_ORDER.slice(0, dots).map((slot) => {
    const travelled = phase + slot / SLOTS;
    const travel = Math.floor(travelled);
    const share = travelled - travel;
    const lost = chance(travel, slot) < loss;
    const end = lost ? LOST_AT : 1;
    const opacity = Math.max(0, Math.min(1, share * 8, (end - share) * 8));
    return { share, opacity };
  });
}
