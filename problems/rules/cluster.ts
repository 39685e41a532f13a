/** The rules for what clients notice, whatever the cause. */

import { type Rule, when } from './finding.ts';

export const leadership: Rule = ({ leader }) => when(leader === null, { code: 'no-leader' });
