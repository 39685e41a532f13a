/**
 * Long computations that pause. A generator yields after each step, and its caller decides whether the event loop runs
 * in between. A step takes well under a millisecond on a PC.
 */

import type { Clock } from './ports.ts';

export type Steps<T = void> = Generator<void, T, void>;

/** A list whose items may be computed during the iteration. An array is one. */
export interface Listing<T> extends Iterable<T> {
  readonly length: number;
}

/** How much work one step does, in units of one item with a few small fields. */
const STEP_WEIGHT = 512;
/** Scanning this many bytes of a string takes as long as handling a small item. */
export const BYTES_PER_WEIGHT = 128;
/**
 * `runTurn` yields to the event loop after this time, or after this many steps. The step limit is needed in the
 * simulator, whose clock stands still during a computation.
 */
const TURN_MS_MAX = 4;
const TURN_STEPS_MAX = 32;

const unitWeight = (): number => 1;

/** Visits all items, and yields whenever their total weight reaches STEP_WEIGHT. */
export function* each<T>(
  items: Iterable<T>,
  visit: (item: T) => void,
  weigh: (item: T) => number = unitWeight,
): Steps {
  let weight = 0;
  for (const item of items) {
    visit(item);
    weight += weigh(item);
    if (weight < STEP_WEIGHT) continue;
    weight = 0;
    yield;
  }
}

/** Like `each`, for a visitor that takes the items of one step together. It is called at least once. */
export function* eachBatch<T>(
  items: Iterable<T>,
  visit: (batch: readonly T[]) => void,
  weigh: (item: T) => number = unitWeight,
): Steps {
  let batch: T[] = [];
  for (const _ of each(items, (item) => batch.push(item), weigh)) {
    visit(batch);
    batch = [];
    yield;
  }
  visit(batch);
}

/** Yields the items in order, and removes each from the array. */
export function* drain<T>(items: T[]): Generator<T> {
  items.reverse();
  while (items.length > 0) yield items.pop() as T;
}

/** Runs all steps without a pause. */
export function atOnce<T>(steps: Steps<T>): T {
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
}

/** Runs the steps of one turn, or fewer if `isBlocked` becomes true. */
export function runTurn<T>(
  steps: Steps<T>,
  clock: Pick<Clock, 'now'>,
  isBlocked: () => boolean = () => false,
): IteratorResult<void, T> {
  const deadline = clock.now() + TURN_MS_MAX;
  for (let count = 1; ; count++) {
    const step = steps.next();
    if (step.done === true || count === TURN_STEPS_MAX || isBlocked() || clock.now() >= deadline) return step;
  }
}
