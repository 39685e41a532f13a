/** Keeps the browser's address equal to the moment on the screen, so that a reload or a copy returns to it. */

import { formatUrlState, type UrlState } from './url-state.ts';

/** Safari refuses more than 100 changes of the address in 10 s, which a drag of the slider would make. */
const INTERVAL_MS_MIN = 200;

export class Address {
  /** The moment that the address names. Null until the run has reached the moment that it was opened at. */
  #named: UrlState | null = null;
  #writtenAt = Number.NEGATIVE_INFINITY;

  /** Call this when a run is opened. Its link stays as it is until the user moves on, since it may name another run. */
  reset(): void {
    this.#named = null;
  }

  /** Call this in each frame. Playback alone changes nothing, because browsers add each address to their history. */
  follow(moment: UrlState, isPlaying: boolean): void {
    this.#named ??= moment;
    const hasActed = moment.interventions.at(-1)?.taken !== this.#named.interventions.at(-1)?.taken;
    const hasMoved = !isPlaying && moment.timeMs !== this.#named.timeMs;
    const isDue = (hasActed || hasMoved) && performance.now() - this.#writtenAt >= INTERVAL_MS_MIN;
    if (isDue || moment.interventions.length > this.#named.interventions.length) this.write(moment);
  }

  write(moment: UrlState): void {
    this.#named = moment;
    this.#writtenAt = performance.now();
    history.replaceState(null, '', formatUrlState(moment));
  }
}
