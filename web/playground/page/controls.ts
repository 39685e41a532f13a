/** The playback controls: play, step, speed and the slider. */

import { byId, html, setAttributes, setText } from '../../shared/dom.ts';
import type { Player } from './player.ts';

const SPEEDS: readonly (readonly [number, string])[] = [
  [1 / 100, '1/100'],
  [1 / 50, '1/50'],
  [1 / 20, '1/20'],
  [1 / 10, '1/10'],
  [1 / 4, '1/4'],
  [1, 'real time'],
];
const DEFAULT_SPEED = 1 / 20;
/** The slider's minimum range, so that its thumb does not race at the start of a run. */
const RANGE_MS_MIN = 1_000;
const MARKED_KINDS = new Set(['leader', 'fault', 'bad']);

export interface PlaybackControlsOptions {
  readonly player: () => Player | null;
  /** Called when the playback position may have changed. */
  readonly onChange: () => void;
}

export class PlaybackControls {
  readonly #options: PlaybackControlsOptions;
  readonly #slider = byId<HTMLInputElement>('time');
  readonly #speed = byId<HTMLSelectElement>('speed');
  #beginMs = 0;
  #marks = '';

  constructor(options: PlaybackControlsOptions) {
    this.#options = options;
    this.#speed.append(...SPEEDS.map(([speed, text]) => html('option', { value: speed }, text)));
    this.#speed.value = String(DEFAULT_SPEED);
    this.#speed.addEventListener('change', () => this.#withPlayer((player) => this.#setSpeed(player)));
    byId('play').addEventListener('click', () => this.#toggle());
    byId('step').addEventListener('click', () => this.#withPlayer((player) => player.seekNext('step')));
    byId('skip').addEventListener('click', () => this.#withPlayer((player) => player.seekNext('highlight')));
    byId('back').addEventListener('click', () => this.#withPlayer((player) => player.stepBack()));
    this.#slider.addEventListener('input', () =>
      this.#withPlayer((player) => {
        player.isPlaying = false;
        player.seek(Number(this.#slider.value));
      }),
    );
    addEventListener('keydown', (event) => this.#onKey(event));
  }

  #withPlayer(run: (player: Player) => void): void {
    const player = this.#options.player();
    if (player !== null) run(player);
    this.#options.onChange();
  }

  #setSpeed(player: Player): void {
    player.speed = Number(this.#speed.value);
  }

  #toggle(): void {
    this.#withPlayer((player) => {
      player.isPlaying = !player.isPlaying;
      // Update the label now: the user may click again before the next frame.
      this.#updatePlayButton(player);
    });
  }

  #updatePlayButton({ isPlaying }: Player): void {
    setText(byId('play'), isPlaying ? 'Pause' : 'Play');
  }

  #onKey(event: KeyboardEvent): void {
    const target = event.target as Element;
    // A list keeps the focus after a choice. There, too, these arrows step, and only the other two choose.
    if (event.altKey || event.ctrlKey || event.metaKey || target === this.#slider) return;
    if (event.key === ' ' && target.closest('button, [role="button"], input, select') === null)
      this.#toggle();
    else if (event.key === 'ArrowRight')
      this.#withPlayer((player) => player.seekNext(event.shiftKey ? 'highlight' : 'step'));
    else if (event.key === 'ArrowLeft') this.#withPlayer((player) => player.stepBack());
    else return;
    event.preventDefault();
  }

  /** Resets the controls for a new run whose scene starts at this time. */
  begin(beginMs: number): void {
    this.#beginMs = beginMs;
    this.#marks = '';
  }

  formatTime(timeMs: number): string {
    return `${((timeMs - this.#beginMs) / 1_000).toFixed(3)} s`;
  }

  draw(): void {
    const player = this.#options.player();
    if (player === null) return;
    this.#setSpeed(player);
    const { timeMs, knownMs, replayProgress } = player;
    const untilMs = Math.max(knownMs, this.#beginMs + RANGE_MS_MIN);
    setAttributes(this.#slider, {
      min: this.#beginMs,
      max: untilMs,
      'aria-valuetext': this.formatTime(timeMs),
    });
    this.#slider.value = String(timeMs);
    this.#updatePlayButton(player);
    const note =
      replayProgress !== null
        ? `replaying … ${Math.round(100 * replayProgress)} %`
        : player.isRewound
          ? `${this.formatTime(timeMs)} of ${this.formatTime(knownMs)}`
          : this.formatTime(timeMs);
    setText(byId('clock'), note);
    this.#drawMarks(player, untilMs);
  }

  /** Marks events along the slider. Uses SVG, because the Content Security Policy forbids style attributes. */
  #drawMarks({ recording }: Player, untilMs: number): void {
    const highlights = recording.highlights.filter(
      ({ kind, at }) => MARKED_KINDS.has(kind) && at >= this.#beginMs,
    );
    const key = `${highlights.length} ${untilMs.toFixed(0)}`;
    if (key === this.#marks) return;
    this.#marks = key;
    const marks = highlights.map(({ at, kind }) => {
      const x = (1_000 * (at - this.#beginMs)) / (untilMs - this.#beginMs);
      return `<rect class="${kind}" x="${x.toFixed(1)}" width="3" height="8"/>`;
    });
    byId('marks').innerHTML = `<svg viewBox="0 0 1000 8" preserveAspectRatio="none">${marks.join('')}</svg>`;
  }
}
