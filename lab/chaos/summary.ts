/** Summarizes a finished run, for the terminal and the report. */

import { humanDuration } from '../../host/parsing/durations.ts';
import type { Result } from './result.ts';

/** What a linearizable history proves about the faults. */
export const NO_VIOLATIONS =
  'no acknowledged write was lost, duplicated or reordered, and no lock had two holders';

export function explainVerdict({ passed, verdict, problems }: Result): string {
  if (passed) return `Linearizable: ${NO_VIOLATIONS}.`;
  if (verdict.verdict === 'unknown' && problems.length === 0) {
    return 'The checker could not determine whether the history is linearizable.';
  }
  return 'A guarantee was violated.';
}

export function verdictLabel({ passed, verdict, problems }: Result): 'PASSED' | 'FAILED' | 'UNKNOWN' {
  if (passed) return 'PASSED';
  return verdict.verdict === 'unknown' && problems.length === 0 ? 'UNKNOWN' : 'FAILED';
}

export function describeOperations({ tally, clients, tookMs }: Result): string {
  const { ok, refused, unknown } = tally.counts;
  const total = ok + refused + unknown;
  return (
    `${total} operations by ${clients} clients in ${humanDuration(tookMs)}: ` +
    `${ok} done, ${refused} refused, ${unknown} with unknown outcome.`
  );
}

/** Describes the longest write stall and its fault, or returns null if there was no fault. */
export function describeLongestStall({ eventLog }: Result): string | null {
  const [longest] = [...eventLog.faults].sort((a, b) => (b.stillMs ?? 0) - (a.stillMs ?? 0));
  if (longest === undefined || longest.stillMs === null) return null;
  return `Writes stalled for ${humanDuration(longest.stillMs)} at most (${longest.what}).`;
}

/** Names the kinds of fault that the verdict does not cover, or returns null if there are none. */
export function describeLeftOut({ eventLog: { leftOut } }: Result): string | null {
  return leftOut.length === 0 ? null : `Left out, because the cluster refused them: ${leftOut.join(', ')}.`;
}

export function summary(result: Result): string[] {
  const { verdict, problems, eventLog } = result;
  const stall = describeLongestStall(result);
  const leftOut = describeLeftOut(result);
  const count = eventLog.faults.length;
  return [
    '',
    describeOperations(result),
    ...(stall === null ? [] : [`${count === 1 ? 'One fault' : `${count} faults`}. ${stall}`]),
    ...(leftOut === null ? [] : [leftOut]),
    explainVerdict(result),
    ...[...verdict.why, ...problems].map((why) => `  ${why}`),
    verdictLabel(result),
  ];
}
