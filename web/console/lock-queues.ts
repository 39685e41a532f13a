// Shows each lock as a queue of clients: the holders with their fencing tokens, then the waiters. The most recent
// fenced write appears below the queue.

import type { Happening, LateView, LockView } from '../../agent/api.ts';
import { byId, html, keyedList, setAttributes, setText } from '../shared/dom.ts';
import type { Row } from './event-rows.ts';
import { refusalWords } from './event-text.ts';
import { count, span } from './format.ts';
import type { Frame } from './frame.ts';
import { RecentLocks } from './recent-locks.ts';
import { withoutLocks } from './summary.ts';

/** The most locks that an agent reports. */
const LOCKS_SHOWN = 100;
const MORE_LOCKS = `Showing the first ${LOCKS_SHOWN} locks by name. “bramble lock list” lists all of them.`;
/** The number of waiters shown by name. */
const NAMED_MAX = 3;
/** How long a fenced write stays below its lock. */
const REFUSAL_MS = 30_000;
/** Matches the locks of the lab's own workload, which are listed last. */
const OF_LAB = /^lab-\d/;

type Holder = LockView['holders'][number];

const nameOf = ({ client, session }: { readonly client?: string; readonly session: number }): string =>
  client ?? `session ${session}`;

interface Person {
  readonly key: string;
  readonly name: string;
  readonly words: string;
  readonly type: 'holder' | 'paused' | 'waiter' | 'more';
}

/**
 * Describes a paused holder's remaining lease. This countdown is not shown for a running holder, which may have renewed
 * since the view arrived.
 */
function pauseWords({ remainingMs }: Holder, passedMs: number): string {
  const leftMs = remainingMs - passedMs;
  return leftMs > 0 ? `paused · ${span(leftMs)} of its lease left` : 'paused · lease expired';
}

/** Holders first, then waiters in queue order. */
export function personsOf({ holders, queue = [], waiters }: LockView, passedMs: number): Person[] {
  const held = holders.map((holder): Person => {
    const words = holder.paused ? pauseWords(holder, passedMs) : 'holder';
    const type = holder.paused ? 'paused' : 'holder';
    return {
      key: `${holder.token}`,
      name: nameOf(holder),
      words: `${words} · token ${count(holder.token)}`,
      type,
    };
  });
  const named = queue.slice(0, NAMED_MAX);
  const waiting = named.map((one, at): Person => {
    return {
      key: `waits ${one.session} ${at}`,
      name: nameOf(one),
      words: at === 0 ? 'is next' : '',
      type: 'waiter',
    };
  });
  const left = waiters - named.length;
  const words =
    named.length > 0 ? `and ${count(left)} more` : left === 1 ? '1 waiter' : `${count(left)} waiters`;
  return [
    ...held,
    ...waiting,
    ...(left > 0 ? [{ key: 'more', name: '', words, type: 'more' } as const] : []),
  ];
}

/** Each lock's most recent fenced write, if it is recent enough to show. */
function refusalsOf(rows: readonly Row[], nowMs: number): ReadonlyMap<string, LateView> {
  const isRefusal = ({ kind, late }: Happening): boolean => kind === 'append-refused' && late !== undefined;
  const found = rows.filter((row) => nowMs - row.lastMs < REFUSAL_MS && isRefusal(row.happening));
  return new Map(found.toReversed().map(({ happening }) => [happening.late!.lock, happening.late!]));
}

function createLine(list: Element): (persons: readonly Person[]) => void {
  return keyedList<Person, HTMLLIElement>(
    list,
    ({ key }) => key,
    () => html('li', {}, html('b'), html('span')),
    (element, { name, words, type }) => {
      setText(element.firstElementChild!, name);
      setText(element.lastElementChild!, words);
      setAttributes(element, { class: type, title: name === '' ? null : name });
    },
  );
}

interface Line {
  readonly show: (persons: readonly Person[]) => void;
  /** When the user requested a pause that has not started yet. */
  askedAtMs: number;
}
/** The lab pauses a holder within about two seconds. */
const PAUSE_WITHIN_MS = 5_000;

/** Picks the most interesting lock, for a view with room for only one. */
function mostTelling(
  locks: readonly LockView[],
  refusals: ReadonlyMap<string, LateView>,
): readonly LockView[] {
  const isPaused = ({ holders }: LockView): boolean => holders.some(({ paused }) => paused);
  const one = locks.find(isPaused) ?? locks.find(({ name }) => refusals.has(name)) ?? locks[0];
  return one === undefined ? [] : [one];
}

export interface LocksOptions {
  /** Pauses the holder of a lock. */
  readonly onPause: (lock: string) => void;
  /** Whether there is room for one lock only. */
  readonly isOne: () => boolean;
}

export function createLocks({ onPause, isOne }: LocksOptions): (frame: Frame) => void {
  const host = byId('lock-list');
  const list = html('ul', { 'aria-labelledby': 'locks-title' });
  const note = html('p', { class: 'note' });
  host.append(list, note);
  const recent = new RecentLocks();
  const lines = new WeakMap<Element, Line>();
  let shown: Frame | null = null;
  let refusals: ReadonlyMap<string, LateView> = new Map();
  const create = ({ name }: LockView): HTMLLIElement => {
    const pause = html('button', { type: 'button' });
    const persons = html(`Holders and waiters of ${name}`, {
      'aria-label': `Who holds ${name}, and who waits`,
    });
    const element = html('li', {}, html('strong', { title: name }, name), pause, persons, html('p'));
    const line = { show: createLine(persons), askedAtMs: Number.NEGATIVE_INFINITY };
    lines.set(element, line);
    pause.addEventListener('click', () => {
      if (pause.getAttribute('aria-disabled') === 'true') return;
      line.askedAtMs = shown!.nowMs;
      onPause(name);
    });
    return element;
  };
  const update = (element: HTMLLIElement, lock: LockView): void => {
    const [, pause, , refused] = element.children as unknown as HTMLElement[];
    const { nowMs, passedMs } = shown!;
    const line = lines.get(element)!;
    const isPaused = lock.holders.some(({ paused }) => paused);
    if (isPaused) line.askedAtMs = Number.NEGATIVE_INFINITY;
    const isAsked = nowMs - line.askedAtMs < PAUSE_WITHIN_MS;
    pause!.hidden = lock.pausable !== true;
    setText(
      pause!,
      isPaused ? 'The holder is paused' : isAsked ? 'Pausing the holder …' : 'Pause the holder',
    );
    setAttributes(pause!, { 'aria-disabled': String(isPaused || isAsked) });
    const persons = personsOf(lock, passedMs);
    const free: Person = { key: 'free', name: '', words: 'Not held', type: 'more' };
    line.show(lock.holders.length === 0 ? [free, ...persons] : persons);
    const late = refusals.get(lock.name);
    setText(refused!, late === undefined ? '' : refusalWords(late));
  };
  const show = keyedList<LockView, HTMLLIElement>(list, ({ name }) => name, create, update);
  return (frame) => {
    shown = frame;
    refusals = refusalsOf(frame.history.events.rows, frame.nowMs);
    const locks = recent.of(frame.view, frame.nowMs, LOCKS_SHOWN);
    const ofLab = locks.filter(({ name }) => OF_LAB.test(name));
    const ordered = [...locks.filter((lock) => !ofLab.includes(lock)), ...ofLab];
    show(isOne() ? mostTelling(ordered, refusals) : ordered);
    const isAll = locks.length < LOCKS_SHOWN;
    setText(note, locks.length === 0 ? withoutLocks(frame.view) : isAll ? '' : MORE_LOCKS);
  };
}
