// The Logs page: lists the logs with their sizes, retention and consumers.

import { formatBytes, formatCount, formatSpan } from '../../format.ts';
import { type Consumer, useRecipes } from '../recipes.ts';
import { linkTo } from '../router.ts';
import { readGateway } from '../session.ts';
import { usePolled } from '../state.ts';
import { type Column, Table } from '../table.tsx';
import { Badge, Card, Detail, Facts, Filter, Pager, Problem, wholeNumber } from '../widgets.tsx';
import { type Log, Records } from './records.tsx';

const POLL_MS = 2_000;
const PAGE_ROWS = 50;

function describeRetention({ keep }: Log): string {
  const limits = [keep?.bytes && formatBytes(keep.bytes), keep?.ageMs && formatSpan(keep.ageMs)];
  return limits.filter(Boolean).join(', ') || 'unlimited';
}

function describeConsumers(consumers: readonly Consumer[]): string {
  const [slowest, ...others] = consumers.toSorted((a, b) => b.lag - a.lag);
  if (slowest === undefined) return '';
  return `${slowest.name}: lag ${formatCount(slowest.lag)}${others.length === 0 ? '' : `, and ${others.length} more`}`;
}

const logColumns = (consumersOf: (log: string) => readonly Consumer[]): Column<Log>[] => [
  {
    title: 'Log',
    cell: ({ log }) => (
      <a class="literal" title={log} href={linkTo({ log, from: null })}>
        {log}
      </a>
    ),
  },
  { title: 'Consumers', kind: 'extra', cell: ({ log }) => describeConsumers(consumersOf(log)) },
  { title: 'Guard lock', kind: 'extra', cell: ({ guard }) => guard },
  { title: 'Retention', kind: 'medium extra', cell: describeRetention },
  { title: 'Records', kind: 'small number', cell: ({ start, count }) => formatCount(count - start) },
  { title: 'Size', kind: 'small number', cell: ({ bytes }) => formatBytes(bytes) },
];

const CONSUMER_COLUMNS: Column<Consumer>[] = [
  { title: 'Consumer', cell: ({ name }) => name },
  {
    title: 'State',
    cell: ({ state }) => <Badge tone={state === 'ok' ? 'good' : 'bad'}>{state.replace('-', ' ')}</Badge>,
  },
  { title: 'Offset', kind: 'small number', cell: ({ offset }) => formatCount(offset) },
  { title: 'Lag', kind: 'small number', cell: ({ lag }) => formatCount(lag) },
];

const factsOf = (log: Log) => ({
  Records: formatCount(log.count - log.start),
  'First offset': formatCount(log.start),
  Size: formatBytes(log.bytes),
  Retention: describeRetention(log),
  'Guard lock': log.guard ?? 'none',
});

export function LogsPage({ parameters }: { readonly parameters: URLSearchParams }) {
  const logs = usePolled('logs', POLL_MS, (signal) => readGateway<readonly Log[]>('logs', {}, signal));
  const recipes = useRecipes();
  const consumersOf = (name: string) => recipes.value?.consumers.filter(({ log }) => log === name) ?? [];
  const selected = parameters.get('log');
  if (selected !== null) {
    const log = logs.value?.find((item) => item.log === selected);
    return (
      <div class="split">
        {log === undefined ? (
          <section aria-label="Records">
            <p class="empty">
              {logs.value === undefined
                ? 'Loading …'
                : 'This log does not exist, or the API token cannot read it.'}
            </p>
          </section>
        ) : (
          <Records
            key={selected}
            log={log}
            from={parameters.has('from') ? wholeNumber(parameters.get('from')) : null}
          />
        )}
        <div class="column">
          <Detail title={selected} closeUrl={linkTo({ log: null, from: null })}>
            {log && <Facts facts={factsOf(log)} />}
            <Problem text={logs.error} />
          </Detail>
          <Card title="Consumers">
            <Table
              label="Consumers"
              columns={CONSUMER_COLUMNS}
              rows={recipes.value && consumersOf(selected)}
              keyOf={({ name }) => name}
              empty="This log has no consumer."
            />
          </Card>
        </div>
      </div>
    );
  }
  const search = parameters.get('search') ?? '';
  const skip = wholeNumber(parameters.get('skip'));
  const found = logs.value?.filter(({ log }) => log.toLowerCase().includes(search.toLowerCase()));
  return (
    <section aria-label="Log list">
      <div class="toolbar">
        <Filter label="Search logs" name="search" value={search} />
        <Pager skip={skip} size={PAGE_ROWS} total={found?.length ?? 0} />
      </div>
      <Table
        key={`${skip} ${search}`}
        label="Logs"
        columns={logColumns(consumersOf)}
        rows={found?.slice(skip, skip + PAGE_ROWS)}
        keyOf={({ log }) => log}
        empty={search === '' ? 'There are no logs.' : 'No log has such a name.'}
      />
      <Problem text={logs.error ?? recipes.error} />
    </section>
  );
}
