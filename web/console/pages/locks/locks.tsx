// The Locks page. The agent lists locks to everyone; force-release needs an API token with the right to administer.

import { useState } from 'preact/hooks';
import { type ListedLock, LOCKS_PER_PAGE, type LockPage } from '../../../../agent/console-api.ts';
import { formatCount, formatSpan, pluralize } from '../../format.ts';
import { Dated, State, usePolled } from '../dated.tsx';
import { linkTo } from '../router.ts';
import { allows, gateway, type RequestError, readAgent } from '../session.ts';
import { type Session, SignIn } from '../sign-in.tsx';
import { type Column, Table } from '../table.tsx';
import { Button, Confirm, Detail, Filter, Pager, wholeNumber } from '../widgets.tsx';
import { ElectionsAndJobs } from './elections-and-jobs.tsx';

const POLL_INTERVAL_MS = 700;

type Holder = ListedLock['holders'][number];

const nameOf = ({ client, address, session }: Pick<Holder, 'client' | 'address' | 'session'>): string =>
  client ?? address ?? `session ${session}`;

function describeAge({ age }: Pick<Holder, 'age'>): string {
  if (age === null) return '–';
  if (age.isLowerBound) return `over ${formatSpan(age.ms)}`;
  return age.ms < 1_000 ? 'under 1 s' : formatSpan(age.ms);
}

function describeHolders({ holders: [first, ...others] }: ListedLock): string {
  if (first === undefined) return 'not held';
  return others.length === 0 ? nameOf(first) : `${nameOf(first)} and ${formatCount(others.length)} more`;
}

function describeQueue({ waiters, queue: [next] }: ListedLock): string {
  if (next === undefined) return waiters === 0 ? '' : pluralize(waiters, 'waiter');
  return waiters === 1 ? nameOf(next) : `${nameOf(next)} and ${formatCount(waiters - 1)} more`;
}

const LOCK_COLUMNS: Column<ListedLock>[] = [
  {
    title: 'Lock',
    kind: 'whole-row',
    cell: ({ name }) => (
      <a class="literal" href={linkTo({ lock: name })}>
        {name}
      </a>
    ),
  },
  { title: 'Holder', cell: (lock, isGone) => (isGone ? 'released' : describeHolders(lock)) },
  { title: 'Mode', kind: 'small extra minor', cell: ({ mode }) => mode },
  {
    title: 'Token',
    kind: 'small number extra',
    cell: ({ holders: [first] }) => first && formatCount(first.token),
  },
  { title: 'Age', kind: 'small extra', cell: ({ holders: [first] }) => first && describeAge(first) },
  { title: 'Queue', kind: 'extra', cell: describeQueue },
];

const HOLDER_COLUMNS: Column<Holder>[] = [
  { title: 'Holder', cell: (holder) => <span title={holder.address}>{nameOf(holder)}</span> },
  { title: 'Token', kind: 'small number', cell: ({ token }) => formatCount(token) },
  { title: 'Age', kind: 'small', cell: describeAge },
  {
    title: 'Lease',
    kind: 'small',
    cell: ({ remainingMs }) =>
      remainingMs > 0 ? formatSpan(remainingMs) : <State tone="warning">expired</State>,
  },
];

/** Resolves to null if the lock has neither holders nor waiters. */
async function readLock(name: string, signal: AbortSignal): Promise<ListedLock | null> {
  for (let skip = 0; ; skip += LOCKS_PER_PAGE) {
    const { locks, total } = await readAgent<LockPage>('locks', { contains: name, skip }, signal);
    const lock = locks.find((item) => item.name === name);
    if (lock !== undefined || skip + LOCKS_PER_PAGE >= total) return lock ?? null;
  }
}

function LockDetail({ name }: { readonly name: string }) {
  const { value: lock } = usePolled(name, POLL_INTERVAL_MS, (signal) => readLock(name, signal));
  const queue = lock?.queue.map((waiter, at) => ({ ...waiter, position: at + 1 })) ?? [];
  const columns: Column<(typeof queue)[number]>[] = [
    { title: 'Waiter', cell: nameOf },
    { title: 'Mode', kind: 'small', cell: ({ mode }) => mode },
    { title: 'Age', kind: 'small', cell: describeAge },
    { title: 'Position', kind: 'small number', cell: ({ position }) => position },
  ];
  return (
    <Detail title={name} closeUrl={linkTo({ lock: null })}>
      <Table
        label="Holders"
        columns={HOLDER_COLUMNS}
        rows={lock === null ? [] : lock?.holders}
        keyOf={({ token }) => String(token)}
        empty="The lock is not held."
      />
      <Table
        label="Queue"
        columns={columns}
        rows={lock === undefined ? undefined : queue}
        keyOf={({ position }) => String(position)}
        empty="No client is waiting."
      />
    </Detail>
  );
}

/** Releases only the holders that the user saw: the lock may have passed to another client since. */
async function forceRelease({ name, holders }: ListedLock): Promise<void> {
  const token = Math.max(1, ...holders.map((holder) => holder.token));
  const path = `locks/${encodeURIComponent(name)}`;
  await gateway(path, { 'up-to-token': token }, { method: 'DELETE' }).catch((error: RequestError) => {
    throw error.reason === 'token-not-current'
      ? new Error('That holder no longer has the lock, and its new holder keeps it.')
      : error;
  });
}

export function LocksPage({
  session,
  parameters,
}: {
  readonly session: Session;
  readonly parameters: URLSearchParams;
}) {
  const scope = session.type === 'signed-in' ? session.scope : null;
  const query = { contains: parameters.get('search') ?? '', skip: wholeNumber(parameters.get('skip')) };
  const id = JSON.stringify(query);
  const { value } = usePolled(id, POLL_INTERVAL_MS, (signal) => readAgent<LockPage>('locks', query, signal));
  const [releasing, setReleasing] = useState<ListedLock | null>(null);
  const selected = parameters.get('lock');
  const mayRelease = ({ name }: ListedLock): boolean => allows(scope, 'administer', name);
  const action: Column<ListedLock> = {
    title: 'Action',
    kind: 'medium number',
    cell: (lock, isGone) => (
      <Button
        label={`Force-release ${lock.name}`}
        isDisabled={isGone || !mayRelease(lock)}
        onClick={() => setReleasing(lock)}
      >
        Force-release
      </Button>
    ),
  };
  return (
    <>
      <div class={selected === null ? '' : 'split'}>
        <section class="lock-table" aria-label="Lock list">
          <div class="toolbar">
            <Filter label="Search locks and clients" name="search" value={query.contains} />
            <Pager skip={query.skip} size={LOCKS_PER_PAGE} total={value?.total ?? 0} />
          </div>
          <Table
            key={id}
            label="Locks"
            columns={[...LOCK_COLUMNS, action]}
            rows={value?.locks}
            keyOf={({ name }) => name}
            selected={selected}
            stacks
            empty={query.contains === '' ? 'No lock is held.' : 'No lock or client has such a name.'}
          />
          {value?.locks.every(mayRelease) === false && (
            <p class="note">Force-release needs an API token that may administer the lock.</p>
          )}
        </section>
        {selected !== null && (
          <div class="column">
            <LockDetail key={selected} name={selected} />
          </div>
        )}
      </div>
      {scope === null ? (
        <SignIn session={session} subject="The values of elections and the runs of periodic jobs" />
      ) : (
        <Dated>
          <ElectionsAndJobs scope={scope} />
        </Dated>
      )}
      {releasing !== null && (
        <Confirm
          title="Force-release this lock?"
          action="Force-release"
          run={() => forceRelease(releasing)}
          onClose={() => setReleasing(null)}
        >
          This takes <span class="literal">{releasing.name}</span> from {describeHolders(releasing)}, and the
          next waiter gets it at once. A holder keeps working until it notices; only its fenced writes are
          rejected.
        </Confirm>
      )}
    </>
  );
}
