/** The reference of the states that `bramble status` shows, from the table that chooses them. */

import { type Line, RECIPES, SERVICES } from '../../../service-manager/status/ranking.ts';
import { blocks, code, escapeProse, table } from '../markdown.ts';

function describeYielding({ yieldsTo }: Line): string {
  if (yieldsTo === undefined) return '';
  // The only such line of the level `ok` is that of a disabled service, which also says `stopped`.
  const names = yieldsTo.flatMap((other) => {
    const line = SERVICES.find((each) => each.code === other);
    return line === undefined ? 'any failure' : line.level === 'ok' ? [] : code(line.state);
  });
  return ` It yields to ${new Intl.ListFormat('en-GB', { type: 'disjunction' }).format(new Set(names))}.`;
}

const linesTable = (lines: readonly Line[]): string =>
  table(
    ['State', 'Level', 'When'],
    lines.map((line) => [code(line.state), line.level, escapeProse(line.when) + describeYielding(line)]),
  );

export function statesReference(): string {
  return blocks(
    '## Addresses and elections',
    'A stop shows once the holder has made its final save. The line of a stop or a rescue does not apply if the row would otherwise have a state to which it yields.',
    linesTable(SERVICES),
    '## Jobs, consumers and queues',
    linesTable(RECIPES),
  );
}
