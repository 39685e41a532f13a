/**
 * The history of the simulated clients, as lines (check/recording.ts).
 *
 * Invariants: Times are simulated times. Each beginning and each end of an operation gets a later time than the one
 * before, so that the history keeps the order of things that took no time. If a client dies during an operation, its
 * outcome stays unknown.
 */

import { HistoryRecorder, type LostLine, type OperationLine } from '../../checker/recording.ts';
import type { Events } from '../world/events.ts';

export class Recorder extends HistoryRecorder {
  unknown = 0;
  readonly #events: Events;
  readonly #lines: (OperationLine | LostLine)[] = [];
  #lastNs = 0;

  constructor(events: Events) {
    super();
    this.#events = events;
  }

  get operations(): number {
    return this.#lines.length;
  }

  get lines(): string[] {
    return this.#lines.map((line) => JSON.stringify(line));
  }

  protected nowNs(): string {
    this.#lastNs = Math.max(this.#lastNs + 1, Math.round(this.#events.now * 1e6));
    return String(this.#lastNs);
  }

  protected begin(begun: OperationLine): (ended: OperationLine) => void {
    const place = this.#lines.push(begun) - 1;
    this.unknown += 1;
    return (ended) => {
      this.#lines[place] = ended;
      if (ended.definite) this.unknown -= 1;
    };
  }

  protected addLost(line: LostLine): void {
    this.#lines.push(line);
  }
}
