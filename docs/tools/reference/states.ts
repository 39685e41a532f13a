/** The reference of the states that `bramble status` shows, from the table that chooses them. */

import { type Line, OUTLASTS_STOP, RECIPES, SERVICES } from '../../../service-manager/status/ranking.ts';
import { blocks, code, escapeProse, table } from '../markdown.ts';

const linesTable = (lines: readonly Line[]): string =>
  table(
    ['State', 'Level', 'When'],
    lines.map(({ state, level, when }) => [code(state), level, escapeProse(when)]),
  );

export function statesReference(): string {
  return blocks(
    '## Addresses and elections',
    `A stop shows once the holder has made its final save, and not while the state is \`unknown\`. These states still need you during a stop, so they outrank \`stopped\`: ${OUTLASTS_STOP.map(code).join(', ')}.`,
    linesTable(SERVICES),
    '## Jobs, consumers and queues',
    linesTable(RECIPES),
  );
}
