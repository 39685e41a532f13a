/**
 * Checks the linearizability of one register, using the algorithm of Wing and Gong (1993) with Lowe's just-in-time
 * linearization (2017).
 *
 * The search processes events in time order and linearizes an operation only when it must, at its return. It tracks all
 * orders that are still possible, as configurations. If none remains, the history is not linearizable, and the
 * violation appears at the operation that returned.
 *
 * A configuration holds the register's value after the operations linearized so far, and the status of those in flight.
 * Four optimizations keep the set small without excluding a valid order:
 * - A read-only operation (get, a failed cas, a cas to the same value) is linearized as soon as the value matches. It
 *   changes nothing, so an earlier position is never worse.
 * - A blind write (put, delete) can go immediately before the next blind write if nothing observes its value. Each
 *   blind write therefore marks the other in-flight blind writes as covered: they may count as linearized at will.
 * - A blind write or a write with unknown outcome is linearized early only if an operation observes its value.
 * - A configuration is dropped if another one with the same value subsumes it.
 *
 * Heuristic passes run before the exhaustive pass. They keep only the likeliest configurations, and apply a write with
 * unknown outcome only as a last resort. Their success proves linearizability; their failure proves nothing. They
 * usually suffice for a valid history with many unknown outcomes.
 *
 * Invariants:
 * - Events with equal times are concurrent.
 * - A write with unknown outcome may be linearized at most once, at any time after its invocation.
 */

import { assert } from '../core/base/assert.ts';
import type { Value } from './history.ts';
import { isReadOnly, type RegisterOperation } from './register-steps.ts';

export type RegisterVerdict =
  | { readonly type: 'linearizable' }
  /** `at` is the operation whose return left no valid order. */
  | { readonly type: 'not-linearizable'; readonly at: RegisterOperation }
  | { readonly type: 'too-many-states' };

interface Configuration {
  /** The register's value, interned as a number. */
  readonly value: number;
  /** The indexes of the in-flight reads that are already linearized. This list and the following ones are sorted. */
  readonly linearizedReads: readonly number[];
  /** The in-flight writes that are already linearized. */
  readonly linearizedWrites: readonly number[];
  /** The in-flight blind writes that may count as linearized, because another blind write has overwritten them. */
  readonly coveredWrites: readonly number[];
  /** The linearized writes with unknown outcome. */
  readonly linearizedUnknowns: readonly number[];
}

interface Pass {
  /** The maximum number of configurations retained after an event. */
  readonly configurationsMax: number;
  /** Whether the pass prunes unlikely configurations. */
  readonly isHeuristic: boolean;
}

/**
 * Searches for a linearization of one register's operations. Yields between events, so that the caller can enforce a
 * deadline.
 */
export function* searchRegister(
  operations: readonly RegisterOperation[],
  statesMax: number,
): Generator<void, RegisterVerdict> {
  const events = sortedEvents(operations);
  const passes: readonly Pass[] = [
    { configurationsMax: 32, isHeuristic: true },
    { configurationsMax: 1_024, isHeuristic: true },
    { configurationsMax: statesMax, isHeuristic: false },
  ];
  for (const pass of passes) {
    const search = new RegisterSearch(operations, pass, statesMax);
    let failure: RegisterOperation | 'too-many' | null = null;
    for (const { at, isReturn } of events) {
      if (!isReturn) search.invoke(at);
      else {
        const possible = search.return(at);
        if (possible === 'too-many') failure = possible;
        else if (!possible) failure = operations[at] as RegisterOperation;
        if (failure !== null) break;
      }
      yield;
    }
    if (failure === null) return { type: 'linearizable' };
    if (pass.isHeuristic && (search.hasPruned || failure === 'too-many')) continue;
    return failure === 'too-many' ? { type: 'too-many-states' } : { type: 'not-linearizable', at: failure };
  }
  return { type: 'too-many-states' };
}

/** Returns the events in time order. Invocations precede returns with the same time. */
function sortedEvents(operations: readonly RegisterOperation[]): { at: number; isReturn: boolean }[] {
  const events: { at: number; time: number; isReturn: boolean }[] = [];
  operations.forEach(({ invoke, complete }, at) => {
    events.push({ at, time: invoke, isReturn: false });
    if (complete !== Number.POSITIVE_INFINITY) events.push({ at, time: complete, isReturn: true });
  });
  return events.sort((a, b) => a.time - b.time || Number(a.isReturn) - Number(b.isReturn) || a.at - b.at);
}

/** An operation with its values interned as numbers, for fast comparison. */
interface Node {
  readonly type: RegisterOperation['step']['type'];
  /** The value that the operation must observe, and the value that it writes; -1 for none. */
  readonly expect: number;
  readonly value: number;
  readonly unknown: boolean;
  /** Equivalent writes have the same signature. */
  readonly signature: string;
}

interface Expansion {
  readonly target: number;
  readonly seen: Set<string>;
  readonly found: Configuration[];
  readonly unknowns: boolean;
}

class RegisterSearch {
  readonly #nodes: readonly Node[];
  readonly #pass: Pass;
  readonly #statesMax: number;
  /** The in-flight operations, by kind. Those with unknown outcome never return and are never removed. */
  readonly #reads = new Set<number>();
  readonly #writes = new Set<number>();
  readonly #unknowns: number[] = [];
  #configurations: Configuration[];
  /** Whether a heuristic pass pruned anything, in which case its failure proves nothing. */
  hasPruned = false;

  constructor(operations: readonly RegisterOperation[], pass: Pass, statesMax: number) {
    const numbers = new Map<Value, number>();
    for (const { step } of operations) {
      if (step.type !== 'write' && !numbers.has(step.expect)) numbers.set(step.expect, numbers.size);
    }
    // Values that no operation expects are interchangeable and share one number.
    const intern = (value: Value): number => numbers.get(value) ?? numbers.size;
    this.#configurations = [
      {
        value: intern(null),
        linearizedReads: [],
        linearizedWrites: [],
        coveredWrites: [],
        linearizedUnknowns: [],
      },
    ];
    this.#nodes = operations.map(({ step, complete }) => {
      const expect = step.type === 'write' ? -1 : intern(step.expect);
      const value = isReadOnly(step) ? -1 : intern(step.value);
      const unknown = complete === Number.POSITIVE_INFINITY;
      assert(!unknown || !isReadOnly(step), 'a read with unknown outcome must have been filtered out');
      return { type: step.type, expect, value, unknown, signature: `${expect}>${value}` };
    });
    this.#pass = pass;
    this.#statesMax = statesMax;
  }

  invoke(at: number): void {
    const node = this.#node(at);
    if (node.value >= 0) {
      if (node.unknown) this.#unknowns.push(at);
      else this.#writes.add(at);
      return;
    }
    this.#reads.add(at);
    this.#configurations = this.#configurations.map((each) =>
      readMatches(node, each.value)
        ? { ...each, linearizedReads: withIndex(each.linearizedReads, at) }
        : each,
    );
  }

  /** Processes an operation's return. Returns whether some order still explains all responses. */
  return(at: number): boolean | 'too-many' {
    let found: Configuration[] = [];
    const attempts = this.#pass.isHeuristic && this.#unknowns.length > 0 ? [false, true] : [true];
    for (const unknowns of attempts) {
      if (found.length > 0) {
        this.hasPruned = true;
        break;
      }
      // Tracks the configurations visited for this return, so that each is expanded once.
      const expansion: Expansion = { target: at, seen: new Set(), found: [], unknowns };
      for (const configuration of this.#configurations) {
        const placed = afterReturn(configuration, at);
        if (placed !== null) expansion.found.push(placed);
        // A covered write may be linearized just before the write that covered it, or now, at its return.
        if (placed === null || configuration.coveredWrites.includes(at))
          this.#extend(configuration, false, expansion);
        if (expansion.seen.size > this.#statesMax || expansion.found.length > this.#statesMax)
          return 'too-many';
      }
      found = expansion.found;
    }
    this.#reads.delete(at);
    this.#writes.delete(at);
    this.#configurations = this.#prune(removeSubsumed(found));
    return this.#configurations.length > 0;
  }

  /**
   * A heuristic pass prefers the configurations that assume the fewest unknown writes, and then those that have
   * linearized the most operations.
   */
  #prune(configurations: Configuration[]): Configuration[] {
    if (configurations.length <= this.#pass.configurationsMax) return configurations;
    this.hasPruned = true;
    const placed = ({ linearizedReads, coveredWrites }: Configuration): number =>
      linearizedReads.length + coveredWrites.length;
    return configurations
      .sort((a, b) => a.linearizedUnknowns.length - b.linearizedUnknowns.length || placed(b) - placed(a))
      .slice(0, this.#pass.configurationsMax);
  }

  /**
   * Tries every sequence of writes after `from` until the target is linearized. `isUnobserved` means that the last
   * write is only useful if an operation observes it, and none has yet.
   */
  #extend(from: Configuration, isUnobserved: boolean, expansion: Expansion): void {
    const { target, seen } = expansion;
    if (seen.size > this.#statesMax) return;
    const key = `${isUnobserved ? '!' : ''}${configurationKey(from)}`;
    if (seen.has(key)) return;
    seen.add(key);
    for (const at of this.#writes) {
      if (at !== target && !from.linearizedWrites.includes(at))
        this.#tryWrite(from, at, isUnobserved, expansion);
    }
    const triedSignatures = new Set<string>();
    for (const at of expansion.unknowns ? this.#unknowns : []) {
      const { signature } = this.#node(at);
      // Of several equivalent unknown writes, try only the earliest.
      if (triedSignatures.has(signature) || from.linearizedUnknowns.includes(at)) continue;
      triedSignatures.add(signature);
      this.#tryWrite(from, at, isUnobserved, expansion);
    }
    if (this.#node(target).value < 0) return;
    const last = this.#apply(from, target, isUnobserved);
    if (last === null) return;
    const done = afterReturn(last.next, target);
    assert(done !== null, 'a write that was linearized is missing from its configuration');
    expansion.found.push(done);
  }

  #tryWrite(from: Configuration, at: number, isUnobserved: boolean, expansion: Expansion): void {
    const applied = this.#apply(from, at, isUnobserved);
    if (applied === null) return;
    const node = this.#node(at);
    const isStillUnobserved = (node.type === 'write' || node.unknown) && !applied.wasObserved;
    const placed = afterReturn(applied.next, expansion.target);
    // If the target is linearized now, its expected value has appeared or this write has covered it. A covered target
    // may also be linearized later, so the search continues.
    if (placed !== null && !isStillUnobserved) expansion.found.push(placed);
    if (placed !== null && !applied.next.coveredWrites.includes(expansion.target)) return;
    this.#extend(applied.next, isStillUnobserved, expansion);
  }

  /** Returns the configuration after one more write, or null if the write is not allowed here. */
  #apply(
    from: Configuration,
    at: number,
    isUnobserved: boolean,
  ): { readonly next: Configuration; readonly wasObserved: boolean } | null {
    const node = this.#node(at);
    const isBlind = node.type === 'write';
    if (isBlind ? isUnobserved : node.expect !== from.value) return null;
    let linearizedReads = from.linearizedReads;
    for (const read of this.#reads) {
      if (readMatches(this.#node(read), node.value) && !linearizedReads.includes(read))
        linearizedReads = withIndex(linearizedReads, read);
    }
    let coveredWrites = from.coveredWrites;
    // A swap observes the previous value, so it cannot cover another write.
    for (const write of isBlind ? this.#writes : []) {
      if (write === at || this.#node(write).type !== 'write') continue;
      if (!from.linearizedWrites.includes(write) && !coveredWrites.includes(write))
        coveredWrites = withIndex(coveredWrites, write);
    }
    const next: Configuration = {
      value: node.value,
      linearizedReads,
      linearizedWrites: node.unknown ? from.linearizedWrites : withIndex(from.linearizedWrites, at),
      coveredWrites: coveredWrites.includes(at) ? coveredWrites.filter((each) => each !== at) : coveredWrites,
      linearizedUnknowns: node.unknown ? withIndex(from.linearizedUnknowns, at) : from.linearizedUnknowns,
    };
    return { next, wasObserved: linearizedReads !== from.linearizedReads };
  }

  #node(at: number): Node {
    return this.#nodes[at] as Node;
  }
}

function readMatches({ type, expect }: Node, value: number): boolean {
  return type === 'read' ? expect === value : expect !== value;
}

function withIndex(numbers: readonly number[], number: number): readonly number[] {
  const at = numbers.findIndex((each) => each > number);
  return at < 0 ? [...numbers, number] : [...numbers.slice(0, at), number, ...numbers.slice(at)];
}

/** Returns the configuration after `at` has returned, or null if `at` is not linearized yet. */
function afterReturn(configuration: Configuration, at: number): Configuration | null {
  for (const name of ['linearizedReads', 'linearizedWrites', 'coveredWrites'] as const) {
    const numbers = configuration[name];
    if (numbers.includes(at)) return { ...configuration, [name]: numbers.filter((each) => each !== at) };
  }
  return null;
}

function configurationKey({
  value,
  linearizedReads,
  linearizedWrites,
  coveredWrites,
  linearizedUnknowns,
}: Configuration): string {
  return `${value}|${linearizedWrites.join()}|${linearizedReads.join()}|${coveredWrites.join()}|${linearizedUnknowns.join()}`;
}

/**
 * A configuration is compared with at most this many others of the same value. Beyond that, pruning costs more than it
 * saves.
 */
const SUBSUMPTION_COMPARISONS_MAX = 128;

/** Drops duplicate and subsumed configurations. */
function removeSubsumed(configurations: readonly Configuration[]): Configuration[] {
  if (configurations.length === 1) return [...configurations];
  const unique = new Map(configurations.map((each) => [configurationKey(each), each]));
  const groups = new Map<string, Configuration[]>();
  for (const each of unique.values()) {
    const key = `${each.value}|${each.linearizedWrites.join()}`;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [each]);
    else if (group.length >= SUBSUMPTION_COMPARISONS_MAX) group.push(each);
    else if (!group.some((other) => subsumes(other, each))) {
      const prune = group.filter((other) => !subsumes(each, other));
      prune.push(each);
      groups.set(key, prune);
    }
  }
  return [...groups.values()].flat();
}

function subsumes(strong: Configuration, weak: Configuration): boolean {
  return (
    includesAll(strong.linearizedReads, weak.linearizedReads) &&
    includesAll(strong.coveredWrites, weak.coveredWrites) &&
    includesAll(weak.linearizedUnknowns, strong.linearizedUnknowns)
  );
}

function includesAll(superset: readonly number[], subset: readonly number[]): boolean {
  return subset.length <= superset.length && subset.every((each) => superset.includes(each));
}
