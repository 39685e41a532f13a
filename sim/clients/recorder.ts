/**
 * Records the simulated clients' history in memory (see checker/recording.ts).
 *
 * Timestamps are simulated time and strictly increasing, so the history preserves the order of events at the same
 * instant. If a client dies during an operation, the outcome stays unknown.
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

  protected begin(invocation: OperationLine): (completion: OperationLine) => void {
    const index = this.#lines.push(invocation) - 1;
    this.unknown += 1;
    return (completion) => {
      this.#lines[index] = completion;
      if (completion.definite) this.unknown -= 1;
    };
  }

  protected addLost(line: LostLine): void {
    this.#lines.push(line);
  }
}
