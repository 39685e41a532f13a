// Repeats the problems that need the owner above every other page, each with its remedy.

import type { ServicesView } from '../../../../agent/console-api.ts';
import { serviceRows } from '../../../../service-manager/status/rows.ts';
import { formatCount, formatSpan } from '../../format.ts';
import { currentRoute } from '../router.ts';
import { readAgent } from '../session.ts';
import { useCell, usePolling, useView } from '../state.ts';
import { Card } from '../widgets.tsx';
import { problemsWithRemedies } from './cluster-problems.ts';
import { ProblemList } from './problem-list.tsx';

const POLL_INTERVAL_MS = 5_000;
const SHOWN_MAX = 3;

export function Attention() {
  const { view } = useView();
  const isShown = useCell(currentRoute).page !== 'services';
  const needsRows = isShown && view !== null;
  const { value, error } = usePolling(`${needsRows}`, POLL_INTERVAL_MS, async (signal) =>
    needsRows ? readAgent<ServicesView>('services', { verdicts: '1' }, signal) : null,
  );
  if (view === null || !isShown) return null;
  const rows =
    value && error === null
      ? serviceRows({ ...value, recipes: null, isLeaderless: view.leader === null, formatSpan })
      : [];
  const problems = problemsWithRemedies(view, rows, (error === null && value?.verdicts) || []);
  if (problems.length === 0) return null;
  return (
    <Card title="Needs attention" actions={<a href="/services">Show the services</a>}>
      <ProblemList problems={problems.slice(0, SHOWN_MAX)} />
      {problems.length > SHOWN_MAX && (
        <p class="note">And {formatCount(problems.length - SHOWN_MAX)} more.</p>
      )}
    </Card>
  );
}
