// The live cluster diagram: servers in a ring, the links between them, and their faults. The user selects a server or
// link with the pointer or keyboard. traffic-animation.ts animates the traffic behind the diagram.

import type { ClusterView, FaultView, LinkView, NodeView } from '../../agent/api.ts';
import { byId, html, keyedList, setAttributes, setText, svg } from '../shared/dom.ts';
import { createCutLine } from './cut-line.ts';
import { actsOn, effectOf, gravestFirst, isOfNetwork } from './fault-kinds.ts';
import { countdown, percent, shortened, shortName, span } from './format.ts';
import { type Frame, includes, type Place, pairsOf, placeKey } from './frame.ts';
import { Messages } from './messages.ts';
import {
  barrierOn,
  boxOf,
  keptInside,
  LINE_HEIGHT,
  labelBeside,
  type Point,
  type Ring,
  ringOf,
  type Words,
  wayBetween,
  withRoom,
  wordsOf,
} from './ring.ts';
import { isLost, leaderOf, troubleOf } from './summary.ts';

/** Packet loss below this ratio is normal network noise and is not shown. */
const WORTH_TELLING_LOSS = 0.005;
/** With at most this many servers, every link has room for its measurements. */
const FEW = 4;
/** How far from a link a tap still selects it, in pixels. */
const REACH = 15;
/** In a narrower diagram, a single-line label would overlap the servers. */
const WIDE = 480;

interface Pair {
  readonly from: string;
  readonly to: string;
  readonly ends: readonly [Point, Point];
  readonly views: readonly LinkView[];
  readonly faults: readonly FaultView[];
  /** Whether either server is unresponsive. */
  readonly isDead: boolean;
  /**
   * Whether to show measurements. In a large cluster only the leader's links have them, because those carry most of the
   * traffic.
   */
  readonly hasFigures: boolean;
}

/** State shared by all parts of one render pass. */
interface Scene {
  readonly ring: Ring;
  readonly passedMs: number;
  readonly chosen: Place | null;
}

export interface Picture {
  render(frame: Frame, chosen: Place | null): void;
}

export interface Stage {
  /** Pixels per SVG unit. */
  readonly zoom: number;
  /** Whether the diagram fills its container's height. Otherwise it is only as tall as the servers need. */
  readonly fills: boolean;
}

/** Makes an SVG element respond to click, Enter and Space like a button. */
function choosable(element: SVGGElement, choose: () => void): SVGGElement {
  element.addEventListener('click', choose);
  element.addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' && event.key !== ' ') return;
    event.preventDefault();
    choose();
  });
  return element;
}

/** A link's hit area. It covers the server labels, but is visible only while selected. */
function createLink(pair: Pair, onChoose: (place: Place) => void): SVGGElement {
  const place = { type: 'link', from: pair.from, to: pair.to } as const;
  return choosable(
    svg(
      'g',
      { role: 'button', tabindex: 0, class: 'link' },
      svg('polygon', { class: 'reach' }),
      svg('line', { class: 'mark' }),
    ),
    () => onChoose(place),
  );
}

/**
 * Returns a link's fault effect, the fault's remaining time, and the measurements. A link to an unresponsive server has
 * no measurements.
 */
function linkWords({ views, faults, isDead, hasFigures }: Pair, passedMs: number): [string, string, string] {
  const roundTrips = views.flatMap((link) => (link.roundTripMs === null ? [] : [link.roundTripMs]));
  const loss = Math.max(0, ...views.map((link) => link.loss ?? 0));
  const silent = isSilent(views);
  // A partition drops everything, so the loss figure would be redundant.
  const isCut = faults.some(({ kind }) => kind === 'partition');
  const measured =
    isDead || isCut || !hasFigures
      ? ''
      : [
          ...(silent || roundTrips.length === 0 ? [] : [span(Math.max(...roundTrips))]),
          ...(loss >= WORTH_TELLING_LOSS ? [`${percent(loss)} loss`] : []),
        ].join(', ');
  const [fault, ...others] = faults;
  if (fault === undefined) return [silent && !isDead ? 'unreachable' : measured, '', ''];
  const more = others.length === 0 ? '' : ` +${others.length}`;
  return [`${effectOf(fault)}${more}`, countdown(fault.expiresInMs - passedMs), measured];
}

const isSaid = (words: string): boolean => words !== '';

function inTwoLines([done, left, measured]: readonly [string, string, string]): string[] {
  return [[done, left].filter(isSaid).join(' · '), measured].filter(isSaid);
}

/**
 * Whether one server sends datagrams that the other does not receive. Two followers exchange no traffic, so their link
 * does not count.
 */
function isSilent(views: readonly LinkView[]): boolean {
  return views.some(
    (link) =>
      !link.reachable && views.some(({ from, sentPerSecond }) => from === link.to && sentPerSecond > 0),
  );
}

function linkClass({ faults, views, isDead }: Pair): string {
  const isCut = faults.some(({ kind, direction }) => kind === 'partition' && direction === 'both');
  if (faults.length > 0) return isCut ? 'faulty cut' : 'faulty';
  if (isDead) return 'dead';
  return isSilent(views) ? 'silent' : '';
}

function placeLine(line: Element, { ends }: Pair, { radius }: Ring): void {
  const [start, end] = wayBetween(...ends, radius);
  setAttributes(line, { x1: start.x, y1: start.y, x2: end.x, y2: end.y });
}

function updateWire(element: SVGGElement, pair: Pair, { ring }: Scene): void {
  const [wire, barrier] = element.children as unknown as SVGElement[];
  const { radius } = ring;
  placeLine(wire!, pair, ring);
  const cuts = pair.faults.filter(({ kind }) => kind === 'partition');
  const [one, other] = pair.ends;
  const barriers = [
    ...(cuts.some((fault) => actsOn(fault, pair.from, pair.to)) ? [barrierOn(one, other, radius)] : []),
    ...(cuts.some((fault) => actsOn(fault, pair.to, pair.from)) ? [barrierOn(other, one, radius)] : []),
  ];
  setAttributes(barrier!, { d: barriers.map(([a, b]) => `M${a.x} ${a.y}L${b.x} ${b.y}`).join('') });
  setAttributes(element, { class: linkClass(pair) });
}

/** Whether the selection highlights this link. */
function isMarked(chosen: Place | null, { from, to }: Pair): boolean {
  if (chosen?.type === 'sides') return includes(chosen, from) !== includes(chosen, to);
  return chosen !== null && placeKey(chosen) === placeKey({ type: 'link', from, to });
}

function updateLink(element: SVGGElement, pair: Pair, { ring, chosen, passedMs }: Scene): void {
  const [reach, mark] = element.children as unknown as SVGElement[];
  const corners = [
    ...wayBetween(...pair.ends, ring.radius, REACH),
    ...wayBetween(...pair.ends, ring.radius, -REACH).reverse(),
  ];
  setAttributes(reach!, { points: corners.map(({ x, y }) => `${x},${y}`).join(' ') });
  placeLine(mark!, pair, ring);
  const words = inTwoLines(linkWords(pair, passedMs));
  setAttributes(element, {
    class: `link ${linkClass(pair)}`,
    'aria-pressed': String(isMarked(chosen, pair)),
    'aria-label': `Link between ${pair.from} and ${pair.to}: ${words.join(', ') || 'idle'}`,
  });
}

interface LinkLabel extends Words {
  readonly pair: Pair;
}

function labelOf(pair: Pair, { ring, passedMs }: Scene): LinkLabel {
  const words = linkWords(pair, passedMs);
  const lines = ring.width < WIDE ? words.slice(0, 2).filter(isSaid) : inTwoLines(words);
  const { at, anchor, down } = labelBeside(...pair.ends, ring);
  const above = (lines.length - 1) * LINE_HEIGHT;
  const y = at.y + (down === 0 ? 4 - above / 2 : down > 0 ? 12 : -3 - above);
  return { pair, ...keptInside({ lines, x: at.x, y, anchor }, ring) };
}

function updateLabel(element: SVGGElement, { pair, lines, x, y, anchor }: LinkLabel): void {
  for (const [line, text] of [...element.children].entries()) {
    setAttributes(text, { x, y: y + line * LINE_HEIGHT, 'text-anchor': anchor });
    setText(text, lines[line] ?? '');
  }
  setAttributes(element, { class: linkClass(pair) });
}

function createServer(node: NodeView, onChoose: (place: Place) => void): SVGGElement {
  return choosable(
    svg(
      'g',
      { role: 'button', tabindex: 0, class: 'server' },
      svg('circle', { class: 'halo' }),
      svg('circle', { class: 'body' }),
      svg('text', { class: 'name', y: -1 }),
      svg('text', { class: 'role', y: 15 }),
      svg('text', { class: 'first' }),
    ),
    () => onChoose({ type: 'server', node: node.id }),
  );
}

interface ServerState {
  readonly node: NodeView;
  /** The server's index in the ring. */
  readonly place: number;
  readonly at: Point;
  readonly faults: readonly FaultView[];
  /** Whether the other servers follow this one, even if its own agent is not reporting. */
  readonly leads: boolean;
}

/** Describes the server's injected fault, or else its health problem. Returns null if it has neither. */
function troubleAt({ node, faults }: ServerState, passedMs: number): string | null {
  const [fault] = faults;
  if (fault === undefined) return troubleOf(node, passedMs);
  return `${effectOf(fault)} · ${countdown(fault.expiresInMs - passedMs)}`;
}

function serverWords(state: ServerState, { ring, passedMs }: Scene): Words {
  const { node, place, at } = state;
  const line = shortened(troubleAt(state, passedMs) ?? `ok · term ${node.term}`, 24);
  return keptInside({ lines: [line], x: at.x, y: at.y + wordsOf(ring, place), anchor: 'middle' }, ring);
}

function updateServer(element: SVGGElement, state: ServerState, scene: Scene): void {
  const { node, at, faults, leads } = state;
  const [halo, body, name, role, first] = element.children as unknown as SVGElement[];
  const { radius } = scene.ring;
  const shownRole = isLost(node, scene.passedMs) ? 'lost' : leads ? 'leader' : node.role;
  const trouble = troubleAt(state, scene.passedMs);
  const words = serverWords(state, scene);
  setAttributes(halo!, { r: radius + 5 });
  setAttributes(body!, { r: radius });
  setText(name!, shortName(node.id));
  setText(role!, shownRole);
  setAttributes(first!, { x: words.x - at.x, y: words.y - at.y });
  setText(first!, words.lines.join());
  setAttributes(element, {
    transform: `translate(${at.x} ${at.y})`,
    class: `server ${shownRole}${node.id.length > 5 ? ' long' : ''}${faults.length === 0 ? '' : ' faulty'}${trouble === null ? '' : ' troubled'}`,
    'aria-pressed': String(includes(scene.chosen, node.id)),
    'aria-label': `Server ${node.id}: ${shownRole}, term ${node.term}, ${trouble ?? 'ok'}`,
  });
}

function pairsIn(view: ClusterView, ring: Ring, passedMs: number): Pair[] {
  const centers = new Map(view.nodes.map(({ id }, at) => [id, ring.centers[at]!]));
  const lost = new Set(view.nodes.filter((node) => isLost(node, passedMs)).map(({ id }) => id));
  return pairsOf(view.nodes).map(({ from, to }) => ({
    from,
    to,
    ends: [centers.get(from)!, centers.get(to)!],
    views: view.links.filter(
      (link) => (link.from === from && link.to === to) || (link.from === to && link.to === from),
    ),
    faults: gravestFirst(view.faults.filter((fault) => actsOn(fault, from, to) || actsOn(fault, to, from))),
    isDead: lost.has(from) || lost.has(to),
    hasFigures: view.nodes.length <= FEW || from === view.leader || to === view.leader,
  }));
}

/** Selects the link labels that fit without overlapping. The lists beside the diagram show the omitted information. */
function labelsWithRoom(pairs: readonly Pair[], states: readonly ServerState[], scene: Scene): LinkLabel[] {
  const { radius } = scene.ring;
  const taken = states.flatMap((state) => {
    const { x, y } = state.at;
    const body = { left: x - radius, right: x + radius, top: y - radius, bottom: y + radius };
    return [body, boxOf(serverWords(state, scene))];
  });
  const labels = pairs.map((pair) => labelOf(pair, scene)).filter(({ lines }) => lines.length > 0);
  // Faults take priority over measurements, and short links over long ones: their labels are outside the ring, where
  // there is most space.
  const isHurt = ({ pair }: LinkLabel): number => Math.min(1, pair.faults.length);
  const lengthOf = ({ pair: { ends } }: LinkLabel): number =>
    Math.hypot(ends[0].x - ends[1].x, ends[0].y - ends[1].y);
  labels.sort((one, other) => isHurt(other) - isHurt(one) || lengthOf(one) - lengthOf(other));
  return withRoom(labels, taken);
}

interface Layers {
  readonly host: HTMLElement;
  readonly canvas: HTMLCanvasElement;
  readonly drawing: SVGSVGElement;
  /** The visible link lines, drawn below the servers. */
  readonly wires: SVGGElement;
  readonly labels: SVGGElement;
  readonly servers: SVGGElement;
  /** The links' hit areas. They follow the servers in the tab order. */
  readonly links: SVGGElement;
}

function createLayers(): Layers {
  const host = byId('ring');
  const canvas = html('canvas', { 'aria-hidden': 'true' });
  const wires = svg('g', { 'aria-hidden': 'true' });
  const labels = svg('g', { class: 'labels', 'aria-hidden': 'true' });
  const servers = svg('g');
  const links = svg('g');
  const name = 'Servers and the links between them';
  const drawing = svg('svg', { role: 'group', 'aria-label': name }, wires, labels, servers, links);
  host.append(canvas, drawing);
  return { host, canvas, drawing, wires, labels, servers, links };
}

/** `getViewport` is called before each render. */
export function createPicture(onChoose: (place: Place) => void, stage: () => Stage): Picture {
  const layers = createLayers();
  const { host, drawing } = layers;
  const messages = new Messages(layers.canvas, byId<HTMLButtonElement>('motion'));
  let last: { frame: Frame; chosen: Place | null } | null = null;
  let scene: Scene = { ring: ringOf(320, 1), passedMs: 0, chosen: null };
  const cutLine = createCutLine(drawing, (together) => onChoose({ type: 'sides', together }));
  const pairKey = (pair: Pair): string => `${pair.from} ${pair.to}`;
  const showWires = keyedList<Pair, SVGGElement>(
    layers.wires,
    pairKey,
    () => svg('g', {}, svg('line', { class: 'wire' }), svg('path', { class: 'barrier' })),
    (element, pair) => updateWire(element, pair, scene),
  );
  const showLinks = keyedList<Pair, SVGGElement>(
    layers.links,
    pairKey,
    (pair) => createLink(pair, onChoose),
    (element, pair) => updateLink(element, pair, scene),
  );
  const showLabels = keyedList<LinkLabel, SVGGElement>(
    layers.labels,
    ({ pair }) => pairKey(pair),
    () => svg('g', {}, svg('text', { class: 'first' }), svg('text', { class: 'second' })),
    updateLabel,
  );
  const showServers = keyedList<ServerState, SVGGElement>(
    layers.servers,
    ({ node }) => node.id,
    ({ node }) => createServer(node, onChoose),
    (element, state) => updateServer(element, state, scene),
  );

  const render = (frame: Frame, chosen: Place | null): void => {
    last = { frame, chosen };
    const { view, passedMs } = frame;
    const { zoom, fills } = stage();
    const ring = ringOf(host.clientWidth / zoom, view.nodes.length, fills ? host.clientHeight / zoom : null);
    scene = { ring, passedMs, chosen };
    setAttributes(drawing, {
      width: ring.width * zoom,
      height: ring.height * zoom,
      viewBox: `0 0 ${ring.width} ${ring.height}`,
    });
    const pairs = pairsIn(view, ring, passedMs);
    showWires(pairs);
    showLinks(pairs);
    const states = statesIn(view, ring);
    showServers(states);
    showLabels(labelsWithRoom(pairs, states, scene));
    cutLine.show(ring, view.nodes, chosen?.type === 'sides');
    messages.show(ring, view, zoom);
  };
  new ResizeObserver(() => last !== null && render(last.frame, last.chosen)).observe(host);
  return { render };
}

function statesIn(view: ClusterView, ring: Ring): ServerState[] {
  const leader = leaderOf(view);
  return view.nodes.map((node, place) => ({
    node,
    place,
    at: ring.centers[place]!,
    faults: gravestFirst(view.faults.filter((fault) => fault.node === node.id && !isOfNetwork(fault.kind))),
    leads: node.id === leader,
  }));
}
