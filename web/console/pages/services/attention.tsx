// Repeats the problems that need the owner above every other page, each with its remedy.

import type { ClusterView } from '../../../../agent/api.ts';
import type { Problem } from '../../../../problems/find.ts';
import type { Symptom } from '../../../../problems/history.ts';
import { type Code, PROBLEMS } from '../../../../problems/table.ts';
import { problemRows } from '../../problems.ts';
import { currentRoute } from '../router.ts';
import { labCommand, useCell, useView } from '../state.ts';
import { Card } from '../widgets.tsx';
import { ProblemList } from './problem-list.tsx';

const SHOWN_MAX = 3;

/**
 * The headline and the diagram show these, and any injected fault causes some, as does a flipped bit. A card that came and went with them would
 * move the page's buttons.
 */
const DRAWN: readonly (Symptom | Code)[] = [
  ...(['no leader', 'writes stalled', 'down', 'cut off', 'lost responses'] as const),
  ...(['cut link', 'slow link', 'lossy link', 'slow node', 'lossy node'] as const),
  ...(['leader-flapping', 'follower-lagging'] as const),
];

const isDrawn = ({ faults }: ClusterView, { code, place }: Problem): boolean =>
  DRAWN.includes(code) ||
  DRAWN.includes(PROBLEMS[code].history) ||
  (code === 'disk-repaired' && labCommand.value !== null) ||
  faults.some(({ node, hand }) => hand === 'disk' && node === place.node);

export function Attention() {
  const { view, ageMs } = useView();
  const { page } = useCell(currentRoute);
  if (view === null || ageMs !== null || page === 'services') return null;
  const problems = problemRows(view).filter((problem) => !isDrawn(view, problem));
  if (problems.length === 0) return null;
  return (
    <Card title="Needs attention" actions={<a href="/services">Show all problems</a>}>
      <ProblemList problems={problems} shownMax={SHOWN_MAX} />
    </Card>
  );
}
