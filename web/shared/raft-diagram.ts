/**
 * The Raft diagram of the playground and the console's replay: servers with their terms and votes, clients, and
 * messages in flight. Its styles are in raft-diagram.css.
 */

import {
  areDisjoint,
  type Box,
  boundingBox,
  type Point,
  pointOn,
  type TextBlock,
} from '../console/diagram/ring.ts';
import { shortName } from '../console/format.ts';
import { html, setAttributes, setText, svg } from './dom.ts';
import {
  type DiagramClient,
  type DiagramServer,
  type DiagramState,
  type Flight,
  type HostPosition,
  linkSegment,
  type MessageKind,
  SERVER_RADIUS,
  type Selection,
} from './raft-view.ts';

export interface RaftDiagramOptions {
  /** The diagram's size in SVG units. The browser scales it to the page. */
  readonly width: number;
  readonly height: number;
  /** Servers first. */
  readonly positions: ReadonlyMap<string, HostPosition>;
  /** If absent, nothing is selectable. */
  readonly select?: (choice: Selection) => void;
  /** Called when the user drags a link far enough to cut it. */
  readonly onCut?: (from: string, to: string) => void;
  /** Whether to keep showing a server's vote after the election. */
  readonly keepsVotes?: boolean;
}

const TIMER_RADIUS = SERVER_RADIUS + 8;
const TIMER_LENGTH = 2 * Math.PI * TIMER_RADIUS;
const MESSAGE_OFFSET = 8;
/** The point on a link where a lost message disappears. */
const LOSS_PROGRESS = 0.5;
/** The drag distance that cuts a link. */
const CUT_DISTANCE = 40;
const LABELS_MAX = 8;
/** The vertical offset of a server's status line from its centre. */
const STATUS_LINE_OFFSET = SERVER_RADIUS + 24;
/** How far a message's label moves down if there is no room above the message. */
const LABEL_BELOW_OFFSET = 35;
const BOLD_LETTER_WIDTH = 8.4;

const boldTextBox = (text: TextBlock): Box => boundingBox(text, BOLD_LETTER_WIDTH);

const disc = (radius: number): string =>
  `M${-radius} 0a1 1 0 0 0 ${2 * radius} 0a1 1 0 0 0 ${-2 * radius} 0Z`;
const ENTRIES_SHAPE = 'M-7 -6H3L8 0L3 6H-7Z';
/** Each shape points right. Shapes convey the kind without colour, and the direction while playback is paused. */
const SHAPES: Readonly<Record<MessageKind, string>> = {
  vote: 'M9 0L-8 -7L-4 0L-8 7Z',
  entries: ENTRIES_SHAPE,
  snapshot: ENTRIES_SHAPE,
  client: disc(7),
  heartbeat: disc(4.5),
  hello: disc(4.5),
};

const ROLES = {
  leader: 'leader',
  follower: 'follower',
  learner: 'learner',
  'pre-candidate': 'pre-vote',
  candidate: 'candidate',
} as const;
const STATES = {
  down: 'down',
  paused: 'paused',
  starting: 'starting',
  silent: 'down',
  unknown: 'no trace',
} as const;

interface HostElements {
  readonly group: SVGGElement;
  readonly lines: readonly SVGTextElement[];
  readonly timer: SVGCircleElement | null;
}

interface Link {
  readonly from: HostPosition;
  readonly to: HostPosition;
  readonly group: SVGGElement;
  readonly wire: SVGPathElement;
  readonly bars: readonly [SVGLineElement, SVGLineElement];
}

export class RaftDiagram {
  readonly element: SVGSVGElement;
  readonly #options: RaftDiagramOptions;
  readonly #positions: ReadonlyMap<string, HostPosition>;
  readonly #links: Link[] = [];
  readonly #hosts = new Map<string, HostElements>();
  readonly #flights = svg('g', { class: 'flights' });
  readonly #labels = svg('g', { class: 'labels' });

  constructor(options: RaftDiagramOptions) {
    const { positions, width, height } = options;
    const names = [...positions.keys()];
    this.#options = options;
    this.#positions = positions;
    this.element = svg('svg', {
      viewBox: `0 0 ${width} ${height}`,
      role: 'group',
      'aria-label': 'Servers, clients and links',
    });
    const links = svg('g');
    for (const [at, from] of names.entries()) {
      if (positions.get(from)?.isClient) continue;
      for (const to of names.slice(at + 1)) links.append(this.#link(from, to));
    }
    const hosts = names.map((name) => this.#host(name));
    this.element.append(links, this.#flights, ...hosts, this.#labels);
  }

  // --- links ---------------------------------------------------------------------------------------------------------

  #link(fromName: string, toName: string): SVGGElement {
    const from = this.#positions.get(fromName) as HostPosition;
    const to = this.#positions.get(toName) as HostPosition;
    const [start, end] = linkSegment(from, to, 0);
    const straight = `M${start.x} ${start.y}L${end.x} ${end.y}`;
    const wire = svg('path', { class: 'wire', d: straight });
    const bars = [svg('line', { class: 'bar' }), svg('line', { class: 'bar' })] as const;
    const group = svg(
      'g',
      { class: `link ${to.isClient ? 'outer' : ''}`, role: 'img' },
      svg('path', { class: 'reach', d: straight }),
      wire,
      ...bars,
    );
    const link = { from, to, group, wire, bars };
    this.#links.push(link);
    this.#placeBars(link);
    this.#makeSelectable(group, { type: 'link', from: fromName, to: toName });
    if (this.#options.onCut !== undefined) this.#listenToDrag(link, straight);
    return group;
  }

  /** Makes an element a button if the diagram is selectable. */
  #makeSelectable(group: SVGGElement, choice: Selection): void {
    const { select } = this.#options;
    if (select === undefined) return;
    setAttributes(group, { role: 'button', tabindex: 0 });
    onPress(group, () => select(choice));
  }

  #pressed(isPressed: boolean): string | null {
    return this.#options.select === undefined ? null : String(isPressed);
  }

  /** A bar for each direction, on the side where its messages travel. */
  #placeBars({ from, to, bars }: Link): void {
    for (const [bar, a, b] of [
      [bars[0], from, to],
      [bars[1], to, from],
    ] as const) {
      const inner = pointOn(linkSegment(a, b, MESSAGE_OFFSET - 9) as [Point, Point], LOSS_PROGRESS);
      const outer = pointOn(linkSegment(a, b, MESSAGE_OFFSET + 9) as [Point, Point], LOSS_PROGRESS);
      setAttributes(bar, { x1: inner.x, y1: inner.y, x2: outer.x, y2: outer.y });
    }
  }

  /** Lets the user drag a link sideways like a rubber band. Dragging far enough cuts it. */
  #listenToDrag({ from, to, group, wire }: Link, straight: string): void {
    let dragStart: Point | null = null;
    let dragDistance = 0;
    const [start, end] = linkSegment(from, to, 0);
    const middle = pointOn([start, end], 0.5);
    group.addEventListener('pointerdown', (event) => {
      dragStart = this.#toSvgPoint(event);
      dragDistance = 0;
      group.setPointerCapture(event.pointerId);
    });
    group.addEventListener('pointermove', (event) => {
      if (dragStart === null) return;
      const point = this.#toSvgPoint(event);
      const [dx, dy] = [point.x - dragStart.x, point.y - dragStart.y];
      dragDistance = Math.hypot(dx, dy);
      const control = { x: middle.x + 2 * dx, y: middle.y + 2 * dy };
      setAttributes(wire, { d: `M${start.x} ${start.y}Q${control.x} ${control.y} ${end.x} ${end.y}` });
      group.classList.toggle('tearing', dragDistance > CUT_DISTANCE);
    });
    const endDrag = (): void => {
      if (dragStart === null) return;
      dragStart = null;
      setAttributes(wire, { d: straight });
      group.classList.remove('tearing');
      if (dragDistance > CUT_DISTANCE) this.#options.onCut?.(from.name, to.name);
    };
    group.addEventListener('pointerup', endDrag);
    group.addEventListener('pointercancel', endDrag);
  }

  #toSvgPoint({ clientX, clientY }: PointerEvent): Point {
    const box = this.element.getBoundingClientRect();
    const { width, height } = this.#options;
    return { x: ((clientX - box.x) / box.width) * width, y: ((clientY - box.y) / box.height) * height };
  }

  // --- servers and clients -------------------------------------------------------------------------------------------

  #host(name: string): SVGGElement {
    const { center, radius, isClient } = this.#positions.get(name) as HostPosition;
    const { x, y } = center;
    const timer = isClient
      ? null
      : svg('circle', {
          class: 'timer',
          cx: x,
          cy: y,
          r: TIMER_RADIUS,
          'stroke-dasharray': `0 ${TIMER_LENGTH}`,
          transform: `rotate(-90 ${x} ${y})`,
        });
    const lines = (isClient ? ['name', 'asks'] : ['name', 'role', 'term', 'vote']).map((kind) =>
      svg('text', { class: kind }),
    );
    const heights = isClient ? [6, 7] : [-6, 13, 30, STATUS_LINE_OFFSET];
    for (const [at, line] of lines.entries()) setAttributes(line, { x, y: y + (heights[at] as number) });
    if (isClient) setAttributes(lines[1]!, { x: x + radius + 12, 'text-anchor': 'start' });
    const body = isClient
      ? svg('rect', {
          class: 'body',
          x: x - radius,
          y: y - radius,
          width: 2 * radius,
          height: 2 * radius,
          rx: 10,
        })
      : svg('circle', { class: 'body', cx: x, cy: y, r: radius });
    const group = svg(
      'g',
      { class: isClient ? 'client' : 'server', role: 'img' },
      ...(timer === null ? [] : [svg('circle', { class: 'track', cx: x, cy: y, r: TIMER_RADIUS }), timer]),
      body,
      // The spaces make the text match the accessible name word for word.
      ...lines.flatMap((line) => [line, ' ']),
    );
    setText(lines[0] as SVGTextElement, name);
    this.#makeSelectable(group, { type: 'host', name });
    this.#hosts.set(name, { group, lines, timer });
    return group;
  }

  draw(cluster: DiagramState, flights: readonly Flight[], selection: Selection | null): void {
    const isSelected = (name: string): boolean => selection?.type === 'host' && selection.name === name;
    for (const [name, view] of cluster.servers) this.#drawServer(name, view, cluster, isSelected(name));
    for (const [name, view] of cluster.clients) {
      const lock = cluster.locks?.locks.find((item) => item.lock === view.held?.lock);
      const isHolder = lock?.holders.some(({ token }) => token === view.held?.token) === true;
      this.#drawClient(name, view, { isSelected: isSelected(name), isHolder });
    }
    for (const { from, to, group, bars } of this.#links) {
      const isCutForward = cluster.cuts.has(`${from.name}>${to.name}`);
      const isCutBackward = cluster.cuts.has(`${to.name}>${from.name}`);
      const isPressed =
        selection?.type === 'link' && selection.from === from.name && selection.to === to.name;
      setAttributes(bars[0], { visibility: isCutForward ? 'visible' : 'hidden' });
      setAttributes(bars[1], { visibility: isCutBackward ? 'visible' : 'hidden' });
      group.classList.toggle('cut', isCutForward && isCutBackward);
      const state =
        isCutForward && isCutBackward
          ? 'cut'
          : isCutForward
            ? `cut from ${from.name}`
            : isCutBackward
              ? `cut from ${to.name}`
              : 'open';
      setAttributes(group, {
        'aria-pressed': this.#pressed(isPressed),
        'aria-label': `Link between ${from.name} and ${to.name}: ${state}`,
      });
    }
    this.#drawFlights(cluster.at, flights);
  }

  #drawServer(name: string, view: DiagramServer, { at, servers }: DiagramState, isSelected: boolean): void {
    const elements = this.#hosts.get(name);
    if (elements === undefined) return;
    const { state, timerFrom = 0, timerUntil = 0 } = view;
    const role = state === 'up' ? ROLES[view.role] : STATES[state];
    const term = state === 'unknown' ? '' : `term ${view.term}`;
    const note = this.#statusLine(view, servers.get(view.votedFor));
    for (const [index, text] of [shortName(name), role, term, note].entries())
      setText(elements.lines[index] as SVGTextElement, text);
    setAttributes(elements.group, {
      class: `server ${state} ${state === 'up' ? view.role : ''} ${view.isDiskFull ? 'full' : ''} ${name.length > 5 ? 'long' : ''}`,
      'aria-pressed': this.#pressed(isSelected),
      'aria-label': `${name}: ${[role, term, note].filter((text) => text !== '').join(', ')}`,
    });
    const timeoutMs = timerUntil - timerFrom;
    const remainingFraction =
      timeoutMs <= 0 || state === 'down' ? 0 : Math.max(0, Math.min(1, (timerUntil - at) / timeoutMs));
    setAttributes(elements.timer as SVGCircleElement, {
      'stroke-dasharray': `${(remainingFraction * TIMER_LENGTH).toFixed(1)} ${TIMER_LENGTH}`,
    });
    elements.timer?.classList.toggle('short', remainingFraction < 0.35);
  }

  /** The status line below a server. A vote outlasts its election, which is open only while `chosen` campaigns. */
  #statusLine(view: DiagramServer, chosen: DiagramServer | undefined): string {
    const { state, term, votedFor, isDiskFull } = view;
    const isVoting =
      state === 'up' && chosen?.state === 'up' && chosen.role === 'candidate' && chosen.term === term;
    if (isVoting) return `votes for ${shortName(votedFor)}`;
    if (isDiskFull) return 'disk full';
    if (this.#options.keepsVotes !== true || state === 'unknown') return '';
    return votedFor === '' ? 'has not voted' : `voted for ${shortName(votedFor)}`;
  }

  /** `isHolder`: the client really holds the lock that it believes it holds. */
  #drawClient(
    name: string,
    view: DiagramClient,
    { isSelected, isHolder }: { readonly isSelected: boolean; readonly isHolder: boolean },
  ): void {
    const elements = this.#hosts.get(name);
    if (elements === undefined) return;
    const believesItHolds = view.held?.isHeld === true;
    const tokenText = believesItHolds ? `${isHolder ? 'token' : 'stale token'} ${view.held?.token}` : '';
    const pending = view.isAsleep ? 'asleep' : (view.pending[0] ?? '');
    const text = [tokenText, pending === '' ? '' : view.isAsleep ? pending : `${pending} …`]
      .filter((item) => item !== '')
      .join(' · ');
    setText(elements.lines[0] as SVGTextElement, name);
    setText(elements.lines[1] as SVGTextElement, text);
    setAttributes(elements.group, {
      class: `client ${view.isAsleep ? 'asleep' : ''} ${believesItHolds ? (isHolder ? 'holder' : 'believer') : ''}`,
      'aria-pressed': String(isSelected),
      'aria-label': `Client ${name}${text === '' ? '' : `: ${text}`}`,
    });
  }

  // --- messages ------------------------------------------------------------------------------------------------------

  #drawFlights(time: number, flights: readonly Flight[]): void {
    const labels: (TextBlock & { readonly kind: MessageKind })[] = [];
    let count = 0;
    for (const flight of flights) {
      const from = this.#positions.get(flight.from);
      const to = this.#positions.get(flight.to);
      if (from === undefined || to === undefined || from === to) continue;
      const progress = (time - flight.at) / (flight.until - flight.at);
      if (flight.isLost && progress > LOSS_PROGRESS) continue;
      const [start, end] = linkSegment(from, to, MESSAGE_OFFSET);
      const { x, y } = pointOn([start, end], progress);
      const degrees = (Math.atan2(end.y - start.y, end.x - start.x) * 180) / Math.PI;
      const dot = this.#flights.children[count] ?? this.#flights.appendChild(svg('path'));
      count += 1;
      const isRoutine = flight.kind === 'heartbeat' || flight.kind === 'hello';
      setAttributes(dot, {
        class: `${flight.kind} ${flight.isReply ? 'reply' : ''}`,
        d: SHAPES[flight.kind],
        transform: `translate(${x.toFixed(1)} ${y.toFixed(1)}) rotate(${degrees.toFixed(0)})`,
      });
      if (!isRoutine && labels.length < LABELS_MAX)
        labels.push({ kind: flight.kind, lines: [flight.text], x, y: y - 12, anchor: 'middle' });
    }
    while (this.#flights.children.length > count) this.#flights.lastChild?.remove();
    this.#drawLabels(labels);
  }

  #drawLabels(labels: readonly (TextBlock & { readonly kind: MessageKind })[]): void {
    const occupied = [...this.#positions.values()].flatMap(({ name, center: { x, y }, radius }) => {
      const note = this.#hosts.get(name)?.lines[3]?.textContent ?? '';
      const body = { left: x - radius, right: x + radius, top: y - radius, bottom: y + radius };
      return note === ''
        ? [body]
        : [body, boldTextBox({ lines: [note], x, y: y + STATUS_LINE_OFFSET, anchor: 'middle' })];
    });
    const isFree = (text: TextBlock): boolean => {
      const box = boldTextBox(text);
      return (
        box.left > 0 && box.right < this.#options.width && occupied.every((other) => areDisjoint(box, other))
      );
    };
    // Place a label above its message if there is room, otherwise below.
    const shown = labels.flatMap((above) => {
      const text = [above, { ...above, y: above.y + LABEL_BELOW_OFFSET }].find(isFree);
      if (text === undefined) return [];
      occupied.push(boldTextBox(text));
      return [text];
    });
    for (const [at, { lines, x, y, kind }] of shown.entries()) {
      const label = (this.#labels.children[at] ?? this.#labels.appendChild(svg('text'))) as SVGTextElement;
      setAttributes(label, { class: kind, x: x.toFixed(1), y: y.toFixed(1) });
      setText(label, lines[0] as string);
    }
    while (this.#labels.children.length > shown.length) this.#labels.lastChild?.remove();
  }
}

/** Calls `press` on click, Enter or Space. */
function onPress(element: SVGElement, press: () => void): void {
  element.addEventListener('click', press);
  element.addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' && event.key !== ' ') return;
    event.preventDefault();
    event.stopPropagation();
    press();
  });
}

const KIND_LABELS: readonly (readonly [MessageKind, string])[] = [
  ['vote', 'votes'],
  ['entries', 'entries'],
  ['client', 'clients'],
  ['heartbeat', 'heartbeats'],
  ['hello', 'hellos'],
];

/** The message legend, with a checkbox to hide each kind. */
export function makeLegend(
  parent: Element,
  onChange: () => void,
  offeredKinds: readonly MessageKind[] = KIND_LABELS.map(([kind]) => kind),
): ReadonlySet<MessageKind> {
  const shown = new Set<MessageKind>(['vote', 'entries', 'client', 'heartbeat', 'snapshot']);
  for (const [kind, text] of KIND_LABELS) {
    if (!offeredKinds.includes(kind)) continue;
    const box = html('input', { type: 'checkbox', checked: shown.has(kind) });
    box.addEventListener('change', () => {
      if (box.checked) shown.add(kind);
      else shown.delete(kind);
      onChange();
    });
    parent.append(html('label', { class: kind }, box, html('i'), html('span', {}, text)));
  }
  return shown;
}
