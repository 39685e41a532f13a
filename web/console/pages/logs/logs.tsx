// The Logs page: lists the logs with their sizes, retention and consumers.

import { formatBytes, formatCount, formatSpan } from '../../format.ts';
import { State, usePolled } from '../dated.tsx';
import { type Consumer, useRecipes } from '../recipes.ts';
import { go, linkTo } from '../router.ts';
import { describeEmpty, readGateway, type TokenScope } from '../session.ts';
import type { Polled } from '../state.ts';
import { type Column, Table } from '../table.tsx';
import { Detail, Facts, Filter, Pager, wholeNumber } from '../widgets.tsx';
import type { Log } from './api.ts';
import { NO_PLOT } from './readings.tsx';
import { LogContent, NO_POSITION } from './records.tsx';

const POLL_INTERVAL_MS = 2_000;
const PAGE_ROWS = 50;
/** More empty logs than this are folded into one line. A few are more likely to be new than unused. */
const UNFOLDED_MAX = 3;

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
    kind: 'wide',
    cell: ({ log }) => (
      <a class="literal" href={linkTo({ log, ...NO_POSITION })}>
        {log}
      </a>
    ),
  },
  { title: 'Consumers', kind: 'extra', cell: ({ log }) => describeConsumers(consumersOf(log)) },
  { title: 'Guard lock', kind: 'extra', cell: ({ guard }) => guard },
  { title: 'Retention', kind: 'medium extra', cell: describeRetention },
  { title: 'Records', kind: 'medium number', cell: ({ start, count }) => formatCount(count - start) },
  { title: 'Size', kind: 'small number', cell: ({ bytes }) => formatBytes(bytes) },
];

const CONSUMER_COLUMNS: Column<Consumer>[] = [
  { title: 'Consumer', cell: ({ name }) => name },
  {
    title: 'State',
    cell: ({ state }) => <State tone={state === 'ok' ? 'good' : 'bad'}>{state.replace('-', ' ')}</State>,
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

const ORDERS = { size: 'Largest first', lag: 'Most lag first', name: 'By name' } as const;

interface ViewProps {
  readonly scope: TokenScope;
  readonly logs: Polled<readonly Log[]>;
  /** By log. Undefined while loading. */
  readonly consumers: ReadonlyMap<string, readonly Consumer[]> | undefined;
  readonly parameters: URLSearchParams;
}

function OneLog({ logs, consumers, parameters }: ViewProps) {
  const name = parameters.get('log')!;
  const log = logs.value?.find((item) => item.log === name);
  const placeholder =
    logs.value === undefined ? 'Loading …' : 'This log does not exist, or the API token cannot read it.';
  return (
    <div class="split">
      {log === undefined ? (
        <section aria-label="Records">
          <p class="empty">{placeholder}</p>
        </section>
      ) : (
        <LogContent log={log} parameters={parameters} />
      )}
      <div class="column">
        <Detail title={name} closeUrl={linkTo({ log: null, ...NO_POSITION, ...NO_PLOT })}>
          {log && <Facts facts={factsOf(log)} />}
          <Table
            label="Consumers"
            columns={CONSUMER_COLUMNS}
            rows={consumers && (consumers.get(name) ?? [])}
            keyOf={(consumer) => consumer.name}
            empty="This log has no consumer."
          />
        </Detail>
      </div>
    </div>
  );
}

function LogList({ scope, logs, consumers, parameters }: ViewProps) {
  const search = parameters.get('search') ?? '';
  const skip = wholeNumber(parameters.get('skip'));
  const order = parameters.get('order') ?? 'size';
  const consumersOf = (log: string) => consumers?.get(log) ?? [];
  const sortKey = ({ log, bytes }: Log): number =>
    order === 'lag' ? Math.max(-1, ...consumersOf(log).map(({ lag }) => lag)) : order === 'size' ? bytes : 0;
  // The gateway sorts by name, which the stable sort keeps among equals.
  const found = logs.value
    ?.filter(({ log }) => log.toLowerCase().includes(search.toLowerCase()))
    .sort((a, b) => sortKey(b) - sortKey(a));
  const isUnused = ({ log, count }: Log): boolean => count === 0 && consumersOf(log).length === 0;
  const unusedCount = search === '' ? (found?.filter(isUnused).length ?? 0) : 0;
  const canFold = unusedCount > UNFOLDED_MAX;
  const isFolded = canFold && !parameters.has('empty');
  const matchingLogs = isFolded ? found?.filter((log) => !isUnused(log)) : found;
  return (
    <section aria-label="Log list">
      <div class="toolbar">
        <Filter label="Search logs" name="search" value={search} />
        <select
          aria-label="Order"
          value={order}
          onChange={(event) => go(linkTo({ order: event.currentTarget.value, skip: null }))}
        >
          {Object.entries(ORDERS).map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
        <Pager skip={skip} size={PAGE_ROWS} total={matchingLogs?.length ?? 0} />
      </div>
      <Table
        key={`${skip} ${order} ${search} ${isFolded}`}
        label="Logs"
        columns={logColumns(consumersOf)}
        rows={matchingLogs?.slice(skip, skip + PAGE_ROWS)}
        keyOf={({ log }) => log}
        empty={
          isFolded
            ? describeEmpty(scope, 'log with records', 'No log has records.')
            : search === ''
              ? describeEmpty(scope, 'logs', 'There are no logs.')
              : describeEmpty(scope, 'such log', 'No log has such a name.')
        }
      />
      {canFold && (
        <p class="note">
          <a href={linkTo({ empty: isFolded ? 'shown' : null, skip: null })}>
            {isFolded ? 'Show' : 'Hide'} {formatCount(unusedCount)} empty logs
          </a>
        </p>
      )}
    </section>
  );
}

export function LogsPage({ scope, parameters }: Pick<ViewProps, 'scope' | 'parameters'>) {
  const logs = usePolled('logs', POLL_INTERVAL_MS, (signal) =>
    readGateway<readonly Log[]>('logs', {}, signal),
  );
  const recipes = useRecipes();
  const consumers = new Map<string, Consumer[]>();
  for (const consumer of recipes.value?.consumers ?? [])
    consumers.set(consumer.log, [...(consumers.get(consumer.log) ?? []), consumer]);
  const View = parameters.has('log') ? OneLog : LogList;
  return (
    <View
      key={parameters.get('log')}
      scope={scope}
      logs={logs}
      consumers={recipes.value && consumers}
      parameters={parameters}
    />
  );
}
