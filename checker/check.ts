/**
 * The linearizability checker.
 *
 * It splits the history into partitions and checks each with the algorithm for its kind. One non-linearizable partition
 * decides the verdict. Otherwise, the verdict is unknown if any partition hit the time limit or the state limit.
 */

import { CHECK_STATES_MAX, CHECK_TIMEOUT_MS } from '../core/base/limits.ts';
import type { Clock } from '../core/base/ports.ts';
import { explainRegister } from './explain-register.ts';
import { compareByInvocation, type Finding } from './findings.ts';
import type { History, LostHold, Operation } from './history.ts';
import { checkLocks } from './locks-and-logs.ts';
import { type Partition, partitions } from './partitions.ts';
import { RegisterShrinker } from './register-core.ts';
import { registerOperations } from './register-steps.ts';
import { searchRegister } from './registers.ts';

type VerdictKind = 'linearizable' | 'not-linearizable' | 'unknown';

export interface Verdict {
  readonly verdict: VerdictKind;
  /** The number of operations checked. */
  readonly operations: number;
  readonly partitions: number;
  /** The partition that decides the verdict; null if all partitions are linearizable. */
  readonly partition: string | null;
  /** Explains the violation, or why the check was inconclusive. Empty if the history is linearizable. */
  readonly why: readonly string[];
  /** The operations that contradict each other, or null if the checker found no violation. */
  readonly finding: Finding | null;
}

export interface CheckOptions {
  /** Measures the time limit. Without a clock there is no limit. */
  readonly clock?: Pick<Clock, 'now'>;
  readonly timeoutMs?: number;
  /** The maximum number of search states (partial linearizations) that the check of one register may hold in memory. */
  readonly statesMax?: number;
}

/** The fraction of the timeout reserved for shrinking a counterexample. */
const SHRINK_FRACTION = 1 / 4;

class Deadline {
  readonly #clock: Pick<Clock, 'now'> | undefined;
  readonly #endsAt: number;
  #calls = 0;
  #isExpired = false;
  constructor(clock: Pick<Clock, 'now'> | undefined, durationMs: number) {
    this.#clock = clock;
    this.#endsAt = (clock?.now() ?? 0) + durationMs;
  }
  /** Reads the clock on every 16th call only, because a read costs more than a search step. */
  isExpired(): boolean {
    if (this.#clock === undefined || this.#isExpired) return this.#isExpired;
    if (this.#calls++ % 16 === 0) this.#isExpired = this.#clock.now() >= this.#endsAt;
    return this.#isExpired;
  }
}

/** Checks a history synchronously. */
export function checkHistory(history: History, options: CheckOptions = {}): Verdict {
  const steps = judge(history, options);
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
}

/** Checks a history incrementally. The caller can do other work between steps, or cancel the check. */
export function* judge(history: History, options: CheckOptions = {}): Generator<void, Verdict> {
  const { clock, timeoutMs = CHECK_TIMEOUT_MS, statesMax = CHECK_STATES_MAX } = options;
  const deadline = new Deadline(clock, timeoutMs * (1 - SHRINK_FRACTION));
  const shrinkBudget = { clock, durationMs: timeoutMs * SHRINK_FRACTION };
  const partitionList = partitions(history);
  const totals = { operations: history.operations.length, partitions: partitionList.length };
  // Check small partitions first, so that a large one cannot starve them of time.
  partitionList.sort((a, b) => a.operations.length - b.operations.length);
  let inconclusive: { readonly partition: string; readonly why: string } | null = null;
  for (const partition of partitionList) {
    const { name } = partition;
    if (deadline.isExpired()) {
      inconclusive ??= { partition: name, why: 'The check timed out before it reached this partition.' };
      break;
    }
    const result =
      partition.kind === 'register'
        ? yield* checkRegister(partition, { deadline, statesMax, shrinkBudget })
        : yield* runUntilDeadline(checkLocks(partition), deadline);
    switch (result.type) {
      case 'linearizable':
        break;
      case 'not-linearizable':
        return {
          ...totals,
          verdict: 'not-linearizable',
          partition: name,
          why: result.finding.sentences,
          finding: result.finding,
        };
      default:
        inconclusive ??= { partition: name, why: INCONCLUSIVE_REASONS[result.type] };
    }
  }
  if (inconclusive === null && history.truncated) {
    inconclusive = {
      partition: 'the whole history',
      why: "The history exceeds the checker's size limit; the prefix that was checked is linearizable.",
    };
  }
  if (inconclusive === null) {
    return { ...totals, verdict: 'linearizable', partition: null, why: [], finding: null };
  }
  return {
    ...totals,
    verdict: 'unknown',
    partition: inconclusive.partition,
    why: [inconclusive.why],
    finding: null,
  };
}

const INCONCLUSIVE_REASONS = {
  'out-of-time': 'The check timed out before it had tried all possible orders of the operations.',
  'too-many-states': 'Too many operations are concurrent: the search exceeded its memory limit.',
  'too-many-fillings':
    'Too many operations have an unknown outcome: the search exceeded its limit of combinations.',
} as const;

/** Runs a search until it finishes or the deadline expires. */
function* runUntilDeadline<T>(
  search: Generator<void, T>,
  deadline: Deadline,
): Generator<void, T | { readonly type: 'out-of-time' }> {
  for (let step = search.next(); ; step = search.next()) {
    if (step.done === true) return step.value;
    if (deadline.isExpired()) return { type: 'out-of-time' };
    yield;
  }
}

function* checkRegister(
  partition: Partition,
  options: {
    readonly deadline: Deadline;
    readonly statesMax: number;
    readonly shrinkBudget: { readonly clock: Pick<Clock, 'now'> | undefined; readonly durationMs: number };
  },
) {
  const { deadline, statesMax, shrinkBudget } = options;
  const operations = registerOperations(partition.operations);
  const result = yield* runUntilDeadline(searchRegister(operations, statesMax), deadline);
  if (result.type !== 'not-linearizable') return result;
  const shrinker = new RegisterShrinker(operations, result.at, statesMax);
  yield* runUntilDeadline(shrinker.shrink(), new Deadline(shrinkBudget.clock, shrinkBudget.durationMs));
  return { type: 'not-linearizable' as const, finding: explainRegister(shrinker.best, operations) };
}

/** Returns the history lines of the minimal counterexample, in chronological order. */
export function shortest(finding: Finding | null): Readonly<Record<string, unknown>>[] {
  if (finding === null) return [];
  const time = (each: Operation | LostHold): number => ('invoke' in each ? each.invoke : each.heldUntil);
  return [...[...finding.operations].sort(compareByInvocation), ...finding.lost]
    .sort((a, b) => time(a) - time(b))
    .map(({ source }) => source);
}

/** The object that `bramble check --json` prints. */
export function verdictJson(verdict: Verdict): Record<string, unknown> {
  const { operations, partition, why, finding } = verdict;
  return { verdict: verdict.verdict, operations, partition, shortest: shortest(finding), why };
}
