// The replay dialog: "Freeze" fetches the servers' traces and plays them back full screen. The cluster and the live
// page keep running.

import { byId, html, isShortcut, setText } from '../../shared/dom.ts';
import { makeLegend } from '../../shared/raft-diagram.ts';
import type { MessageKind } from '../../shared/raft-view.ts';
import { fetchRecording } from '../connection.ts';
import { longSpan } from '../format.ts';
import { advanced, partOf, timeAt } from './pace.ts';
import { type Film, filmOf } from './recording.ts';
import { createScreen, type Shown } from './screen.ts';

const KEY = 'f';
/** Caps the time per animation frame, so that playback does not jump after the tab was hidden. */
const FRAME_MS_MAX = 250;
const REAL_TIME = 'real';

function noticeOf({ unrecorded, elections }: Film): string {
  const lacking = `No trace from ${unrecorded.join(', ')}: the server or its agent is down, or runs an older release.`;
  const calm = 'No election occurred in this period. To see one, go back and pause the leader.';
  return [...(elections.length === 0 ? [calm] : []), ...(unrecorded.length > 0 ? [lacking] : [])].join(' ');
}

export class Replay {
  readonly #members: () => readonly string[];
  readonly #dialog = byId<HTMLDialogElement>('replay');
  readonly #parts = byId<HTMLSelectElement>('part');
  readonly #drawScreen = createScreen();
  readonly #kinds: ReadonlySet<MessageKind>;
  #shown: Shown | null = null;
  /** The requested animation frame, or null while paused. */
  #frame: number | null = null;
  #freezes = 0;

  /** `members` returns the cluster's current servers. */
  constructor(members: () => readonly string[]) {
    this.#members = members;
    this.#kinds = makeLegend(byId('legend'), () => this.#choose(this.#shown?.ms), [
      'vote',
      'entries',
      'heartbeat',
    ]);
    const slider = byId<HTMLInputElement>('moment');
    slider.addEventListener('input', () =>
      this.#stopAt(({ part }) => timeAt(part, slider.valueAsNumber / Number(slider.max))),
    );
    this.#parts.addEventListener('change', () => this.#choose());
    byId('freeze').addEventListener('click', () => void this.#freeze());
    byId('live').addEventListener('click', () => this.#dialog.close());
    byId('play').addEventListener('click', () => this.#toggle());
    byId('back').addEventListener('click', () => this.#step(-1));
    byId('step').addEventListener('click', () => this.#step(1));
    this.#dialog.addEventListener('close', () => this.#pause());
    document.addEventListener('keydown', (event) => this.#onKey(event));
    new ResizeObserver(() => this.#dialog.open && this.#draw()).observe(byId('picture'));
  }

  #onKey(event: KeyboardEvent): void {
    const { open } = this.#dialog;
    if (isShortcut(event, KEY)) return open ? this.#dialog.close() : void this.#freeze();
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!open || direction === undefined || event.altKey || event.target instanceof HTMLSelectElement) return;
    event.preventDefault();
    this.#step(direction);
  }

  async #freeze(): Promise<void> {
    const number = ++this.#freezes;
    const say = (words: string): void => setText(byId('replay-notice'), words);
    this.#dialog.classList.add('empty');
    this.#dialog.showModal();
    say('Fetching the servers’ traces …');
    const before = this.#shown?.film ?? null;
    this.#shown = null;
    const recording = await fetchRecording();
    if (number !== this.#freezes) return;
    const film = recording === null ? before : filmOf(recording, this.#members());
    const lost = 'The agent is not responding.';
    if (film === null)
      return say(recording === null ? lost : 'No server has a trace: all are down, or run an older release.');
    say(recording === null ? `${lost} Showing the previous recording.` : noticeOf(film));
    const elections = film.elections.map(({ leader, term, wonMs }, at) =>
      html('option', { value: at }, `${leader} wins term ${term}, ${longSpan(-wonMs)} earlier`),
    );
    const whole = html('option', { value: -1 }, `All of the last ${longSpan(-film.fromMs)}`);
    this.#parts.replaceChildren(...elections.reverse(), whole);
    this.#parts.selectedIndex = 0;
    this.#dialog.classList.remove('empty');
    this.#shown = { film, part: partOf(film, null), flights: [], ms: 0 };
    this.#choose();
    byId('play').focus();
  }

  /** Applies the selected segment and message kinds. Without `ms`, seeks to the segment's start. */
  #choose(ms?: number): void {
    if (this.#shown === null) return;
    const { film } = this.#shown;
    const part = partOf(film, film.elections[Number(this.#parts.value)] ?? null);
    const flights = film.flights.filter(({ kind }) => this.#kinds.has(kind));
    // The whole recording opens at its end.
    this.#shown = { film, part, flights, ms: ms ?? part.steps.at(part.election === null ? -1 : 0)! };
    if (ms === undefined) this.#pause();
    this.#draw();
  }

  #draw(): void {
    if (this.#shown !== null) this.#drawScreen(this.#shown);
  }

  #go(where: (shown: Shown) => number): void {
    if (this.#shown === null) return;
    this.#shown = { ...this.#shown, ms: where(this.#shown) };
    this.#draw();
  }

  #stopAt(where: (shown: Shown) => number): void {
    this.#pause();
    this.#go(where);
  }

  #step(direction: number): void {
    this.#stopAt(
      ({ part: { steps }, ms }) =>
        (direction > 0 ? steps.find((one) => one > ms) : steps.findLast((one) => one < ms)) ?? ms,
    );
  }

  #pause(): void {
    if (this.#frame !== null) cancelAnimationFrame(this.#frame);
    this.#frame = null;
    setText(byId('play'), 'Play');
  }

  #toggle(): void {
    if (this.#frame !== null || this.#shown === null) return this.#pause();
    const { steps } = this.#shown.part;
    const endMs = steps.at(-1)!;
    this.#go(({ ms }) => (ms < endMs ? ms : steps[0]!));
    setText(byId('play'), 'Pause');
    let lastAtMs: number | null = null;
    const onFrame = (atMs: number): void => {
      const passedMs = Math.min(FRAME_MS_MAX, atMs - (lastAtMs ?? atMs));
      lastAtMs = atMs;
      const speed = byId<HTMLSelectElement>('speed').value;
      this.#go(({ flights, ms }) =>
        Math.min(
          endMs,
          speed === REAL_TIME ? ms + passedMs : advanced(flights, ms, passedMs * Number(speed)),
        ),
      );
      if (this.#shown?.ms === endMs) this.#pause();
      else this.#frame = requestAnimationFrame(onFrame);
    };
    this.#frame = requestAnimationFrame(onFrame);
  }
}
