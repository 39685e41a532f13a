// Shows each lock as a queue of clients: the holders with their fencing tokens, then the waiters. The most recent
// fenced write appears below the queue.

import { render } from 'preact';
import { useState } from 'preact/hooks';
import type { LockView, StaleHolderView, TimelineEvent } from '../../../agent/api.ts';
import { byId } from '../../shared/dom.ts';
import type { Row } from '../events/event-rows.ts';
import { describeFencedWrite } from '../events/event-text.ts';
import { formatCount, formatDuration, pluralize } from '../format.ts';
import type { Frame } from '../frame.ts';
import { RecentLocks } from './recent-locks.ts';
import { emptyLocksMessage, hasLockData } from './server-state.ts';

/** The most locks that an agent reports. */
const LOCKS_SHOWN_MAX = 100;
const TRUNCATION_NOTICE = `Showing the first ${LOCKS_SHOWN_MAX} locks by name. The Locks page has all of them.`;
/** The number of waiters shown by name. */
const NAMED_WAITERS_MAX = 3;
/** How long a fenced write stays below its lock. */
const REJECTION_DISPLAY_MS = 30_000;

type Holder = LockView['holders'][number];

const clientName = ({ client, session }: { readonly client?: string; readonly session: number }): string =>
  client ?? `session ${session}`;

const entry = (type: 'holder' | 'paused' | 'waiter' | 'more', key: string, status: string, name?: string) => (
  <li key={key} class={type}>
    <b>{name}</b>
    <span>{status}</span>
  </li>
);

/**
 * Describes a paused holder's remaining lease. This countdown is not shown for a running holder, which may have renewed
 * since the view arrived.
 */
function describePause({ remainingMs }: Holder, elapsedMs: number): string {
  const leaseLeftMs = remainingMs - elapsedMs;
  return leaseLeftMs > 0
    ? `paused · ${formatDuration(leaseLeftMs)} of its lease left`
    : 'paused · lease expired';
}

/** Holders first, then waiters in queue order. */
function queueEntries({ holders, queue, waiters }: LockView, { view, elapsedMs }: Frame) {
  const named = queue.slice(0, NAMED_WAITERS_MAX);
  const unnamedCount = waiters - named.length;
  const more = named.length > 0 ? `and ${formatCount(unnamedCount)} more` : pluralize(unnamedCount, 'waiter');
  return [
    holders.length === 0 && entry('more', 'free', hasLockData(view) ? 'Not held' : 'Holder unknown'),
    ...holders.map((holder) => {
      const { paused, token } = holder;
      const status = `${paused ? describePause(holder, elapsedMs) : 'holder'} · token ${formatCount(token)}`;
      return entry(paused ? 'paused' : 'holder', `${token}`, status, clientName(holder));
    }),
    ...named.map((item, index) =>
      entry('waiter', `waits ${item.session} ${index}`, index === 0 ? 'is next' : '', clientName(item)),
    ),
    unnamedCount > 0 && entry('more', 'more', more),
  ];
}

/** Each lock's most recent fenced write, if it is recent enough to show. */
function recentRejections(rows: readonly Row[], nowMs: number): ReadonlyMap<string, StaleHolderView> {
  const isRefusal = ({ kind, late: staleHolder }: TimelineEvent): boolean =>
    kind === 'append-refused' && staleHolder !== undefined;
  const recentRows = rows.filter((row) => nowMs - row.lastMs < REJECTION_DISPLAY_MS && isRefusal(row.event));
  return new Map(recentRows.toReversed().map(({ event }) => [event.late!.lock, event.late!]));
}

/** Picks the most interesting lock, for a view with room for only one. */
function mostInteresting(
  locks: readonly LockView[],
  refusals: ReadonlyMap<string, StaleHolderView>,
): readonly LockView[] {
  const isPaused = ({ holders }: LockView): boolean => holders.some(({ paused }) => paused);
  const item = locks.find(isPaused) ?? locks.find(({ name }) => refusals.has(name)) ?? locks[0];
  return item === undefined ? [] : [item];
}

export interface LocksOptions {
  /** Pauses the holder of a lock. */
  readonly onPause: (lock: string) => Promise<void>;
  /** Whether there is room for one lock only. */
  readonly showsOneLock: () => boolean;
}

interface QueueProps extends Pick<LocksOptions, 'onPause'> {
  readonly lock: LockView;
  readonly frame: Frame;
  readonly hasButton: boolean;
  readonly staleHolder: StaleHolderView | undefined;
}

function LockQueue({ lock, frame, hasButton, staleHolder, onPause }: QueueProps) {
  const [isRequested, setRequested] = useState(false);
  const isPaused = lock.holders.some(({ paused }) => paused);
  const isDisabled = isPaused || isRequested || lock.pausable !== true;
  const pause = (): void => {
    if (isDisabled) return;
    setRequested(true);
    void onPause(lock.name).finally(() => setRequested(false));
  };
  return (
    <li class={hasButton ? 'pausable' : undefined}>
      <strong>{lock.name}</strong>
      <button type="button" hidden={!hasButton} aria-disabled={isDisabled} onClick={pause}>
        {isPaused ? 'Holder paused' : isRequested ? 'Pausing …' : 'Pause the holder'}
      </button>
      <ol aria-label={`Holders and waiters of ${lock.name}`}>{queueEntries(lock, frame)}</ol>
      <p>{staleHolder && describeFencedWrite(staleHolder)}</p>
    </li>
  );
}

export function createLocks({ onPause, showsOneLock }: LocksOptions): (frame: Frame) => void {
  const recent = new RecentLocks();
  return (frame) => {
    const refusals = recentRejections(frame.history.events.rows, frame.nowMs);
    const locks = recent.update(frame.view, frame.nowMs, LOCKS_SHOWN_MAX);
    const pausable = recent.pausable(frame.view);
    const hasButton = (lock: LockView): boolean => pausable.some(({ name }) => name === lock.name);
    // Rows with a button come first, where other locks cannot displace them.
    const ordered = [...pausable, ...locks.filter((lock) => !hasButton(lock))];
    const notice = locks.length < LOCKS_SHOWN_MAX ? null : TRUNCATION_NOTICE;
    render(
      <>
        <ul aria-labelledby="locks-title">
          {(showsOneLock() ? mostInteresting(ordered, refusals) : ordered).map((lock) => (
            <LockQueue
              key={lock.name}
              lock={lock}
              frame={frame}
              hasButton={hasButton(lock)}
              staleHolder={refusals.get(lock.name)}
              onPause={onPause}
            />
          ))}
        </ul>
        <p class="note">{ordered.length === 0 ? emptyLocksMessage(frame.view) : notice}</p>
      </>,
      byId('lock-list'),
    );
  };
}
