/** How `bramble status` prints the cluster's problems. */

import { escapeControls } from '../core/base/printable.ts';
import type { Output } from '../host/io/output.ts';
import type { Diagnosis } from '../node-manager/diagnosis/diagnosis.ts';
import { type Problem, shownIn } from '../problems/find.ts';
import { titleOf } from '../service-manager/records/names.ts';

const LISTED_MAX = 20;
const COLOURS = { ok: 'green', warning: 'yellow', failure: 'red' } as const;

type Colours = Pick<Output, 'colour'>;

/** Names the worst problem, and counts the others. Null if there is none. */
export function headline({ problems }: Diagnosis, { colour }: Colours): string | null {
  const [worst, ...others] = shownIn('status', problems);
  if (worst === undefined) return null;
  const more = others.length === 0 ? '' : ` (and ${others.length} more)`;
  return colour(COLOURS[worst.level], `Needs attention: ${escapeControls(worst.text)}${more}`);
}

export function problemLines({ problems, rows }: Diagnosis, { colour }: Colours): string[] {
  const shown = shownIn('status', problems);
  const lines = shown.slice(0, LISTED_MAX).flatMap((problem) => {
    const line = colour(COLOURS[problem.level], `${problem.level}: ${escapeControls(problem.text)}`);
    // The table of services has its own remedies.
    const isInTable = rows.some((row) => row.level !== 'ok' && titleOf(row) === problem.place.title);
    return isInTable ? line : [line, `→ ${problem.remedy}`];
  });
  const more = shown.length - LISTED_MAX;
  return more > 0 ? [...lines, `and ${more} more; --json lists all`] : lines;
}

export const problemsJson = ({
  problems,
}: Diagnosis): Pick<Problem, 'code' | 'level' | 'where' | 'text' | 'remedy'>[] =>
  shownIn('status', problems).map(({ code, level, where, text, remedy }) => ({
    code,
    level,
    where,
    text,
    remedy,
  }));
