// The replay dialog: "Freeze" fetches the servers' traces and plays them back full screen. The cluster and the live
// page keep running.

import { render } from 'preact';
import { byId, isShortcut, setText } from '../../shared/dom.ts';
import { makeLegend } from '../../shared/raft-diagram.ts';
import type { MessageKind } from '../../shared/raft-view.ts';
import { fetchRecording } from '../connection.ts';
import { formatCoarseDuration } from '../format.ts';
import { advancePlayback, buildSegment, timeAt } from './pace.ts';
import { buildPlayback, type Playback } from './recording.ts';
import { createScreen, type ReplayView } from './screen.tsx';

const SHORTCUT_KEY = 'f';
/** Caps the time per animation frame, so that playback does not jump after the tab was hidden. */
const FRAME_MS_MAX = 250;
const REAL_TIME = 'real';

function replayNotice({ unrecorded, elections }: Playback): string {
  const missingTraces = `No trace from ${unrecorded.join(', ')}: the server or its agent is down.`;
  const noElection = 'No election occurred in this period. To see one, go back and pause the leader.';
  return [
    ...(elections.length === 0 ? [noElection] : []),
    ...(unrecorded.length > 0 ? [missingTraces] : []),
  ].join(' ');
}

export class Replay {
  readonly #members: () => readonly string[];
  readonly #dialog = byId<HTMLDialogElement>('replay');
  readonly #segmentSelect = byId<HTMLSelectElement>('part');
  readonly #drawScreen = createScreen();
  readonly #kinds: ReadonlySet<MessageKind>;
  #view: ReplayView | null = null;
  /** The requested animation frame, or null while paused. */
  #frame: number | null = null;
  #freezeCount = 0;

  /** `members` returns the cluster's current servers. */
  constructor(members: () => readonly string[]) {
    this.#members = members;
    this.#kinds = makeLegend(byId('legend'), () => this.#select(this.#view?.ms), [
      'vote',
      'entries',
      'heartbeat',
    ]);
    const slider = byId<HTMLInputElement>('moment');
    slider.addEventListener('input', () =>
      this.#stopAt(({ segment }) => timeAt(segment, slider.valueAsNumber / Number(slider.max))),
    );
    this.#segmentSelect.addEventListener('change', () => this.#select());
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
    if (isShortcut(event, SHORTCUT_KEY)) return open ? this.#dialog.close() : void this.#freeze();
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!open || direction === undefined || event.altKey || event.target instanceof HTMLSelectElement) return;
    event.preventDefault();
    this.#step(direction);
  }

  async #freeze(): Promise<void> {
    const freezeNumber = ++this.#freezeCount;
    const showNotice = (text: string): void => setText(byId('replay-notice'), text);
    this.#dialog.classList.add('empty');
    this.#dialog.showModal();
    showNotice('Fetching the servers’ traces …');
    const previousPlayback = this.#view?.playback ?? null;
    this.#view = null;
    const recording = await fetchRecording();
    if (freezeNumber !== this.#freezeCount) return;
    const playback = recording === null ? previousPlayback : buildPlayback(recording, this.#members());
    const unreachable = 'The agent is not responding.';
    if (playback === null)
      return showNotice(recording === null ? unreachable : 'No server has a trace: all are down.');
    showNotice(
      recording === null ? `${unreachable} Showing the previous recording.` : replayNotice(playback),
    );
    const elections = playback.elections.map(({ leader, term, wonMs }, at) => (
      <option
        key={term}
        value={at}
      >{`${leader} wins term ${term}, ${formatCoarseDuration(-wonMs)} earlier`}</option>
    ));
    const whole = <option value={-1}>All of the last {formatCoarseDuration(-playback.fromMs)}</option>;
    render([...elections.reverse(), whole], this.#segmentSelect);
    this.#segmentSelect.selectedIndex = 0;
    this.#dialog.classList.remove('empty');
    this.#view = { playback, segment: buildSegment(playback, null), flights: [], ms: 0 };
    this.#select();
    byId('play').focus();
  }

  /** Applies the selected segment and message kinds. Without `ms`, seeks to the segment's start. */
  #select(ms?: number): void {
    if (this.#view === null) return;
    const { playback } = this.#view;
    const segment = buildSegment(playback, playback.elections[Number(this.#segmentSelect.value)] ?? null);
    const flights = playback.flights.filter(({ kind }) => this.#kinds.has(kind));
    // The whole recording opens at its end.
    this.#view = {
      playback,
      segment,
      flights,
      ms: ms ?? segment.steps.at(segment.election === null ? -1 : 0)!,
    };
    if (ms === undefined) this.#pause();
    this.#draw();
  }

  #draw(): void {
    if (this.#view !== null) this.#drawScreen(this.#view);
  }

  #seek(position: (view: ReplayView) => number): void {
    if (this.#view === null) return;
    this.#view = { ...this.#view, ms: position(this.#view) };
    this.#draw();
  }

  #stopAt(position: (view: ReplayView) => number): void {
    this.#pause();
    this.#seek(position);
  }

  #step(direction: number): void {
    this.#stopAt(
      ({ segment: { steps }, ms }) =>
        (direction > 0 ? steps.find((item) => item > ms) : steps.findLast((item) => item < ms)) ?? ms,
    );
  }

  #pause(): void {
    if (this.#frame !== null) cancelAnimationFrame(this.#frame);
    this.#frame = null;
    setText(byId('play'), 'Play');
  }

  #toggle(): void {
    if (this.#frame !== null || this.#view === null) return this.#pause();
    const { steps } = this.#view.segment;
    const endMs = steps.at(-1)!;
    this.#seek(({ ms }) => (ms < endMs ? ms : steps[0]!));
    setText(byId('play'), 'Pause');
    let lastAtMs: number | null = null;
    const onFrame = (atMs: number): void => {
      const elapsedMs = Math.min(FRAME_MS_MAX, atMs - (lastAtMs ?? atMs));
      lastAtMs = atMs;
      const speed = byId<HTMLSelectElement>('speed').value;
      this.#seek(({ flights, ms }) =>
        Math.min(
          endMs,
          speed === REAL_TIME ? ms + elapsedMs : advancePlayback(flights, ms, elapsedMs * Number(speed)),
        ),
      );
      if (this.#view?.ms === endMs) this.#pause();
      else this.#frame = requestAnimationFrame(onFrame);
    };
    this.#frame = requestAnimationFrame(onFrame);
  }
}
