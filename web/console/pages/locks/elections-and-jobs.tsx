// The leaders of clients' elections, and the last runs of periodic jobs.

import { formatCount, formatSpan, withControlPictures } from '../../format.ts';
import { State } from '../dated.tsx';
import { type Election, type Job, useRecipes } from '../recipes.ts';
import { describeEmpty, type TokenScope } from '../session.ts';
import { type Column, Table } from '../table.tsx';
import { Badge, Card } from '../widgets.tsx';

const ROWS_MAX = 200;
const TONES: Readonly<Record<string, string>> = { succeeded: 'good', failed: 'bad', lost: 'bad' };

const timeFormat = new Intl.DateTimeFormat(undefined, {
  month: 'short',
  day: 'numeric',
  hour: '2-digit',
  hourCycle: 'h23',
  minute: '2-digit',
});

const ELECTION_COLUMNS: Column<Election>[] = [
  { title: 'Election', cell: ({ name }) => <span class="literal">{name}</span> },
  { title: 'Leader', cell: ({ value }) => <span class="literal">{withControlPictures(value ?? '')}</span> },
  { title: 'Token', kind: 'small number', cell: ({ token }) => formatCount(token) },
];

const JOB_COLUMNS: Column<Job>[] = [
  { title: 'Job', cell: ({ name }) => <span class="literal">{name}</span> },
  {
    title: 'Every',
    kind: 'small',
    cell: ({ everyMs, everyMonths }) => (everyMonths ? `${everyMonths} mo` : formatSpan(everyMs)),
  },
  {
    title: 'Last run',
    kind: 'wide',
    cell: ({ lastRun: { startedAt, node } }) => `${timeFormat.format(startedAt)} on ${node}`,
  },
  {
    title: 'Result',
    kind: 'medium',
    cell: ({ lastRun: { status, exitCode } }) => (
      <State tone={TONES[status] ?? ''}>{exitCode ? `${status}, exit ${exitCode}` : status}</State>
    ),
  },
  {
    title: 'Last success',
    cell: ({ lastSuccessAt, overdue }) => (
      <span>
        {overdue && <Badge tone="bad">overdue</Badge>}{' '}
        {lastSuccessAt === null ? 'never' : timeFormat.format(lastSuccessAt)}
      </span>
    ),
  },
];

const OmittedNote = ({ length = 0 }: { readonly length: number | undefined }) =>
  length > ROWS_MAX ? <p class="note">And {formatCount(length - ROWS_MAX)} more.</p> : null;

export function ElectionsAndJobs({ scope }: { readonly scope: TokenScope }) {
  const { value } = useRecipes();
  const jobs = value?.jobs.toSorted((a, b) => Number(b.overdue) - Number(a.overdue));
  return (
    <div class="split even">
      <Card title="Periodic jobs">
        <Table
          label="Periodic jobs"
          columns={JOB_COLUMNS}
          rows={jobs?.slice(0, ROWS_MAX)}
          keyOf={({ name }) => name}
          stacks
          empty={describeEmpty(scope, 'periodic jobs', 'No periodic job has run.')}
        />
        <OmittedNote length={jobs?.length} />
      </Card>
      <Card title="Elections">
        <Table
          label="Elections"
          columns={ELECTION_COLUMNS}
          rows={value?.elections.slice(0, ROWS_MAX)}
          keyOf={({ name }) => name}
          stacks
          empty={describeEmpty(scope, 'elections', 'No client election has a leader.')}
        />
        <OmittedNote length={value?.elections.length} />
      </Card>
    </div>
  );
}
