/**
 * Decides whether the operations on one register can be put in an order. The search follows Wing and Gong (1993), with
 * Lowe's just-in-time linearization (2017).
 *
 * The search takes the events in the order of their times. It gives an operation its place in the order only when the
 * operation must have one, at its return. It carries along all orders that are possible so far, as configurations. If
 * no configuration is left, no order is possible, and the contradiction shows at the operation that returned.
 *
 * A configuration has the register's value after the operations placed so far, and what this means for those under way.
 * Four facts keep the number of configurations small, and none of them loses an order:
 * - An operation that only looks (get, a cas that failed, a cas to the same value) is placed as soon as the value fits.
 *   It changes nothing, so an earlier place is never worse.
 * - A blind write (put, delete) can stand right before the next blind write, if no operation sees its value in between.
 *   So every blind write marks the others under way as `covered`: they may count as placed whenever that is wanted.
 * - A blind write, or a write of unknown outcome, is placed before its time only if an operation sees its value.
 * - A configuration is dropped if it allows no more than another one with the same value.
 *
 * Hurried searches go ahead of the whole search. They keep only the likeliest configurations, and assume that a write
 * of unknown outcome happened only when nothing else is left. If a hurried search finds an order, the history is right.
 * If it finds none, that proves nothing. Hurried searches are mostly enough for a right history with many unknown
 * outcomes.
 *
 * Invariants:
 * - Times that are equal count as overlapping.
 * - A write of unknown outcome may be placed at any time after its invocation, once, or never.
 */

import { assert } from '../core/base/assert.ts';
import type { Value } from './history.ts';
import { isLook, type RegisterOperation } from './register-steps.ts';

export type RegisterVerdict =
  | { readonly type: 'linearizable' }
  /** `at` is the operation at whose return no order was left. */
  | { readonly type: 'not-linearizable'; readonly at: RegisterOperation }
  | { readonly type: 'too-many-states' };

interface Configuration {
  /** The number that stands for the register's value. */
  readonly value: number;
  /** The numbers of placed operations that are still under way. Each list is sorted. */
  readonly looked: readonly number[];
  readonly written: readonly number[];
  readonly covered: readonly number[];
  /** The writes of unknown outcome that were placed. */
  readonly used: readonly number[];
}

interface Pass {
  /** How many configurations are kept after an event. */
  readonly keep: number;
  /** Whether the search leaves out what is not likely. */
  readonly hurried: boolean;
}

/**
 * Searches an order for the operations on one register. Yields between events, so that the caller can look at its clock
 * and stop.
 */
export function* searchRegister(
  operations: readonly RegisterOperation[],
  statesMax: number,
): Generator<void, RegisterVerdict> {
  const events = eventsOf(operations);
  const passes: readonly Pass[] = [
    { keep: 32, hurried: true },
    { keep: 1_024, hurried: true },
    { keep: statesMax, hurried: false },
  ];
  for (const pass of passes) {
    const search = new RegisterSearch(operations, pass, statesMax);
    let stuck: RegisterOperation | 'too-many' | null = null;
    for (const { at, returns } of events) {
      if (!returns) search.invoke(at);
      else {
        const possible = search.return(at);
        if (possible === 'too-many') stuck = possible;
        else if (!possible) stuck = operations[at] as RegisterOperation;
        if (stuck !== null) break;
      }
      yield;
    }
    if (stuck === null) return { type: 'linearizable' };
    if (pass.hurried && (search.leftOut || stuck === 'too-many')) continue;
    return stuck === 'too-many' ? { type: 'too-many-states' } : { type: 'not-linearizable', at: stuck };
  }
  return { type: 'too-many-states' };
}

/** Returns the events in order. At the same time, invocations come before returns. */
function eventsOf(operations: readonly RegisterOperation[]): { at: number; returns: boolean }[] {
  const events: { at: number; time: number; returns: boolean }[] = [];
  operations.forEach(({ invoke, complete }, at) => {
    events.push({ at, time: invoke, returns: false });
    if (complete !== Number.POSITIVE_INFINITY) events.push({ at, time: complete, returns: true });
  });
  return events.sort((a, b) => a.time - b.time || Number(a.returns) - Number(b.returns) || a.at - b.at);
}

/** An operation with its values as numbers, so that configurations are compared quickly. */
interface Node {
  readonly type: RegisterOperation['step']['type'];
  /** The value that the operation must find, and the value that it leaves; -1: none. */
  readonly expect: number;
  readonly value: number;
  readonly unknown: boolean;
  /** Writes that do the same have the same signature. */
  readonly signature: string;
}

interface Way {
  readonly target: number;
  readonly seen: Set<string>;
  readonly found: Configuration[];
  readonly unknowns: boolean;
}

class RegisterSearch {
  readonly #nodes: readonly Node[];
  readonly #pass: Pass;
  readonly #statesMax: number;
  /** The operations under way, by kind. Those of unknown outcome never return, so they stay. */
  readonly #looks = new Set<number>();
  readonly #writes = new Set<number>();
  readonly #unknowns: number[] = [];
  #configurations: Configuration[];
  /** Whether a hurried pass left something out. If it finds no order then, that proves nothing. */
  leftOut = false;

  constructor(operations: readonly RegisterOperation[], pass: Pass, statesMax: number) {
    const numbers = new Map<Value, number>();
    for (const { step } of operations) {
      if (step.type !== 'write' && !numbers.has(step.expect)) numbers.set(step.expect, numbers.size);
    }
    // Values that no operation asks for need not be told apart, so they have one number.
    const numberOf = (value: Value): number => numbers.get(value) ?? numbers.size;
    this.#configurations = [{ value: numberOf(null), looked: [], written: [], covered: [], used: [] }];
    this.#nodes = operations.map(({ step, complete }) => {
      const expect = step.type === 'write' ? -1 : numberOf(step.expect);
      const value = isLook(step) ? -1 : numberOf(step.value);
      const unknown = complete === Number.POSITIVE_INFINITY;
      assert(!unknown || !isLook(step), 'a look of unknown outcome says nothing');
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
    this.#looks.add(at);
    this.#configurations = this.#configurations.map((each) =>
      fits(node, each.value) ? { ...each, looked: withNumber(each.looked, at) } : each,
    );
  }

  /** Takes the end of an operation. Returns whether some order still explains all answers. */
  return(at: number): boolean | 'too-many' {
    let found: Configuration[] = [];
    const attempts = this.#pass.hurried && this.#unknowns.length > 0 ? [false, true] : [true];
    for (const unknowns of attempts) {
      if (found.length > 0) {
        this.leftOut = true;
        break;
      }
      // Remembers which configurations were tried for this return, so that each is tried only once.
      const way: Way = { target: at, seen: new Set(), found: [], unknowns };
      for (const configuration of this.#configurations) {
        const placed = withoutNumber(configuration, at);
        if (placed !== null) way.found.push(placed);
        // A covered write may be placed where it is covered, or last.
        if (placed === null || configuration.covered.includes(at)) this.#extend(configuration, false, way);
        if (way.seen.size > this.#statesMax || way.found.length > this.#statesMax) return 'too-many';
      }
      found = way.found;
    }
    this.#looks.delete(at);
    this.#writes.delete(at);
    this.#configurations = this.#kept(strongest(found));
    return this.#configurations.length > 0;
  }

  /**
   * A hurried pass keeps the configurations that assume the fewest unknown writes. Among those, it keeps the ones that
   * have placed the most operations.
   */
  #kept(configurations: Configuration[]): Configuration[] {
    if (configurations.length <= this.#pass.keep) return configurations;
    this.leftOut = true;
    const placed = ({ looked, covered }: Configuration): number => looked.length + covered.length;
    return configurations
      .sort((a, b) => a.used.length - b.used.length || placed(b) - placed(a))
      .slice(0, this.#pass.keep);
  }

  /**
   * Tries all ways to place writes after `from` until the target is placed. `unseen`: the last write was placed only to
   * be seen, and no operation has seen it yet.
   */
  #extend(from: Configuration, unseen: boolean, way: Way): void {
    const { target, seen } = way;
    if (seen.size > this.#statesMax) return;
    const key = `${unseen ? '!' : ''}${keyOf(from)}`;
    if (seen.has(key)) return;
    seen.add(key);
    for (const at of this.#writes) {
      if (at !== target && !from.written.includes(at)) this.#place(from, at, unseen, way);
    }
    const tried = new Set<string>();
    for (const at of way.unknowns ? this.#unknowns : []) {
      const { signature } = this.#node(at);
      // If several unknown writes do the same, the earliest stands for all of them.
      if (tried.has(signature) || from.used.includes(at)) continue;
      tried.add(signature);
      this.#place(from, at, unseen, way);
    }
    if (this.#node(target).value < 0) return;
    const last = this.#apply(from, target, unseen);
    if (last === null) return;
    const done = withoutNumber(last.next, target);
    assert(done !== null, 'a write that was placed is not in its configuration');
    way.found.push(done);
  }

  #place(from: Configuration, at: number, unseen: boolean, way: Way): void {
    const applied = this.#apply(from, at, unseen);
    if (applied === null) return;
    const node = this.#node(at);
    const stillUnseen = (node.type === 'write' || node.unknown) && !applied.wasSeen;
    const placed = withoutNumber(applied.next, way.target);
    // The target is placed, since the value that it looks for came about, or since it was covered just now. A covered
    // target may still come last.
    if (placed !== null && !stillUnseen) way.found.push(placed);
    if (placed !== null && !applied.next.covered.includes(way.target)) return;
    this.#extend(applied.next, stillUnseen, way);
  }

  /** Returns the configuration after one more write; null: the write cannot come now. */
  #apply(
    from: Configuration,
    at: number,
    unseen: boolean,
  ): { readonly next: Configuration; readonly wasSeen: boolean } | null {
    const node = this.#node(at);
    const blind = node.type === 'write';
    if (blind ? unseen : node.expect !== from.value) return null;
    let looked = from.looked;
    for (const look of this.#looks) {
      if (fits(this.#node(look), node.value) && !looked.includes(look)) looked = withNumber(looked, look);
    }
    let covered = from.covered;
    // A swap sees the value that stood before it, so no write can hide there.
    for (const write of blind ? this.#writes : []) {
      if (write === at || this.#node(write).type !== 'write') continue;
      if (!from.written.includes(write) && !covered.includes(write)) covered = withNumber(covered, write);
    }
    const next: Configuration = {
      value: node.value,
      looked,
      written: node.unknown ? from.written : withNumber(from.written, at),
      covered: covered.includes(at) ? covered.filter((each) => each !== at) : covered,
      used: node.unknown ? withNumber(from.used, at) : from.used,
    };
    return { next, wasSeen: looked !== from.looked };
  }

  #node(at: number): Node {
    return this.#nodes[at] as Node;
  }
}

function fits({ type, expect }: Node, value: number): boolean {
  return type === 'look' ? expect === value : expect !== value;
}

function withNumber(numbers: readonly number[], number: number): readonly number[] {
  const at = numbers.findIndex((each) => each > number);
  return at < 0 ? [...numbers, number] : [...numbers.slice(0, at), number, ...numbers.slice(at)];
}

/** Returns the configuration once `at` has returned; null: `at` was not placed, so it could not return. */
function withoutNumber(configuration: Configuration, at: number): Configuration | null {
  for (const name of ['looked', 'written', 'covered'] as const) {
    const numbers = configuration[name];
    if (numbers.includes(at)) return { ...configuration, [name]: numbers.filter((each) => each !== at) };
  }
  return null;
}

function keyOf({ value, looked, written, covered, used }: Configuration): string {
  return `${value}|${written.join()}|${looked.join()}|${covered.join()}|${used.join()}`;
}

/**
 * A configuration is compared with at most this many others of its value. With more, comparing costs more than it
 * saves.
 */
const COMPARED_MAX = 128;

/** Drops repeated configurations, and those that allow no more than another one. */
function strongest(configurations: readonly Configuration[]): Configuration[] {
  if (configurations.length === 1) return [...configurations];
  const different = new Map(configurations.map((each) => [keyOf(each), each]));
  const groups = new Map<string, Configuration[]>();
  for (const each of different.values()) {
    const key = `${each.value}|${each.written.join()}`;
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [each]);
    else if (group.length >= COMPARED_MAX) group.push(each);
    else if (!group.some((other) => allowsAsMuch(other, each))) {
      const kept = group.filter((other) => !allowsAsMuch(each, other));
      kept.push(each);
      groups.set(key, kept);
    }
  }
  return [...groups.values()].flat();
}

function allowsAsMuch(strong: Configuration, weak: Configuration): boolean {
  return (
    includesAll(strong.looked, weak.looked) &&
    includesAll(strong.covered, weak.covered) &&
    includesAll(weak.used, strong.used)
  );
}

function includesAll(many: readonly number[], few: readonly number[]): boolean {
  return few.length <= many.length && few.every((each) => many.includes(each));
}
