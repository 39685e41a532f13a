// Shows each lock as a queue of clients: the holders with their fencing tokens, then the waiters. The most recent
// fenced write appears below the queue.

import type { LockView, StaleHolderView, TimelineEvent } from '../../../agent/api.ts';
import { byId, html, keyedList, setAttributes, setText } from '../../shared/dom.ts';
import type { Row } from '../events/event-rows.ts';
import { describeFencedWrite } from '../events/event-text.ts';
import { formatCount, formatDuration } from '../format.ts';
import type { Frame } from '../frame.ts';
import { RecentLocks } from './recent-locks.ts';
import { emptyLocksMessage, hasLockData } from './summary.ts';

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

interface QueueEntry {
  readonly key: string;
  readonly name: string;
  readonly status: string;
  readonly type: 'holder' | 'paused' | 'waiter' | 'more';
}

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
function queueEntries({ holders, queue = [], waiters }: LockView, elapsedMs: number): QueueEntry[] {
  const holderEntries = holders.map((holder): QueueEntry => {
    const status = holder.paused ? describePause(holder, elapsedMs) : 'holder';
    const type = holder.paused ? 'paused' : 'holder';
    return {
      key: `${holder.token}`,
      name: clientName(holder),
      status: `${status} · token ${formatCount(holder.token)}`,
      type,
    };
  });
  const namedWaiters = queue.slice(0, NAMED_WAITERS_MAX);
  const waiterEntries = namedWaiters.map((item, index): QueueEntry => {
    return {
      key: `waits ${item.session} ${index}`,
      name: clientName(item),
      status: index === 0 ? 'is next' : '',
      type: 'waiter',
    };
  });
  const unnamedCount = waiters - namedWaiters.length;
  const status =
    namedWaiters.length > 0
      ? `and ${formatCount(unnamedCount)} more`
      : unnamedCount === 1
        ? '1 waiter'
        : `${formatCount(unnamedCount)} waiters`;
  return [
    ...holderEntries,
    ...waiterEntries,
    ...(unnamedCount > 0 ? [{ key: 'more', name: '', status, type: 'more' } as const] : []),
  ];
}

/** Each lock's most recent fenced write, if it is recent enough to show. */
function recentRejections(rows: readonly Row[], nowMs: number): ReadonlyMap<string, StaleHolderView> {
  const isRefusal = ({ kind, late: staleHolder }: TimelineEvent): boolean =>
    kind === 'append-refused' && staleHolder !== undefined;
  const recentRows = rows.filter((row) => nowMs - row.lastMs < REJECTION_DISPLAY_MS && isRefusal(row.event));
  return new Map(recentRows.toReversed().map(({ event }) => [event.late!.lock, event.late!]));
}

function createQueue(list: Element): (entries: readonly QueueEntry[]) => void {
  return keyedList<QueueEntry, HTMLLIElement>(
    list,
    ({ key }) => key,
    () => html('li', {}, html('b'), html('span')),
    (element, { name, status, type }) => {
      setText(element.firstElementChild!, name);
      setText(element.lastElementChild!, status);
      setAttributes(element, { class: type, title: name === '' ? null : name });
    },
  );
}

interface QueueRow {
  readonly show: (entries: readonly QueueEntry[]) => void;
  /** When the user requested a pause that has not started yet. */
  requestedAtMs: number;
}
/** How long the button shows that a pause is pending. The lab usually pauses a holder within two seconds. */
const PAUSE_PENDING_MS_MAX = 5_000;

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
  readonly onPause: (lock: string) => void;
  /** Whether there is room for one lock only. */
  readonly showsOneLock: () => boolean;
}

export function createLocks({ onPause, showsOneLock }: LocksOptions): (frame: Frame) => void {
  const host = byId('lock-list');
  const list = html('ul', { 'aria-labelledby': 'locks-title' });
  const note = html('p', { class: 'note' });
  host.append(list, note);
  const recent = new RecentLocks();
  const lines = new WeakMap<Element, QueueRow>();
  let lastFrame: Frame | null = null;
  let pausable: readonly LockView[] = [];
  let refusals: ReadonlyMap<string, StaleHolderView> = new Map();
  const create = ({ name }: LockView): HTMLLIElement => {
    const pause = html('button', { type: 'button' });
    const entries = html('ol', {
      'aria-label': `Holders and waiters of ${name}`,
    });
    const element = html('li', {}, html('strong', { title: name }, name), pause, entries, html('p'));
    const line = { show: createQueue(entries), requestedAtMs: Number.NEGATIVE_INFINITY };
    lines.set(element, line);
    pause.addEventListener('click', () => {
      if (pause.getAttribute('aria-disabled') === 'true') return;
      line.requestedAtMs = lastFrame!.nowMs;
      onPause(name);
    });
    return element;
  };
  const update = (element: HTMLLIElement, lock: LockView): void => {
    const [, pause, , rejectionNote] = element.children as unknown as HTMLElement[];
    const { nowMs, elapsedMs, view } = lastFrame!;
    const line = lines.get(element)!;
    const isPaused = lock.holders.some(({ paused }) => paused);
    if (isPaused) line.requestedAtMs = Number.NEGATIVE_INFINITY;
    const isRequested = nowMs - line.requestedAtMs < PAUSE_PENDING_MS_MAX;
    pause!.hidden = !pausable.some(({ name }) => name === lock.name);
    element.classList.toggle('pausable', !pause!.hidden);
    setText(pause!, isPaused ? 'Holder paused' : isRequested ? 'Pausing …' : 'Pause the holder');
    setAttributes(pause!, { 'aria-disabled': String(isPaused || isRequested || lock.pausable !== true) });
    const entries = queueEntries(lock, elapsedMs);
    const notHeldEntry: QueueEntry = {
      key: 'free',
      name: '',
      status: hasLockData(view) ? 'Not held' : 'Holder unknown',
      type: 'more',
    };
    line.show(lock.holders.length === 0 ? [notHeldEntry, ...entries] : entries);
    const staleHolder = refusals.get(lock.name);
    setText(rejectionNote!, staleHolder === undefined ? '' : describeFencedWrite(staleHolder));
  };
  const show = keyedList<LockView, HTMLLIElement>(list, ({ name }) => name, create, update);
  return (frame) => {
    lastFrame = frame;
    refusals = recentRejections(frame.history.events.rows, frame.nowMs);
    const locks = recent.update(frame.view, frame.nowMs, LOCKS_SHOWN_MAX);
    pausable = recent.pausable(frame.view);
    // Rows with a button come first, where other locks cannot displace them.
    const ordered = [
      ...pausable,
      ...locks.filter((lock) => !pausable.some(({ name }) => name === lock.name)),
    ];
    show(showsOneLock() ? mostInteresting(ordered, refusals) : ordered);
    const isComplete = locks.length < LOCKS_SHOWN_MAX;
    setText(note, ordered.length === 0 ? emptyLocksMessage(frame.view) : isComplete ? '' : TRUNCATION_NOTICE);
  };
}
