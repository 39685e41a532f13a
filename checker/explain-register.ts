/**
 * Explains a register's minimal counterexample. Each common anomaly has its own message: a read of a value that was
 * never written, a read from the future, a stale read, and a compare-and-swap that succeeded twice.
 */

import { capital, deed, quoted, span } from './describe.ts';
import { type Finding, finding } from './findings.ts';
import type { Value } from './history.ts';
import type { RegisterCore } from './register-core.ts';
import type { RegisterOperation } from './register-steps.ts';

export function explainRegister(core: RegisterCore, all: readonly RegisterOperation[]): Finding {
  // The shrinker may have truncated operations at the point of the violation. Report the originals.
  const inCore = new Set(core.operations.map(({ operation }) => operation));
  const operations = all.filter(({ operation }) => inCore.has(operation));
  const at = operations.find(({ operation }) => operation === core.at.operation) as RegisterOperation;
  const shown = [...operations, ...origins(operations, all)];
  return finding(
    sentences(operations, at, all),
    at.operation,
    shown.map(({ operation }) => operation),
  );
}

/** For each value that `part` reads but does not write, finds the most likely source write. */
function origins(part: readonly RegisterOperation[], all: readonly RegisterOperation[]): RegisterOperation[] {
  const found = new Set<RegisterOperation>();
  for (const { step, invoke } of part) {
    if (step.type !== 'read' && step.type !== 'swap') continue;
    if (part.some((each) => writes(each, step.expect))) continue;
    const origin = lastBefore(all, step.expect, invoke) ?? all.find((each) => writes(each, step.expect));
    if (origin !== undefined) found.add(origin);
  }
  return [...found];
}

function sentences(
  part: readonly RegisterOperation[],
  at: RegisterOperation,
  all: readonly RegisterOperation[],
): string[] {
  const { operation, step } = at;
  const what = capital(deed(operation));
  if (step.type === 'read' || step.type === 'swap') {
    const wanted = step.expect;
    const writers = all.filter((each) => writes(each, wanted));
    if (wanted !== null && writers.length === 0)
      return [`${what}, but no client ever wrote ${quoted(wanted)}.`];
    const earliest = writers.reduce<RegisterOperation | null>(
      (best, each) => (best === null || each.invoke < best.invoke ? each : best),
      null,
    );
    if (wanted !== null && earliest !== null && earliest.invoke > operation.complete) {
      const early = span(earliest.invoke - operation.complete);
      return [
        `${what}, ${early} before the first write of that value began: ${deed(earliest.operation)}.`,
      ];
    }
    const stale = staleSentence(part, at, wanted);
    if (stale !== null) return [`${what}, ${stale}`];
  }
  if (part.length === 1) return [`${what}, and nothing in this history makes that possible.`];
  return (
    twiceChanged(part) ?? [
      `There is no order of these ${part.length} operations on register ${operation.key} that explains their results and respects their real-time order.`,
      `The violation appears at the last operation to complete: ${deed(operation)}.`,
    ]
  );
}

/**
 * Explains a counterexample in which more compare-and-swaps succeeded from one value than there were writes of that
 * value. Returns null for any other counterexample.
 */
function twiceChanged(part: readonly RegisterOperation[]): string[] | null {
  const swaps = part.filter((each) => each.step.type === 'swap');
  const [first] = swaps;
  if (first === undefined || swaps.length < 2 || first.step.type !== 'swap') return null;
  const { expect } = first.step;
  if (!swaps.every(({ step }) => step.type === 'swap' && step.expect === expect)) return null;
  const writers = part.filter((each) => writes(each, expect));
  if (swaps.length + writers.length < part.length || writers.length >= swaps.length) return null;
  const from = expect === null ? 'nothing' : quoted(expect);
  const clients = swaps.map(({ operation }) => operation.client);
  const times = swaps.length === 2 ? 'only once' : `fewer than ${swaps.length} times`;
  return [
    `Clients ${clients.join(' and ')} each changed register ${first.operation.key} from ${from}, but it held that ${times}.`,
  ];
}

/**
 * Returns `but that value had been overwritten: …` if one write in `part` had overwritten every source of the value, or
 * null otherwise.
 */
function staleSentence(
  part: readonly RegisterOperation[],
  { operation }: RegisterOperation,
  wanted: Value,
): string | null {
  const over = part.find(
    (each) =>
      each.operation !== operation &&
      (each.step.type === 'write' || each.step.type === 'swap') &&
      each.step.value !== wanted &&
      each.complete < operation.invoke,
  );
  if (over === undefined || part.length > 3) return null;
  const others = part.filter((each) => each !== over && each.operation !== operation);
  if (!others.every((each) => writes(each, wanted) && each.complete < over.invoke)) return null;
  const gap = span(operation.invoke - over.complete);
  const value = wanted === null ? 'although' : 'but that value had been overwritten:';
  return `${value} ${deed(over.operation)}, which ended ${gap} before this began.`;
}

function writes(each: RegisterOperation, value: Value): boolean {
  return (each.step.type === 'write' || each.step.type === 'swap') && each.step.value === value;
}

/** Returns the last write of `value` that was invoked by `time`. */
function lastBefore(
  all: readonly RegisterOperation[],
  value: Value,
  time: number,
): RegisterOperation | undefined {
  let best: RegisterOperation | undefined;
  for (const each of all) {
    if (!writes(each, value) || each.invoke > time) continue;
    if (best === undefined || each.invoke > best.invoke) best = each;
  }
  return best;
}
