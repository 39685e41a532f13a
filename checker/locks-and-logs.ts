/**
 * Checks a lock together with the logs that it guards.
 *
 * Acknowledged operations reveal their order: an append has an offset, and a grant has a fencing token. The search
 * only has to decide which operations with unknown outcome took effect:
 * - An unacknowledged offset below a known offset was written by one of the unknown appends.
 * - A token that was accepted without an acknowledged grant went to one of the unknown acquires.
 *
 * The search enumerates all assignments of unknown operations to these gaps, and lock-order.ts tests each assignment.
 *
 * An unknown operation that fills no gap is assumed to have had no effect. This excludes no valid order. A lease may
 * expire unobserved at any time, so an unobserved release or grant explains nothing. An unobserved suffix of a log can
 * be dropped.
 */

import { CHECK_GAP_ASSIGNMENTS_MAX } from '../core/base/limits.ts';
import { capitalize, describeOperation, quote } from './describe.ts';
import { type Finding, finding, smallestFinding } from './findings.ts';
import type { Operation } from './history.ts';
import {
  type Ledger,
  type LockLedger,
  type LogLedger,
  ledgerFindings,
  makeLedger,
  type OperationOf,
} from './ledger.ts';
import { type Assumption, findViolation } from './lock-order.ts';
import type { Partition } from './partitions.ts';

export type LockVerdict =
  | { readonly type: 'linearizable' }
  | { readonly type: 'not-linearizable'; readonly finding: Finding }
  | { readonly type: 'too-many-fillings' };

/** An offset that one of the unknown appends must have written. */
interface Gap {
  readonly log: LogLedger;
  readonly offset: number;
  readonly candidates: readonly OperationOf<'append'>[];
}

type Grants = Map<string, Map<number, OperationOf<'acquire'>>>;

/** Checks one partition. Yields between assignments. */
export function* checkLocks(partition: Partition): Generator<void, LockVerdict> {
  const ledger = makeLedger(partition.operations, partition.lost);
  const gaps: Gap[] = [];
  const findings = ledgerFindings(ledger);
  for (const log of ledger.logs.values()) findings.push(...collectGaps(log, gaps));
  const directViolation = smallestFinding(findings);
  if (directViolation !== null) return { type: 'not-linearizable', finding: directViolation };
  // Try the gaps with the fewest candidates first, to keep the search tree small.
  gaps.sort((a, b) => a.candidates.length - b.candidates.length || a.offset - b.offset);
  const search = new AssignmentSearch(ledger, gaps);
  return yield* search.run();
}

// --- unacknowledged offsets -----------------------------------------------------------------------------------------

function collectGaps(log: LogLedger, gaps: Gap[]): Finding[] {
  const open = unacknowledgedOffsets(log);
  const byData = Map.groupBy(log.unknown, ({ action }) => action.data);
  const findings: Finding[] = [];
  const offsetsByData = new Map<string, number[]>();
  const found: Gap[] = [];
  const isPlausible = open.length === 0 ? null : candidateFilter(log);
  for (const offset of open) {
    const record = log.observedRecords.get(offset);
    let candidates = log.unknown;
    if (record !== undefined) {
      candidates = byData.get(record.data) ?? [];
      offsetsByData.set(record.data, [...(offsetsByData.get(record.data) ?? []), offset]);
    }
    const plausible = candidates.filter((each) => isPlausible?.(each, offset) ?? true);
    // If no candidate is plausible, keep them all, so that the ordering test explains why none fits.
    found.push({ log, offset, candidates: plausible.length > 0 ? plausible : candidates });
  }
  for (const [data, offsets] of offsetsByData) {
    if ((byData.get(data)?.length ?? 0) < offsets.length)
      findings.push(unexplainedRecord(log, data, offsets));
  }
  if (findings.length === 0 && open.length > log.unknown.length) {
    const missing = open.find((offset) => !log.observedRecords.has(offset));
    if (missing !== undefined) findings.push(missingRecord(log, missing));
  }
  if (findings.length === 0) gaps.push(...found);
  return findings;
}

/** Returns the offsets that must have been written, but that no acknowledged append has. */
function unacknowledgedOffsets(log: LogLedger): number[] {
  let length = 0;
  for (const offset of log.appends.keys()) length = Math.max(length, offset + 1);
  for (const offset of log.observedRecords.keys()) length = Math.max(length, offset + 1);
  const open = new Set<number>();
  // One more gap than there are unknown appends proves that an append is missing. Stop there, because the last offset
  // may be arbitrarily large.
  for (let offset = 0; offset < length && open.size <= log.unknown.length; offset++) {
    if (!log.appends.has(offset)) open.add(offset);
  }
  for (const offset of log.observedRecords.keys()) if (!log.appends.has(offset)) open.add(offset);
  return [...open].sort((a, b) => a - b);
}

/**
 * Returns a cheap filter that decides whether an unknown append can have written an offset:
 * - The append must be invoked before the completion of any operation that observed this record or a later one.
 * - Its token must be between the tokens of the previous record and the next record.
 *
 * The filter rejects only what the full test would reject.
 */
function candidateFilter(log: LogLedger): (append: OperationOf<'append'>, offset: number) => boolean {
  const acknowledged = [...log.appends.values()].sort((a, b) => offsetOf(a) - offsetOf(b));
  const observedAt = new Map<number, number>();
  const recordObservation = (offset: number, complete: number): void => {
    observedAt.set(offset, Math.min(observedAt.get(offset) ?? Number.POSITIVE_INFINITY, complete));
  };
  for (const append of acknowledged) recordObservation(offsetOf(append), append.complete);
  for (const read of log.reads) {
    const last = read.action.records.at(-1);
    if (last !== undefined) recordObservation(last.offset, read.complete);
  }
  const offsets = [...observedAt.keys()].sort((a, b) => b - a);
  const deadlines: { readonly offset: number; readonly complete: number }[] = [];
  let earliest = Number.POSITIVE_INFINITY;
  for (const offset of offsets) {
    earliest = Math.min(earliest, observedAt.get(offset) as number);
    deadlines.push({ offset, complete: earliest });
  }
  return (append, offset) => {
    // The offsets descend, so this is the last deadline at or above the offset.
    const deadline = deadlines[lastIndex(deadlines, (each) => each.offset >= offset)]?.complete;
    if (deadline !== undefined && append.invoke > deadline) return false;
    const { lock, token } = append.action;
    if (lock === null || token === null) return true;
    const position = lastIndex(acknowledged, (each) => offsetOf(each) < offset);
    const before = acknowledged[position]?.action;
    const after = acknowledged[position + 1]?.action;
    if (before?.lock === lock && before.token !== null && before.token > token) return false;
    return !(after?.lock === lock && after.token !== null && after.token < token);
  };
}

/**
 * Binary search for the last index at which `predicate` is true, or -1. `predicate` must be true for a prefix of the
 * list and false for the rest.
 */
function lastIndex<T>(list: readonly T[], predicate: (item: T) => boolean): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (predicate(list[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

function offsetOf(append: OperationOf<'append'>): number {
  return append.action.offset as number;
}

/** Reports a record that a read returned but no append explains. */
function unexplainedRecord(log: LogLedger, data: string, offsets: readonly number[]): Finding {
  const offset = offsets[0] as number;
  const { read } = log.observedRecords.get(offset) as { read: Operation };
  const hasSameData = (each: OperationOf<'append'>): boolean => each.action.data === data;
  const acknowledged = [...log.appends.values()].filter(hasSameData);
  const refused = log.refused.filter(hasSameData);
  const unknown = log.unknown.filter(hasSameData);
  const observation = `Client ${read.client} found ${quote(data)} in log ${log.log} at offset ${offset}`;
  if (acknowledged.length > 0 || unknown.length > 0) {
    const reads = offsets.map((each) => (log.observedRecords.get(each) as { read: Operation }).read);
    const otherOffsets = [...acknowledged.map(offsetOf), ...offsets.slice(1)];
    const times = acknowledged.length + unknown.length;
    return finding(
      [
        `${observation}, and it is at offset ${otherOffsets.join(' and ')} too, but it was appended only ${times === 1 ? 'once' : `${times} times`}: the record is duplicated.`,
      ],
      reads.at(-1) as Operation,
      [...acknowledged, ...unknown, ...reads],
    );
  }
  const [refusal] = refused;
  if (refusal !== undefined) {
    return finding(
      [`${observation}, but ${describeOperation(refusal)}. A refused append must not write a record.`],
      read,
      [refusal],
    );
  }
  return finding([`${observation}, but no client appended it.`], read, []);
}

/** Reports an offset that no append can have written, although later offsets exist. */
function missingRecord(log: LogLedger, offset: number): Finding {
  const later = [...log.appends.values()].filter((each) => offsetOf(each) >= offset);
  const nextAppend = later.reduce<OperationOf<'append'> | null>(
    (best, each) => (best === null || offsetOf(each) < offsetOf(best) ? each : best),
    null,
  );
  const witness =
    nextAppend ??
    (log.reads.find(({ action }) => (action.records.at(-1)?.offset ?? -1) >= offset) as Operation);
  return finding(
    [
      `${capitalize(describeOperation(witness))}, but no append in the history can have written offset ${offset}. (Offsets count from 0, and a history begins with empty logs.)`,
    ],
    witness,
    [],
  );
}

// --- the search -----------------------------------------------------------------------------------------------------

class AssignmentSearch {
  readonly #ledger: Ledger;
  readonly #gaps: readonly Gap[];
  readonly #records = new Map<string, Map<number, OperationOf<'append'>>>();
  readonly #assignedAppends = new Set<Operation>();
  #tried = 0;
  #steps = 0;
  /** The violation in the first assignment that was tested. */
  #first: Finding | null = null;
  /** The first gap for which no unused candidate was left. */
  #unfillableGap: Gap | null = null;
  /** Whether the search skipped some assignment of tokens, in which case it cannot prove a violation. */
  #isInexact: boolean;

  constructor(ledger: Ledger, gaps: readonly Gap[]) {
    this.#ledger = ledger;
    this.#gaps = gaps;
    this.#isInexact = [...ledger.locks.values()].some(({ hasGuessedGrant }) => hasGuessedGrant);
  }

  *run(): Generator<void, LockVerdict> {
    const choices = this.#gaps.filter(({ candidates }) => candidates.length > 1);
    if (choices.length > CHECK_GAP_ASSIGNMENTS_MAX) return { type: 'too-many-fillings' };
    const found = yield* this.#fillGaps(0);
    if (found) return { type: 'linearizable' };
    const violation =
      this.#first ??
      (this.#unfillableGap === null
        ? null
        : missingRecord(this.#unfillableGap.log, this.#unfillableGap.offset));
    if (violation === null || this.#isInexact || this.#isExhausted()) return { type: 'too-many-fillings' };
    return { type: 'not-linearizable', finding: violation };
  }

  #isExhausted(): boolean {
    return this.#tried >= CHECK_GAP_ASSIGNMENTS_MAX || this.#steps >= CHECK_GAP_ASSIGNMENTS_MAX * 100;
  }

  *#fillGaps(at: number): Generator<void, boolean> {
    // Fill single-candidate gaps iteratively, because recursion could overflow the stack.
    const filled: {
      readonly records: Map<number, OperationOf<'append'>>;
      readonly offset: number;
      readonly append: OperationOf<'append'>;
    }[] = [];
    let next = at;
    let fits = true;
    for (; next < this.#gaps.length; next++) {
      const { log, offset, candidates } = this.#gaps[next] as Gap;
      if (candidates.length > 1) break;
      const [append] = candidates;
      if (append === undefined || this.#assignedAppends.has(append)) {
        fits = false;
        this.#unfillableGap ??= this.#gaps[next] as Gap;
        break;
      }
      const records = this.#assumedRecords(log.log);
      records.set(offset, append);
      this.#assignedAppends.add(append);
      filled.push({ records, offset, append });
    }
    const found = fits && (yield* this.#tryCandidates(next));
    if (found) return true;
    for (const { records, offset, append } of filled) {
      records.delete(offset);
      this.#assignedAppends.delete(append);
    }
    return false;
  }

  *#tryCandidates(at: number): Generator<void, boolean> {
    const gap = this.#gaps[at];
    if (gap === undefined) return yield* this.#testAssignment();
    const records = this.#assumedRecords(gap.log.log);
    const candidates = [...gap.candidates].sort(
      (a, b) => (a.action.token ?? 0) - (b.action.token ?? 0) || a.invoke - b.invoke,
    );
    let tried = false;
    for (const append of candidates) {
      if (this.#assignedAppends.has(append)) continue;
      tried = true;
      this.#steps++;
      if (this.#isExhausted()) return false;
      records.set(gap.offset, append);
      this.#assignedAppends.add(append);
      if (yield* this.#fillGaps(at + 1)) return true;
      records.delete(gap.offset);
      this.#assignedAppends.delete(append);
    }
    if (!tried) this.#unfillableGap ??= gap;
    return false;
  }

  #assumedRecords(log: string): Map<number, OperationOf<'append'>> {
    const records = this.#records.get(log) ?? new Map<number, OperationOf<'append'>>();
    this.#records.set(log, records);
    return records;
  }

  *#testAssignment(): Generator<void, boolean> {
    this.#tried++;
    yield;
    const grants: Grants = new Map();
    const violation = this.#grant(grants);
    const assumption: Assumption = { records: this.#records, grants };
    const found = violation ?? findViolation(this.#ledger, assumption);
    if (found === null) return true;
    this.#first ??= found;
    return false;
  }

  /** Assigns tokens that were accepted without an acknowledged grant. The earliest acquire gets the lowest token. */
  #grant(grants: Grants): Finding | null {
    const assumed = new Map<string, Map<number, Operation>>();
    for (const records of this.#records.values()) {
      for (const append of records.values()) {
        const { lock, token } = append.action;
        if (lock === null || token === null) continue;
        assumed.set(lock, (assumed.get(lock) ?? new Map<number, Operation>()).set(token, append));
      }
    }
    for (const lock of this.#ledger.locks.values()) {
      const assigned = this.#assignTokens(lock, assumed.get(lock.lock) ?? new Map());
      if (!(assigned instanceof Map)) return assigned;
      grants.set(lock.lock, assigned);
    }
    return null;
  }

  #assignTokens(
    lock: LockLedger,
    assumed: ReadonlyMap<number, Operation>,
  ): Map<number, OperationOf<'acquire'>> | Finding {
    const open = new Map<number, { readonly witness: Operation; readonly exclusive: boolean }>();
    for (const [token, { grant, appends, releases }] of lock.tokens) {
      const witness = appends[0] ?? assumed.get(token) ?? releases[0];
      if (grant !== null || witness === undefined) continue;
      open.set(token, { witness, exclusive: witness.action.type === 'append' });
    }
    for (const [token, witness] of assumed) {
      if (!lock.tokens.has(token)) open.set(token, { witness, exclusive: true });
    }
    const evidence = findSuccessfulOperation(lock);
    if (evidence === null)
      return new Map([...open.keys()].map((token) => [token, syntheticGrant(lock.lock)]));
    const assigned = new Map<number, OperationOf<'acquire'>>();
    const unassignedAcquires = [...lock.unknownAcquires];
    for (const [token, { witness, exclusive }] of [...open].sort(([a], [b]) => a - b)) {
      const eligible = unassignedAcquires.filter(({ action }) => !exclusive || !action.shared);
      const [acquire] = eligible;
      if (acquire === undefined || acquire.invoke > witness.complete) {
        return ungrantedFinding(lock.lock, witness, evidence);
      }
      const isEquivalent = ({ action }: OperationOf<'acquire'>): boolean =>
        action.depth === 1 && action.shared === acquire.action.shared;
      if (!eligible.every(isEquivalent)) this.#isInexact = true;
      unassignedAcquires.splice(unassignedAcquires.indexOf(acquire), 1);
      assigned.set(token, acquire);
    }
    return assigned;
  }
}

/** Returns a successful acquire or release of this lock, or null. Without one, the history may record only the logs. */
function findSuccessfulOperation({ tokens }: LockLedger): Operation | null {
  for (const { grant, reentries, releases } of tokens.values())
    for (const each of [grant, ...reentries, ...releases]) if (each?.outcome === 'done') return each;
  return null;
}

/** A placeholder grant for histories that record only the logs. It has no line and no time bounds. */
function syntheticGrant(lock: string): OperationOf<'acquire'> {
  return {
    line: 0,
    client: 0,
    key: lock,
    invoke: Number.NEGATIVE_INFINITY,
    complete: Number.POSITIVE_INFINITY,
    outcome: 'unknown',
    code: null,
    action: { type: 'acquire', shared: false, owner: '', depth: 1, token: null },
    source: {},
  };
}

/** Reports a token that was used but never granted. `evidence` shows that the history records this lock. */
function ungrantedFinding(lock: string, witness: Operation, evidence: Operation): Finding {
  const sentence = `${capitalize(describeOperation(witness))}, but no client was granted that token of lock ${lock}.`;
  return finding([sentence], witness, [evidence]);
}
