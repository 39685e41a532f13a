// The Services page: one row for each thing that the cluster keeps running, with whatever needs attention first.

import { useMemo } from 'preact/hooks';
import type { ServicesView } from '../../../../agent/console-api.ts';
import { requestedFaults } from '../../../../agent/faults/as-requested.ts';
import { describeFault } from '../../../../agent/faults/describe.ts';
import { titleOf } from '../../../../service-manager/records/names.ts';
import type { LockFacts, RecipeFacts } from '../../../../service-manager/status/facts.ts';
import { listed } from '../../../../service-manager/status/row.ts';
import { describeDetails, type ServiceRow, serviceRows } from '../../../../service-manager/status/rows.ts';
import { formatCoarseDuration, formatSpan } from '../../format.ts';
import { isLeaderless, problemRows, TONES } from '../../problems.ts';
import { AgeNotice, State, useIsOutdated, usePolled } from '../dated.tsx';
import { apiToken, describeEmpty, readAgent, readGateway } from '../session.ts';
import { type Session, SignIn } from '../sign-in.tsx';
import { useCell, usePolling, useView } from '../state.ts';
import { type Column, Table } from '../table.tsx';
import { Card, Filter, Pager, wholeNumber } from '../widgets.tsx';
import { FirstSteps } from './first-steps.tsx';
import { ProblemList, Remedy } from './problem-list.tsx';

const POLL_INTERVAL_MS = 2_000;
const PAGE_ROWS = 50;
const PROBLEMS_MAX = 8;
const KINDS = {
  address: 'virtual address',
  election: 'election',
  service: 'service',
  job: 'periodic job',
  consumer: 'consumer',
  queue: 'work queue',
} as const;

const COLUMNS: Column<ServiceRow>[] = [
  { title: 'State', kind: 'medium', cell: ({ level, state }) => <State tone={TONES[level]}>{state}</State> },
  {
    title: 'Name',
    kind: 'fifth',
    cell: (row) => (
      <strong class="literal">
        {row.with !== undefined && (
          <span aria-hidden="true" class="soft">
            ↳{' '}
          </span>
        )}
        {titleOf(row)}
      </strong>
    ),
  },
  { title: 'Kind', kind: 'medium', cell: ({ kind }) => KINDS[kind] },
  { title: 'On', kind: 'fifth', cell: ({ on }) => <span class="literal">{listed(on) || '–'}</span> },
  {
    title: 'Details',
    cell: (row) => (
      <>
        {row.problems.map((problem) => (
          <p key={problem} class="caution">
            {problem}
          </p>
        ))}
        {row.remedy !== undefined && <Remedy text={row.remedy} />}
        <p class="phrases soft">
          {describeDetails(row).map((phrase, at) => (
            <bdi key={at}>{phrase}</bdi>
          ))}
        </p>
      </>
    ),
  },
];

function Problems() {
  const { view } = useView();
  const [problems, faults] = view === null ? [[], []] : [problemRows(view), requestedFaults(view)];
  if (problems.length + faults.length === 0) return null;
  return (
    <Card title="Problems" actions={<a href="/">Show the diagram</a>}>
      <ProblemList problems={problems} shownMax={PROBLEMS_MAX} />
      {faults.length > 0 && <p class="note">Injected faults: {listed(faults.map(describeFault))}.</p>}
    </Card>
  );
}

type Private = RecipeFacts & { readonly locks: readonly LockFacts[] };

const keyOf = ({ kind, name }: ServiceRow): string => `${kind} ${name}`;

/** A row whose state would rest on the gateway's outdated response. */
const outdatedRow = ({ remedy: _, ...row }: ServiceRow, ageMs: number): ServiceRow => ({
  ...row,
  level: 'warning',
  state: 'unknown',
  on: [],
  standbys: [],
  problems: [],
  details: [`last read ${formatCoarseDuration(ageMs)} ago`],
});

/** Merges what the agent shows to anyone with what the API token may read. `rows` is undefined while loading. */
function useRows(session: Session) {
  const isSignedIn = session.type === 'signed-in';
  const { value: agent } = usePolled('services', POLL_INTERVAL_MS, (signal) =>
    readAgent<ServicesView>('services', {}, signal),
  );
  // The agent's rows stay current without the gateway, so its age is handled row by row.
  const gateway = usePolling(`${isSignedIn} ${useCell(apiToken)}`, POLL_INTERVAL_MS, async (signal) =>
    isSignedIn ? readGateway<Private>('services', {}, signal) : null,
  );
  const hasNoLeader = isLeaderless(useView().view);
  const { value: recipes = null, ageMs, error } = gateway;
  const rows = useMemo(() => {
    if (agent === undefined) return undefined;
    const rowsWith = (known: Private | null): ServiceRow[] => {
      // The agent's entries come last and so win, because only they have an age.
      const locks = agent.locks && [...(known?.locks ?? []), ...agent.locks];
      return serviceRows({
        nodes: agent.nodes,
        locks,
        recipes: known,
        isLeaderless: hasNoLeader,
        formatSpan,
      });
    };
    if (ageMs === null) return rowsWith(recipes);
    const last = rowsWith(recipes);
    // The agent alone would report a service as ok whose trouble only the gateway knew.
    const troubled = new Set(last.filter(({ level }) => level !== 'ok').map(keyOf));
    const current = rowsWith(null).filter((row) => row.level !== 'ok' || !troubled.has(keyOf(row)));
    const currentKeys = new Set(current.map(keyOf));
    const others = last.filter((row) => !currentKeys.has(keyOf(row)));
    return [...current, ...others.map((row) => outdatedRow(row, ageMs))];
  }, [agent, recipes, ageMs, hasNoLeader]);
  const isLoading =
    session.type === 'checking' || (isSignedIn && gateway.value === undefined && error === null);
  return {
    rows: isLoading && rows?.length === 0 ? undefined : rows,
    isComplete: error === null && ageMs === null && agent?.locks !== null,
    gateway,
  };
}

function emptyTitle(session: Session): string {
  if (session.type !== 'signed-in') return 'No virtual address or failover unit yet';
  return describeEmpty(session.scope, 'services', 'No services yet');
}

export function ServicesPage({
  session,
  parameters,
}: {
  readonly session: Session;
  readonly parameters: URLSearchParams;
}) {
  const { rows, isComplete, gateway } = useRows(session);
  const isSignedIn = session.type === 'signed-in';
  const isOutdated = useIsOutdated();
  const search = parameters.get('search') ?? '';
  const skip = wholeNumber(parameters.get('skip'));
  const matching = rows?.filter(({ kind, state, on, ...names }) =>
    [titleOf(names), KINDS[kind], state, ...on].some((text) =>
      text.toLowerCase().includes(search.toLowerCase()),
    ),
  );
  return (
    <>
      <Problems />
      {rows?.length === 0 && isComplete && !isOutdated ? (
        <FirstSteps title={emptyTitle(session)} page={parameters.get('manual')} />
      ) : (
        <section aria-label="Service list" class="services">
          <div class="toolbar">
            <Filter label="Search services" name="search" value={search} />
            <Pager skip={skip} size={PAGE_ROWS} total={matching?.length ?? 0} />
          </div>
          <Table
            key={`${skip} ${search}`}
            label="Services"
            columns={COLUMNS}
            rows={matching?.slice(skip, skip + PAGE_ROWS)}
            keyOf={keyOf}
            stacks
            empty={rows?.length === 0 ? 'The services cannot be read now.' : 'No service matches.'}
          />
          {!isOutdated && <AgeNotice {...gateway} />}
        </section>
      )}
      {!isSignedIn && session.type !== 'checking' && (
        <SignIn
          session={session}
          subject="The rows of other elections, services, periodic jobs, consumers and queues"
        />
      )}
    </>
  );
}
