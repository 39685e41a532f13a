// Animates traffic as dots that move along the links. The animation stops if the user prefers reduced motion or presses
// the button, and while the canvas is off screen.

import type { ClusterView } from '../../../agent/api.ts';
import { setText } from '../../shared/dom.ts';
import { affectsLink } from '../faults/fault-kinds.ts';
import {
  DOT_OFFSET,
  type Dot,
  dotsAt,
  dotsFor,
  type Point,
  pointOn,
  type Ring,
  segmentBetween,
  travelMs,
} from './ring.ts';

/** The time between frames. About 30 frames per second are smooth enough for dots, at half the usual cost. */
const FRAME_MS = 30;
const DOT_RADIUS = 2.75;

interface Flow {
  readonly ends: [Point, Point];
  readonly dots: number;
  readonly loss: number;
  readonly travelMs: number;
}

/** Each direction of each link, with the dots that travel on it. */
function trafficFlows(ring: Ring, view: ClusterView): Map<string, Flow> {
  const centers = new Map(view.nodes.map(({ id }, index) => [id, ring.centers[index]!]));
  const flows = new Map<string, Flow>();
  for (const link of view.links) {
    const from = centers.get(link.from);
    const to = centers.get(link.to);
    if (from === undefined || to === undefined || link.from === link.to) continue;
    const cut = view.faults.some(
      (fault) => fault.kind === 'partition' && affectsLink(fault, link.from, link.to),
    );
    flows.set(`${link.from} ${link.to}`, {
      ends: segmentBetween(from, to, ring.radius, DOT_OFFSET),
      dots: dotsFor(link.sentPerSecond),
      loss: cut ? 1 : (link.loss ?? 0),
      travelMs: travelMs(link.roundTripMs),
    });
  }
  return flows;
}

export class TrafficAnimation {
  readonly #canvas: HTMLCanvasElement;
  readonly #context: CanvasRenderingContext2D;
  readonly #button: HTMLButtonElement;
  readonly #phases = new Map<string, number>();
  #flows = new Map<string, Flow>();
  #isVisible = true;
  #isStopped = false;
  #isScheduled = false;
  #drawnAtMs = 0;
  #colour = '';
  #zoom = 1;

  constructor(canvas: HTMLCanvasElement, button: HTMLButtonElement) {
    this.#canvas = canvas;
    this.#context = canvas.getContext('2d')!;
    this.#button = button;
    // A busy browser batches several changes, the newest last.
    new IntersectionObserver((changes) => {
      this.#isVisible = changes.at(-1)?.isIntersecting ?? true;
      this.#schedule();
    }).observe(canvas);
    const reducedMotion = matchMedia('(prefers-reduced-motion: reduce)');
    reducedMotion.addEventListener('change', () => this.#setStopped(reducedMotion.matches));
    button.addEventListener('click', () => this.#setStopped(!this.#isStopped));
    this.#setStopped(reducedMotion.matches);
  }

  /** `zoom`: pixels per SVG unit. */
  show(ring: Ring, view: ClusterView, zoom: number): void {
    const canvas = this.#canvas;
    this.#zoom = zoom;
    const width = Math.round(ring.width * zoom * devicePixelRatio);
    const height = Math.round(ring.height * zoom * devicePixelRatio);
    if (canvas.width !== width || canvas.height !== height) {
      canvas.width = width;
      canvas.height = height;
      canvas.style.width = `${ring.width * zoom}px`;
      canvas.style.height = `${ring.height * zoom}px`;
    }
    this.#flows = trafficFlows(ring, view);
    this.#colour = getComputedStyle(canvas).color;
    this.#schedule();
  }

  #setStopped(isStopped: boolean): void {
    this.#isStopped = isStopped;
    setText(this.#button, isStopped ? 'Show motion' : 'Stop motion');
    if (isStopped) this.#clear();
    this.#schedule();
  }

  #schedule(): void {
    const isStale = document.body.classList.contains('stale');
    if (this.#isScheduled || !this.#isVisible || this.#isStopped || isStale) return;
    this.#isScheduled = true;
    requestAnimationFrame((atMs) => {
      this.#isScheduled = false;
      if (!this.#isStopped && atMs - this.#drawnAtMs >= FRAME_MS) this.#draw(atMs);
      this.#schedule();
    });
  }

  #clear(): void {
    this.#context.clearRect(0, 0, this.#canvas.width, this.#canvas.height);
  }

  #draw(atMs: number): void {
    const elapsedMs = Math.min(atMs - this.#drawnAtMs, 100);
    this.#drawnAtMs = atMs;
    const scale = devicePixelRatio * this.#zoom;
    this.#context.setTransform(scale, 0, 0, scale, 0, 0);
    this.#clear();
    this.#context.fillStyle = this.#colour;
    for (const [key, flow] of this.#flows) {
      const phase = (this.#phases.get(key) ?? 0) + elapsedMs / flow.travelMs;
      this.#phases.set(key, phase);
      for (const dot of dotsAt(phase, flow.dots, flow.loss)) this.#drawDot(flow.ends, dot);
    }
  }

  #drawDot(ends: [Point, Point], { progress, opacity }: Dot): void {
    if (opacity === 0) return;
    const context = this.#context;
    const { x, y } = pointOn(ends, progress);
    context.globalAlpha = opacity;
    context.beginPath();
    context.arc(x, y, DOT_RADIUS, 0, 2 * Math.PI);
    context.fill();
  }
}
