/**
 * The linearizability checker.
 *
 * It splits the history into partitions and checks each with the algorithm for its kind. One non-linearizable partition
 * decides the verdict. Otherwise, the verdict is unknown if any partition hit the time limit or the state limit.
 */

import { CHECK_STATES_MAX, CHECK_TIMEOUT_MS } from '../core/base/limits.ts';
import type { Clock } from '../core/base/ports.ts';
import { explainRegister } from './explain-register.ts';
import { type Finding, inTime } from './findings.ts';
import type { History, LostHold, Operation } from './history.ts';
import { judgeLocks } from './locks-and-logs.ts';
import { type Partition, partitions } from './partitions.ts';
import { RegisterShrinker } from './register-core.ts';
import { registerOperations } from './register-steps.ts';
import { searchRegister } from './registers.ts';

type VerdictWord = 'linearizable' | 'not-linearizable' | 'unknown';

export interface Verdict {
  readonly verdict: VerdictWord;
  /** The number of operations checked. */
  readonly operations: number;
  readonly partitions: number;
  /** The partition that decides the verdict; null if all partitions are linearizable. */
  readonly partition: string | null;
  /** Explains the violation, or why the check was inconclusive. Empty if the history is linearizable. */
  readonly why: readonly string[];
  /** The operations that contradict each other; null: none were found. */
  readonly finding: Finding | null;
}

export interface CheckOptions {
  /** Measures the time limit. Without a clock there is no limit. */
  readonly clock?: Pick<Clock, 'now'>;
  readonly timeoutMs?: number;
  /** The maximum number of configurations that the search of one register may hold in memory. */
  readonly statesMax?: number;
}

/** The fraction of the timeout reserved for shrinking a counterexample. */
const SHRINK_FRACTION = 1 / 4;

class Deadline {
  readonly #clock: Pick<Clock, 'now'> | undefined;
  readonly #end: number;
  #calls = 0;
  #over = false;
  constructor(clock: Pick<Clock, 'now'> | undefined, durationMs: number) {
    this.#clock = clock;
    this.#end = (clock?.now() ?? 0) + durationMs;
  }
  /** Reads the clock on every 16th call only, because a read costs more than a search step. */
  over(): boolean {
    if (this.#clock === undefined || this.#over) return this.#over;
    if (this.#calls++ % 16 === 0) this.#over = this.#clock.now() >= this.#end;
    return this.#over;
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
  const shrinking = { clock, durationMs: timeoutMs * SHRINK_FRACTION };
  const parts = partitions(history);
  const base = { operations: history.operations.length, partitions: parts.length };
  // Check small partitions first, so that a large one cannot starve them of time.
  parts.sort((a, b) => a.operations.length - b.operations.length);
  let open: { readonly partition: string; readonly why: string } | null = null;
  for (const partition of parts) {
    const { name } = partition;
    if (deadline.over()) {
      open ??= { partition: name, why: 'The check timed out before it reached this partition.' };
      break;
    }
    const judged =
      partition.kind === 'register'
        ? yield* judgeRegister(partition, { deadline, statesMax, shrinking })
        : yield* within(judgeLocks(partition), deadline);
    switch (judged.type) {
      case 'linearizable':
        break;
      case 'not-linearizable':
        return {
          ...base,
          verdict: 'not-linearizable',
          partition: name,
          why: judged.finding.sentences,
          finding: judged.finding,
        };
      default:
        open ??= { partition: name, why: OPEN[judged.type] };
    }
  }
  if (open === null && history.truncated) {
    open = {
      partition: 'the whole',
      why: "The history exceeds the checker's size limit; the prefix that was checked is linearizable.",
    };
  }
  if (open === null) {
    return { ...base, verdict: 'linearizable', partition: null, why: [], finding: null };
  }
  return { ...base, verdict: 'unknown', partition: open.partition, why: [open.why], finding: null };
}

const OPEN = {
'out-of-time': 'The check timed out before it had tried all orders.',
  'too-many-states':
    'Too many operations are concurrent: the search exceeded its memory limit.',
  'too-many-fillings':
    'Too many operations have an unknown outcome: the search exceeded its limit of combinations.',
} as const;

/** Runs a search until it finishes or the deadline expires. */
function* within<T>(
  search: Generator<void, T>,
  deadline: Deadline,
): Generator<void, T | { readonly type: 'out-of-time' }> {
  for (let step = search.next(); ; step = search.next()) {
    if (step.done === true) return step.value;
    if (deadline.over()) return { type: 'out-of-time' };
    yield;
  }
}

function* judgeRegister(
  partition: Partition,
  options: {
    readonly deadline: Deadline;
    readonly statesMax: number;
    readonly shrinking: { readonly clock: Pick<Clock, 'now'> | undefined; readonly durationMs: number };
  },
) {
  const { deadline, statesMax, shrinking } = options;
  const operations = registerOperations(partition.operations);
  const judged = yield* within(searchRegister(operations, statesMax), deadline);
  if (judged.type !== 'not-linearizable') return judged;
  const shrinker = new RegisterShrinker(operations, judged.at, statesMax);
  yield* within(shrinker.shrink(), new Deadline(shrinking.clock, shrinking.durationMs));
  return { type: 'not-linearizable' as const, finding: explainRegister(shrinker.best, operations) };
}

/** Returns the history lines of the minimal counterexample, in chronological order. */
export function shortest(finding: Finding | null): Readonly<Record<string, unknown>>[] {
  if (finding === null) return [];
  const time = (each: Operation | LostHold): number => ('invoke' in each ? each.invoke : each.heldUntil);
  return [...[...finding.operations].sort(inTime), ...finding.lost]
    .sort((a, b) => time(a) - time(b))
    .map(({ source }) => source);
}

/** The object that `bramble check --json` prints. */
export function verdictJson(verdict: Verdict): Record<string, unknown> {
  const { operations, partition, why, finding } = verdict;
  return { verdict: verdict.verdict, operations, partition, shortest: shortest(finding), why };
}
