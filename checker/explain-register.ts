/**
 * Explains a register's minimal counterexample. Each common anomaly has its own message: a read of a value that was
 * never written, a read from the future, a stale read, and a compare-and-swap that succeeded twice.
 */

import { capitalize, describeOperation, formatSpan, quote } from './describe.ts';
import { type Finding, finding } from './findings.ts';
import type { Value } from './history.ts';
import type { RegisterCounterexample } from './register-core.ts';
import type { RegisterOperation } from './register-steps.ts';

export function explainRegister(
  counterexample: RegisterCounterexample,
  all: readonly RegisterOperation[],
): Finding {
  // The shrinker may have truncated operations at the point of the violation. Report the originals.
  const included = new Set(counterexample.operations.map(({ operation }) => operation));
  const operations = all.filter(({ operation }) => included.has(operation));
  const at = operations.find(
    ({ operation }) => operation === counterexample.at.operation,
  ) as RegisterOperation;
  const reported = [...operations, ...sourceWrites(operations, all)];
  return finding(
    explain(operations, at, all),
    at.operation,
    reported.map(({ operation }) => operation),
  );
}

/** For each value that `subset` reads but does not write, finds the most likely source write. */
function sourceWrites(
  subset: readonly RegisterOperation[],
  all: readonly RegisterOperation[],
): RegisterOperation[] {
  const sources = new Set<RegisterOperation>();
  for (const { step, invoke } of subset) {
    if (step.type !== 'read' && step.type !== 'swap') continue;
    if (subset.some((each) => writesValue(each, step.expect))) continue;
    const origin =
      lastWriteBefore(all, step.expect, invoke) ?? all.find((each) => writesValue(each, step.expect));
    if (origin !== undefined) sources.add(origin);
  }
  return [...sources];
}

function explain(
  subset: readonly RegisterOperation[],
  at: RegisterOperation,
  all: readonly RegisterOperation[],
): string[] {
  const { operation, step } = at;
  const description = capitalize(describeOperation(operation));
  if (step.type === 'read' || step.type === 'swap') {
    const expected = step.expect;
    const writers = all.filter((each) => writesValue(each, expected));
    if (expected !== null && writers.length === 0)
      return [`${description}, but no client ever wrote ${quote(expected)}.`];
    const earliest = writers.reduce<RegisterOperation | null>(
      (best, each) => (best === null || each.invoke < best.invoke ? each : best),
      null,
    );
    if (expected !== null && earliest !== null && earliest.invoke > operation.complete) {
      const gapText = formatSpan(earliest.invoke - operation.complete);
      return [
        `${description}, ${gapText} before the first write of that value began: ${describeOperation(earliest.operation)}.`,
      ];
    }
    const staleReadText = explainStaleRead(subset, at, expected);
    if (staleReadText !== null) return [`${description}, ${staleReadText}`];
  }
  if (subset.length === 1) return [`${description}, but no write in this history explains that result.`];
  return (
    explainDoubleSwap(subset) ?? [
      `There is no order of these ${subset.length} operations on register ${operation.key} that explains their results and respects their real-time order.`,
      `The violation appears at the last operation to complete: ${describeOperation(operation)}.`,
    ]
  );
}

/**
 * Explains a counterexample in which more compare-and-swaps succeeded from one value than there were writes of that
 * value. Returns null for any other counterexample.
 */
function explainDoubleSwap(subset: readonly RegisterOperation[]): string[] | null {
  const swaps = subset.filter((each) => each.step.type === 'swap');
  const [first] = swaps;
  if (first === undefined || swaps.length < 2 || first.step.type !== 'swap') return null;
  const { expect } = first.step;
  if (!swaps.every(({ step }) => step.type === 'swap' && step.expect === expect)) return null;
  const writers = subset.filter((each) => writesValue(each, expect));
  if (swaps.length + writers.length < subset.length || writers.length >= swaps.length) return null;
  const from = expect === null ? 'nothing' : quote(expect);
  const clients = swaps.map(({ operation }) => operation.client);
  const times = swaps.length === 2 ? 'only once' : `fewer than ${swaps.length} times`;
  return [
    `Clients ${clients.join(' and ')} each changed register ${first.operation.key} from ${from}, but the register held that value ${times}.`,
  ];
}

/**
 * If one write in `subset` had overwritten every write of the value that was read, returns the clause that says so
 * (`but that value had been overwritten: …`). Otherwise returns null.
 */
function explainStaleRead(
  subset: readonly RegisterOperation[],
  { operation }: RegisterOperation,
  expected: Value,
): string | null {
  const overwriter = subset.find(
    (each) =>
      each.operation !== operation &&
      (each.step.type === 'write' || each.step.type === 'swap') &&
      each.step.value !== expected &&
      each.complete < operation.invoke,
  );
  if (overwriter === undefined || subset.length > 3) return null;
  const others = subset.filter((each) => each !== overwriter && each.operation !== operation);
  if (!others.every((each) => writesValue(each, expected) && each.complete < overwriter.invoke)) return null;
  const gap = formatSpan(operation.invoke - overwriter.complete);
  const conjunction = expected === null ? 'although' : 'but that value had been overwritten:';
  return `${conjunction} ${describeOperation(overwriter.operation)}, which completed ${gap} before this operation began.`;
}

function writesValue(each: RegisterOperation, value: Value): boolean {
  return (each.step.type === 'write' || each.step.type === 'swap') && each.step.value === value;
}

/** Returns the last write of `value` that was invoked by `time`. */
function lastWriteBefore(
  all: readonly RegisterOperation[],
  value: Value,
  time: number,
): RegisterOperation | undefined {
  let best: RegisterOperation | undefined;
  for (const each of all) {
    if (!writesValue(each, value) || each.invoke > time) continue;
    if (best === undefined || each.invoke > best.invoke) best = each;
  }
  return best;
}
