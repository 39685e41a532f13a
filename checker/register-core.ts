/**
 * Shrinks a register's non-linearizable history to a minimal counterexample.
 *
 * Removing an operation can create a false violation: without the put of "a", any get of "a" is invalid. A write is
 * therefore removed only together with every read that might have observed it. A read cannot have observed a write that
 * was invoked after the read completed, nor one that a remaining write had definitely overwritten before the read was
 * invoked.
 *
 * Invariant: if the subset is not linearizable, neither is the full history. Proof: take a linearization of the full
 * history and delete the operations outside the subset. No read in the subset took its value from a deleted write, so
 * the remainder linearizes the subset.
 *
 * The result is locally minimal: removing any further operation could make it linearizable.
 */

import type { Value } from './history.ts';
import { isReadOnly, type RegisterOperation } from './register-steps.ts';
import { searchRegister } from './registers.ts';

export interface RegisterCounterexample {
  /** In invocation order. */
  readonly operations: readonly RegisterOperation[];
  /** The operation at which the violation appears. */
  readonly at: RegisterOperation;
}

/** The number of operations in the first suffix of the history that is tried. Each further attempt doubles it. */
const INITIAL_SUFFIX_LENGTH = 8;

/** Yields between attempts. A caller that stops early uses `best`, the smallest counterexample so far. */
export class RegisterShrinker {
  /**
   * The operations that were invoked before the violating operation completed. A write among them that completed later
   * is treated as having an unknown outcome.
   */
  readonly #relevant: readonly RegisterOperation[];
  readonly #writersByValue = new Map<Value, RegisterOperation[]>();
  readonly #statesMax: number;
  best: RegisterCounterexample;

  constructor(operations: readonly RegisterOperation[], at: RegisterOperation, statesMax: number) {
    const relevant: RegisterOperation[] = [];
    for (const each of operations) {
      if (each.invoke > at.complete) continue;
      if (each.complete <= at.complete) relevant.push(each);
      else if (!isReadOnly(each.step)) relevant.push({ ...each, complete: Number.POSITIVE_INFINITY });
    }
    relevant.sort((a, b) => a.invoke - b.invoke);
    this.#relevant = relevant;
    this.#statesMax = statesMax;
    this.best = { operations: relevant, at };
    for (const each of relevant) {
      if (isReadOnly(each.step)) continue;
      const writers = this.#writersByValue.get(each.step.value);
      if (writers === undefined) this.#writersByValue.set(each.step.value, [each]);
      else writers.push(each);
    }
  }

  *shrink(): Generator<void, void> {
    // Conflicting operations are usually close together, so try suffixes of doubling size first.
    for (let size = INITIAL_SUFFIX_LENGTH; size < this.#relevant.length; size *= 2) {
      if (yield* this.#try(this.#relevant.slice(-size))) break;
    }
    for (let chunkSize = this.best.operations.length >> 1; chunkSize >= 1;) {
      let hasShrunk = false;
      for (let from = 0; from < this.best.operations.length;) {
        const { operations } = this.best;
        const rest = [...operations.slice(0, from), ...operations.slice(from + chunkSize)];
        if (yield* this.#try(rest)) hasShrunk = true;
        else from += chunkSize;
      }
      if (chunkSize > 1) chunkSize >>= 1;
      else if (!hasShrunk) return;
    }
  }

  /**
   * Removes the operations that may depend on a missing write. If the remainder is still not linearizable, stores it in
   * `best` and returns true.
   */
  *#try(subset: readonly RegisterOperation[]): Generator<void, boolean> {
    yield;
    const selfContained = this.#selfContained(subset);
    if (selfContained.length === 0 || selfContained.length >= this.best.operations.length) return false;
    const search = searchRegister(selfContained, this.#statesMax);
    for (let step = search.next(); ; step = search.next()) {
      if (step.done !== true) continue;
      if (step.value.type !== 'not-linearizable') return false;
      this.best = { operations: selfContained, at: step.value.at };
      return true;
    }
  }

  /** Returns `subset` without the operations that may have observed a write outside it. */
  #selfContained(subset: readonly RegisterOperation[]): readonly RegisterOperation[] {
    for (let remaining = subset; ;) {
      const included = new Set(remaining);
      const overwrittenBefore = overwriteHorizon(remaining);
      const next = remaining.filter(
        (each) => !this.#mayHaveObserved(each, included, overwrittenBefore(each.invoke)),
      );
      if (next.length === remaining.length) return remaining;
      remaining = next;
    }
  }

  /** Whether the operation may have observed a write outside the subset. */
  #mayHaveObserved(
    reader: RegisterOperation,
    included: ReadonlySet<RegisterOperation>,
    overwrittenBefore: number,
  ): boolean {
    if (reader.step.type === 'write') return false;
    const mayBeSource = (writer: RegisterOperation): boolean =>
      writer.invoke <= reader.complete && writer.complete >= overwrittenBefore && !included.has(writer);
    if (reader.step.type !== 'read-not') {
      return this.#writersByValue.get(reader.step.expect)?.some(mayBeSource) ?? false;
    }
    for (const [value, writers] of this.#writersByValue) {
      if (value !== reader.step.expect && writers.some(mayBeSource)) return true;
    }
    return false;
  }
}

/**
 * Returns a function that maps a time to the latest invocation of a write that had definitely completed by then. Any
 * write that completed before that invocation has been overwritten.
 */
function overwriteHorizon(subset: readonly RegisterOperation[]): (time: number) => number {
  const writes = subset
    .filter((each) => !isReadOnly(each.step) && each.complete !== Number.POSITIVE_INFINITY)
    .sort((a, b) => a.complete - b.complete);
  const latestInvokes: number[] = [];
  let latestInvoke = Number.NEGATIVE_INFINITY;
  for (const write of writes) {
    latestInvoke = Math.max(latestInvoke, write.invoke);
    latestInvokes.push(latestInvoke);
  }
  return (time) => {
    let low = 0;
    let high = writes.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((writes[middle] as RegisterOperation).complete < time) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? Number.NEGATIVE_INFINITY : (latestInvokes[low - 1] as number);
  };
}
