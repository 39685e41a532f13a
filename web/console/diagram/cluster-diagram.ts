// The live cluster diagram: servers in a ring, the links between them, and their faults. The user selects a server or
// link with the pointer or keyboard. traffic-animation.ts animates the traffic behind the diagram.

import type { ClusterView, FaultView, LinkView, NodeView } from '../../../agent/api.ts';
import { requestedFaults } from '../../../agent/faults/as-requested.ts';
import { LIMITS } from '../../../problems/limits.ts';
import { byId, html, keyedList, setAttributes, setText, svg } from '../../shared/dom.ts';
import { affectsLink, describeEffect, isNetworkFault, sortBySeverity } from '../faults/fault-kinds.ts';
import { countdown, formatDuration, percent, shortName } from '../format.ts';
import { allPairs, type FaultTarget, type Frame, isServerSelected, targetKey } from '../frame.ts';
import { isStopped, serverState } from '../panels/server-state.ts';
import { describeLastSeen, problemOfNode } from '../problems.ts';
import { createCutLine } from './cut-line.ts';
import { placeLinkLabels } from './link-labels.ts';
import {
  BOLD_LETTER_WIDTH,
  barrierOn,
  bodyOf,
  boundingBox,
  LINE_HEIGHT,
  layoutRing,
  type Point,
  type Ring,
  segmentBetween,
  serverLabel,
  type TextBlock,
} from './ring.ts';
import { TrafficAnimation } from './traffic-animation.ts';

/** With at most this many servers, every link has room for its measurements. */
const SMALL_CLUSTER_SERVERS_MAX = 4;
/** How far from a link a tap still selects it, in pixels. */
const HIT_DISTANCE = 15;
/** The minimum diagram width, in pixels, for full link labels. In a narrower diagram they would overlap the servers. */
const WIDE_LAYOUT_WIDTH_MIN = 480;

interface ServerPair {
  readonly from: string;
  readonly to: string;
  readonly ends: readonly [Point, Point];
  readonly views: readonly LinkView[];
  readonly faults: readonly FaultView[];
  /** Whether either server is unresponsive. */
  readonly hasStoppedServer: boolean;
  /**
   * Whether to show measurements. In a large cluster only the leader's links have them, because those carry most of the
   * traffic.
   */
  readonly showsMeasurements: boolean;
}

/** State shared by all parts of one render pass. */
interface RenderContext {
  readonly ring: Ring;
  readonly elapsedMs: number;
  readonly selection: FaultTarget | null;
}

export interface ClusterDiagram {
  render(frame: Frame, selection: FaultTarget | null): void;
}

export interface Viewport {
  /** Pixels per SVG unit. */
  readonly zoom: number;
  /** Whether the diagram fills its container's height. Otherwise it is only as tall as the servers need. */
  readonly fillsHeight: boolean;
  /** A lower height for a small cluster, which leaves room for the panels below. */
  readonly compactHeight?: number;
}

/** Makes an SVG element respond to click, Enter and Space like a button. */
function makeButton(element: SVGGElement, select: () => void): SVGGElement {
  element.addEventListener('click', select);
  element.addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' && event.key !== ' ') return;
    event.preventDefault();
    select();
  });
  return element;
}

/** A link's hit area. It covers the server labels, but is visible only while selected. */
function createLink(pair: ServerPair, onSelect: (target: FaultTarget) => void): SVGGElement {
  const target = { type: 'link', from: pair.from, to: pair.to } as const;
  return makeButton(
    svg(
      'g',
      { role: 'button', tabindex: 0, class: 'link' },
      svg('polygon', { class: 'reach' }),
      svg('line', { class: 'mark' }),
    ),
    () => onSelect(target),
  );
}

/**
 * Returns a link's fault effect, the fault's remaining time, and the measurements. A link to an unresponsive server has
 * no measurements.
 */
function linkLabelParts(
  { views, faults, hasStoppedServer, showsMeasurements }: ServerPair,
  elapsedMs: number,
): [string, string, string] {
  const roundTrips = views.flatMap((link) => (link.roundTripMs === null ? [] : [link.roundTripMs]));
  const loss = Math.max(0, ...views.map((link) => link.loss ?? 0));
  const unreachable = isUnreachable(views);
  // A partition drops everything, so the loss figure would be redundant.
  const isCut = faults.some(({ kind }) => kind === 'partition');
  const measurements =
    hasStoppedServer || isCut || !showsMeasurements
      ? ''
      : [
          ...(unreachable || roundTrips.length === 0 ? [] : [formatDuration(Math.max(...roundTrips))]),
          ...(loss >= LIMITS.loss.link ? [`${percent(loss)} loss`] : []),
        ].join(', ');
  const [fault, ...others] = faults;
  if (fault === undefined) return [unreachable && !hasStoppedServer ? 'unreachable' : measurements, '', ''];
  const extraCount = others.length === 0 ? '' : ` +${others.length}`;
  return [`${describeEffect(fault)}${extraCount}`, countdown(fault.expiresInMs - elapsedMs), measurements];
}

const isNonEmpty = (label: string): boolean => label !== '';

function toTwoLines([effect, timeLeft, measurements]: readonly [string, string, string]): string[] {
  return [[effect, timeLeft].filter(isNonEmpty).join(' · '), measurements].filter(isNonEmpty);
}

/**
 * Whether one server sends datagrams that the other does not receive. Two followers exchange no traffic, so their link
 * does not count.
 */
function isUnreachable(views: readonly LinkView[]): boolean {
  return views.some(
    (link) =>
      !link.reachable && views.some(({ from, sentPerSecond }) => from === link.to && sentPerSecond > 0),
  );
}

const isFullyCut = ({ faults }: ServerPair): boolean =>
  faults.some(({ kind, direction }) => kind === 'partition' && direction === 'both');

function linkClass(pair: ServerPair): string {
  const { faults, views, hasStoppedServer } = pair;
  if (faults.length > 0) return isFullyCut(pair) ? 'faulty cut' : 'faulty';
  if (hasStoppedServer) return 'dead';
  return isUnreachable(views) ? 'silent' : '';
}

function placeLine(line: Element, { ends }: ServerPair, { radius }: Ring): void {
  const [start, end] = segmentBetween(...ends, radius);
  setAttributes(line, { x1: start.x, y1: start.y, x2: end.x, y2: end.y });
}

function updateWire(element: SVGGElement, pair: ServerPair, { ring }: RenderContext): void {
  const [wire, barrier] = element.children as unknown as SVGElement[];
  const { radius } = ring;
  placeLine(wire!, pair, ring);
  const cuts = pair.faults.filter(({ kind }) => kind === 'partition');
  const [start, end] = pair.ends;
  const barriers = [
    ...(cuts.some((fault) => affectsLink(fault, pair.from, pair.to)) ? [barrierOn(start, end, radius)] : []),
    ...(cuts.some((fault) => affectsLink(fault, pair.to, pair.from)) ? [barrierOn(end, start, radius)] : []),
  ];
  setAttributes(barrier!, { d: barriers.map(([a, b]) => `M${a.x} ${a.y}L${b.x} ${b.y}`).join('') });
  setAttributes(element, { class: linkClass(pair) });
}

/** Whether the selection highlights this link. */
function isHighlighted(selection: FaultTarget | null, { from, to }: ServerPair): boolean {
  if (selection?.type === 'sides')
    return isServerSelected(selection, from) !== isServerSelected(selection, to);
  return selection !== null && targetKey(selection) === targetKey({ type: 'link', from, to });
}

function updateLink(
  element: SVGGElement,
  pair: ServerPair,
  { ring, selection, elapsedMs }: RenderContext,
): void {
  const [hitArea, mark] = element.children as unknown as SVGElement[];
  const corners = [
    ...segmentBetween(...pair.ends, ring.radius, HIT_DISTANCE),
    ...segmentBetween(...pair.ends, ring.radius, -HIT_DISTANCE).reverse(),
  ];
  setAttributes(hitArea!, { points: corners.map(({ x, y }) => `${x},${y}`).join(' ') });
  placeLine(mark!, pair, ring);
  const label = toTwoLines(linkLabelParts(pair, elapsedMs));
  setAttributes(element, {
    class: `link ${linkClass(pair)}`,
    'aria-pressed': String(isHighlighted(selection, pair)),
    'aria-label': `Link between ${pair.from} and ${pair.to}: ${label.join(', ') || 'idle'}`,
  });
}

interface LinkLabel extends TextBlock {
  readonly pair: ServerPair;
}

/** The wordings of a link's label, the fullest first. */
function linkWordings(pair: ServerPair, { ring, elapsedMs }: RenderContext): string[][] {
  const parts = linkLabelParts(pair, elapsedMs);
  const [effect, timeLeft] = parts;
  const narrow = [[effect, timeLeft].filter(isNonEmpty), [effect]];
  if (effect === '') return [];
  return ring.width < WIDE_LAYOUT_WIDTH_MIN ? narrow : [toTwoLines(parts), ...narrow];
}

function updateLabel(element: SVGGElement, { pair, lines, x, y, anchor }: LinkLabel): void {
  for (const [line, text] of [...element.children].entries()) {
    setAttributes(text, { x, y: y + line * LINE_HEIGHT, 'text-anchor': anchor });
    setText(text, lines[line] ?? '');
  }
  setAttributes(element, { class: linkClass(pair) });
}

function createServer(node: NodeView, onSelect: (target: FaultTarget) => void): SVGGElement {
  return makeButton(
    svg(
      'g',
      { role: 'button', tabindex: 0, class: 'server' },
      svg('circle', { class: 'halo' }),
      svg('circle', { class: 'body' }),
      svg('text', { class: 'name', y: -1 }),
      ' ',
      svg('text', { class: 'role', y: 15 }),
      ' ',
      svg('text', { class: 'first' }),
      ' ',
      svg('text', { class: 'first' }),
    ),
    () => onSelect({ type: 'server', node: node.id }),
  );
}

interface ServerState {
  readonly node: NodeView;
  /** The server's index in the ring. */
  readonly ringIndex: number;
  readonly at: Point;
  readonly faults: readonly FaultView[];
  readonly shownRole: ReturnType<typeof serverState>;
  readonly health: string | null;
}

/**
 * Describes the server's injected fault, or else its health problem, in ever shorter wordings. There are none if it has
 * neither.
 */
function problemWordings({ health, faults, shownRole }: ServerState, elapsedMs: number): string[] {
  const [fault, ...others] = faults;
  if (fault === undefined) return health === null ? [] : [health, isStopped(shownRole) ? '' : 'problem'];
  const timeLeft = countdown(fault.expiresInMs - elapsedMs);
  if (fault.kind === 'kill' || fault.kind === 'pause') return [`back in ${timeLeft}`, timeLeft];
  const more = others.length === 0 ? '' : ` +${others.length}`;
  const effect = `${fault.clients ? 'clients: ' : ''}${describeEffect(fault)}${more}`;
  return [`${effect} · ${timeLeft}`, `fault · ${timeLeft}`, 'fault'];
}

function labelOf(state: ServerState, { ring, elapsedMs }: RenderContext): TextBlock {
  const wordings = problemWordings(state, elapsedMs);
  return serverLabel(ring, state.ringIndex, wordings.length > 0 ? wordings : [`term ${state.node.term}`]);
}

function updateServer(element: SVGGElement, state: ServerState, context: RenderContext): void {
  const { node, at, faults, shownRole } = state;
  const [halo, body, name, role, ...lines] = element.children as unknown as SVGElement[];
  const { radius } = context.ring;
  const [fullest = null] = problemWordings(state, context.elapsedMs);
  const label = labelOf(state, context);
  // The accessible name must contain the visible words.
  const problem =
    fullest === null || fullest.startsWith(label.lines[0]!)
      ? fullest
      : `${label.lines.join(' ')}: ${fullest}`;
  setAttributes(halo!, { r: radius + 5 });
  setAttributes(body!, { r: radius });
  setText(name!, shortName(node.id));
  setText(role!, shownRole);
  for (const [line, text] of lines.entries()) {
    setAttributes(text, { x: label.x - at.x, y: label.y - at.y + line * LINE_HEIGHT });
    setText(text, label.lines[line] ?? '');
  }
  setAttributes(element, {
    transform: `translate(${at.x} ${at.y})`,
    class: `server ${isStopped(shownRole) ? 'stopped' : shownRole}${node.id.length > 5 ? ' long' : ''}${faults.length === 0 ? '' : ' faulty'}${problem === null ? '' : ' troubled'}`,
    'aria-pressed': String(isServerSelected(context.selection, node.id)),
    'aria-label': `Server ${node.id}: ${shownRole}, ${problem === null ? '' : `${problem}, `}term ${node.term}`,
  });
}

function serverPairs(view: ClusterView, ring: Ring, elapsedMs: number): ServerPair[] {
  const centers = new Map(view.nodes.map(({ id }, at) => [id, ring.centers[at]!]));
  const stoppedServers = new Set(
    view.nodes.filter((node) => isStopped(serverState(view, node, elapsedMs))).map(({ id }) => id),
  );
  return allPairs(view.nodes).map(({ from, to }) => ({
    from,
    to,
    ends: [centers.get(from)!, centers.get(to)!],
    views: view.links.filter(
      (link) => (link.from === from && link.to === to) || (link.from === to && link.to === from),
    ),
    faults: sortBySeverity(
      requestedFaults({
        faults: view.faults.filter((fault) => affectsLink(fault, from, to) || affectsLink(fault, to, from)),
      }),
    ),
    hasStoppedServer: stoppedServers.has(from) || stoppedServers.has(to),
    showsMeasurements:
      view.nodes.length <= SMALL_CLUSTER_SERVERS_MAX || from === view.leader || to === view.leader,
  }));
}

function linkLabels(
  pairs: readonly ServerPair[],
  states: readonly ServerState[],
  context: RenderContext,
): LinkLabel[] {
  const { ring } = context;
  const occupied = states.flatMap((state) => [
    bodyOf(state.at, ring.radius),
    boundingBox(labelOf(state, context), BOLD_LETTER_WIDTH),
  ]);
  const links = pairs.map((pair) => ({
    pair,
    ends: pair.ends,
    faultKey: pair.faults.map(({ id }) => id).join(),
    isCut: isFullyCut(pair),
    wordings: linkWordings(pair, context),
  }));
  return [...placeLinkLabels(links, ring, occupied)].map(([{ pair }, label]) => ({ pair, ...label }));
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
export function createClusterDiagram(
  onSelect: (target: FaultTarget) => void,
  getViewport: () => Viewport,
): ClusterDiagram {
  const layers = createLayers();
  const { host, drawing } = layers;
  const traffic = new TrafficAnimation(layers.canvas, byId<HTMLButtonElement>('motion'));
  let last: { frame: Frame; selection: FaultTarget | null } | null = null;
  let context: RenderContext = { ring: layoutRing(320, 1), elapsedMs: 0, selection: null };
  const cutLine = createCutLine(drawing, (oneSide) => onSelect({ type: 'sides', oneSide }));
  const pairKey = (pair: ServerPair): string => `${pair.from} ${pair.to}`;
  const showWires = keyedList<ServerPair, SVGGElement>(
    layers.wires,
    pairKey,
    () => svg('g', {}, svg('line', { class: 'wire' }), svg('path', { class: 'barrier' })),
    (element, pair) => updateWire(element, pair, context),
  );
  const showLinks = keyedList<ServerPair, SVGGElement>(
    layers.links,
    pairKey,
    (pair) => createLink(pair, onSelect),
    (element, pair) => updateLink(element, pair, context),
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
    ({ node }) => createServer(node, onSelect),
    (element, state) => updateServer(element, state, context),
  );

  const render = (frame: Frame, selection: FaultTarget | null): void => {
    last = { frame, selection };
    // Another page is shown.
    if (host.clientWidth === 0) return;
    const { view, elapsedMs } = frame;
    const { zoom, fillsHeight, compactHeight = null } = getViewport();
    const isCompact = view.nodes.length >= 3 && view.nodes.length <= 5;
    const ring = layoutRing(
      host.clientWidth / zoom,
      view.nodes.length,
      fillsHeight ? host.clientHeight / zoom : isCompact ? compactHeight : null,
    );
    context = { ring, elapsedMs, selection };
    setAttributes(drawing, {
      width: ring.width * zoom,
      height: ring.height * zoom,
      viewBox: `0 0 ${ring.width} ${ring.height}`,
    });
    const pairs = serverPairs(view, ring, elapsedMs);
    showWires(pairs);
    showLinks(pairs);
    const states = serverStates(view, ring, elapsedMs);
    showServers(states);
    showLabels(linkLabels(pairs, states, context));
    cutLine.show(ring, view.nodes, selection?.type === 'sides');
    traffic.show(ring, view, zoom);
  };
  new ResizeObserver(() => last !== null && render(last.frame, last.selection)).observe(host);
  return { render };
}

function serverStates(view: ClusterView, ring: Ring, elapsedMs: number): ServerState[] {
  return view.nodes.map((node, ringIndex) => ({
    node,
    ringIndex,
    at: ring.centers[ringIndex]!,
    faults: sortBySeverity(
      view.faults.filter((fault) => fault.node === node.id && (fault.clients || !isNetworkFault(fault.kind))),
    ),
    shownRole: serverState(view, node, elapsedMs),
    health: isStopped(serverState(view, node, elapsedMs))
      ? describeLastSeen(node, elapsedMs)
      : (problemOfNode(view, node.id)?.title.replace(/^Node is /, '') ?? null),
  }));
}
