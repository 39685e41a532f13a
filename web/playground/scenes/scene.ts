/** What a scene consists of: a cluster, a few sentences, things to do, and what they showed. */

import type { Glance } from '../world/record.ts';
import type { Setting } from '../world/setting.ts';
import type { ServerView } from '../world/view.ts';

export interface Task {
  readonly words: string;
  /**
   * Whether the cluster shows that it is done. `before` is the moment at which the task before this one was done, or the
   * scene's beginning.
   */
  readonly isDone: (now: Glance, before: Glance) => boolean;
  /** The page stops playing at the moment at which this task is done: the next one must follow at once, or the sight is soon gone. */
  readonly stopsThere?: true;
  /** What to tell a person for whom the chance is gone, so that the scene has to begin again; null: it is not gone. */
  readonly missed?: (now: Glance, before: Glance) => string | null;
}

export interface Scene {
  /** In the page's address. */
  readonly name: string;
  readonly title: string;
  readonly setting: Setting;
  /** The moment that the scene begins with. The cluster has a leader by then. */
  readonly beginsAtMs: number;
  readonly words: readonly string[];
  readonly tasks: readonly Task[];
  /** What is to be learned, once all is done. */
  readonly end: string;
  /** The planted mistake that the scene runs with (web/playground/mutations.ts), and what the changed line does. */
  readonly mistake?: { readonly name: string; readonly words: string };
}

export const BEGINS_AT_MS = 1_000;

/** The server that leads the newest term, with its name, or null. */
export function leaderOf({
  servers,
}: Pick<Glance, 'servers'>): (ServerView & { readonly node: string }) | null {
  let best: (ServerView & { readonly node: string }) | null = null;
  for (const [node, view] of servers) {
    if (view.role !== 'leader' || view.state !== 'up') continue;
    if (best === null || view.term > best.term) best = { ...view, node };
  }
  return best;
}

export function countOf({ servers }: Glance, isCounted: (server: ServerView) => boolean): number {
  return [...servers.values()].filter(isCounted).length;
}

/** Whether a server hears no other one, since all its links to them are cut. */
export function isAlone({ servers, cuts }: Glance, node: string): boolean {
  const others = [...servers.keys()].filter((other) => other !== node);
  return others.every((other) => cuts.has(`${node}>${other}`) && cuts.has(`${other}>${node}`));
}

/** Whether a client waits for the answer to a write. */
export const isWriting = ({ clients }: Glance, name: string): boolean =>
  clients.get(name)?.asks.some((words) => words.startsWith('write')) === true;

/** The number of the value that an answer to client A names, as 2 for “x is A2”; 0: it names none. */
export const valueIn = (words: string | undefined): number => Number(/ A(\d+)$/.exec(words ?? '')?.[1] ?? 0);

const told = ({ clients }: Glance, name: string) => clients.get(name)?.told ?? null;

/** Whether a client got a new answer of this kind that matches. */
export function isTold(
  { now, before, name }: { readonly now: Glance; readonly before: Glance; readonly name: string },
  isGood: boolean,
  pattern: RegExp,
): boolean {
  const answer = told(now, name);
  return (
    answer !== null &&
    answer.number !== told(before, name)?.number &&
    answer.isGood === isGood &&
    pattern.test(answer.words)
  );
}
