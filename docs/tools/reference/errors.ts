/**
 * The reference of result codes and error reasons. Each reason has its own heading, so that it can be linked and
 * searched.
 */

import { CODE_TABLE } from '../../../core/base/codes.ts';
import { REASON_TABLE } from '../../../core/base/reasons.ts';
import { type GatewayReason, OWN_REASON_ADVICE, problem, refused } from '../../../gateway/http/problem.ts';
import { blocks, code, escapeProse, table } from '../markdown.ts';

/** A row is a reason, its meaning, a note if it is not definite, and the advice. */
function reasonSections(rows: readonly (readonly [string, string, string, string])[]): string[] {
  return rows
    .toSorted(([left], [right]) => (left < right ? -1 : 1))
    .map(([reason, meaning, definite, advice]) =>
      blocks(
        `### ${reason}`,
        escapeProse(meaning),
        definite === '' ? '' : `**Definite:** ${definite}`,
        `**What to do:** ${escapeProse(advice)}`,
      ),
    );
}

export function errorsReference(): string {
  const codes = CODE_TABLE.map((row) => [
    String(row.code),
    code(row.name),
    row.meaning,
    row.definite ? 'yes' : 'no',
    String(refused(row.code, 'none', '').body.status),
  ]);
  const serverReasons = Object.entries(REASON_TABLE).map(([reason, { meaning, advice, leavesDoubt }]) => {
    const definite = leavesDoubt ? 'only for this attempt; an earlier one may have taken effect.' : '';
    return [reason, meaning, reason === 'none' ? 'depends on the error.' : definite, advice] as const;
  });
  const gatewayReasons = Object.entries(OWN_REASON_ADVICE).map(([reason, advice]) => {
    const { title, status, mayHaveHappened } = problem(reason as GatewayReason, '').body;
    const definite = mayHaveHappened ? 'no; the request may have taken effect.' : '';
    return [reason, `${title} (HTTP ${status}).`, definite, advice] as const;
  });
  return blocks(
    '## Result codes',
    table(['Code', 'Name', 'Meaning', 'Definite', 'Usual HTTP status'], codes),
    '## Reasons of the servers',
    reasonSections(serverReasons),
    '## Reasons of the gateway',
    reasonSections(gatewayReasons),
  );
}
