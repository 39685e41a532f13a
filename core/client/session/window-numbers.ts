/**
 * Numbers for a session with a window, which servers use below cluster version 3. Only 32 requests may be under way,
 * counted from the oldest open one.
 *
 * The window is a range of numbers, not a count. An acquire that waits for hours pins it: after 31 further requests the
 * client could send nothing more, not even the release that the waiter waits for. So the session keeps numbers for what
 * each owner of a lock must still send: 2 while it waits (a cancel, and the release if the grant comes first), then 1
 * for each entry that it holds.
 */

import { ChurnMap } from '../../base/churn.ts';
import { SESSION_WINDOW } from '../../base/limits.ts';
import type { Answer, Operation } from '../../state-machine/commands.ts';
import { SequenceWindow } from '../../transport/request-window.ts';
import type { Need, RequestNumber, RequestNumbers } from './request-numbers.ts';

/** How many numbers a request needs: its own, and those kept for the requests that must follow it. */
const ROOM_OF: Readonly<Record<Need, number>> = { ordinary: 1, acquire: 3, 're-enter': 2, ending: 1 };

interface OpenAcquire {
  readonly owner: number;
  readonly isFirst: boolean;
}

export class WindowNumbers implements RequestNumbers {
  readonly #window = new SequenceWindow();
  /** How many numbers are kept for each owner. */
  readonly #kept = new ChurnMap<number, number>();
  #keptForAll = 0;
  readonly #acquires = new ChurnMap<number, OpenAcquire>();
  /** How many acquires may wait for long. */
  #waiting = 0;
  readonly #keepsRoom: boolean;

  /** `keepsRoom`: false for a caller that has only one request under way at a time. */
  constructor(keepsRoom: boolean) {
    this.#keepsRoom = keepsRoom;
  }

  get answeredBelow(): number {
    return this.#window.answeredBelow;
  }

  get idle(): boolean {
    return this.#window.openCount === 0 && this.#keptForAll === 0;
  }

  hasRoom(need: Need): boolean {
    const { room } = this.#window;
    return need === 'ending' ? room >= 1 : room - this.#keptForAll >= ROOM_OF[need];
  }

  willHaveRoom(need: Need): boolean {
    return this.#waiting === 0 && SESSION_WINDOW - this.#keptForAll >= ROOM_OF[need];
  }

  begin(operation: Operation): RequestNumber {
    const sequence = this.#window.begin();
    if (operation.type === 'release') this.#keep(operation.owner, -1);
    if (operation.type === 'acquire' && this.#keepsRoom) {
      const { owner } = operation;
      const isFirst = !this.#kept.has(owner);
      this.#acquires.set(sequence, { owner, isFirst });
      this.#keep(owner, isFirst ? 2 : 1);
      if (isFirst) this.#waiting++;
    }
    return { sequence, slot: undefined };
  }

  queued(): void {}

  finish(sequence: number, answer: Answer | null): void {
    this.#window.finish(sequence);
    const acquire = this.#acquires.get(sequence);
    if (acquire === undefined) return;
    this.#acquires.delete(sequence);
    const { owner, isFirst } = acquire;
    const isGranted = answer?.code === 0;
    this.#keep(owner, (isFirst ? -1 : 0) - (isGranted ? 0 : 1));
    if (isFirst) this.#waiting--;
  }

  leave(owner: number): void {
    let open = 0;
    for (const acquire of this.#acquires.values()) if (acquire.owner === owner) open++;
    this.#keep(owner, open - (this.#kept.get(owner) ?? 0));
  }

  #keep(owner: number, change: number): void {
    const before = this.#kept.get(owner) ?? 0;
    const kept = Math.max(0, before + change);
    this.#keptForAll += kept - before;
    if (kept === 0) this.#kept.delete(owner);
    else this.#kept.set(owner, kept);
  }
}
