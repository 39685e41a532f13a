/** A scene consists of a cluster, an introduction, tasks and a conclusion. */

import type { ClusterState } from '../world/recording.ts';
import type { Setting } from '../world/setting.ts';
import type { ServerView } from '../world/view.ts';

export interface Task {
  readonly text: string;
  /** Whether the task is done. `before` is the state when the previous task was completed, or at the scene's start. */
  readonly isDone: (now: ClusterState, before: ClusterState) => boolean;
  /** Pauses playback when this task is done, because the next task is time-critical or the state is short-lived. */
  readonly pausesWhenDone?: true;
  /** Returns a hint if the task can no longer be done and the scene must be restarted; otherwise null. */
  readonly missed?: (now: ClusterState, before: ClusterState) => string | null;
}

export interface Scene {
  /** Identifies the scene in the URL. */
  readonly name: string;
  readonly title: string;
  readonly setting: Setting;
  /** The scene's start time. The cluster has elected a leader by then. */
  readonly beginsAtMs: number;
  readonly intro: readonly string[];
  readonly tasks: readonly Task[];
  /** Shown when all tasks are done. */
  readonly end: string;
  /** The injected bug's name (web/playground/mutations.ts) and description. */
  readonly mutation?: { readonly name: string; readonly text: string };
}

export const BEGINS_AT_MS = 1_000;

/** The running leader with the highest term, or null. */
export function currentLeader({
  servers,
}: Pick<ClusterState, 'servers'>): (ServerView & { readonly node: string }) | null {
  let best: (ServerView & { readonly node: string }) | null = null;
  for (const [node, view] of servers) {
    if (view.role !== 'leader' || view.state !== 'up') continue;
    if (best === null || view.term > best.term) best = { ...view, node };
  }
  return best;
}

export function countServers({ servers }: ClusterState, isCounted: (server: ServerView) => boolean): number {
  return [...servers.values()].filter(isCounted).length;
}

/** Whether all links between this server and the others are cut. */
export function isIsolated({ servers, cuts }: ClusterState, node: string): boolean {
  const others = [...servers.keys()].filter((other) => other !== node);
  return others.every((other) => cuts.has(`${node}>${other}`) && cuts.has(`${other}>${node}`));
}

/** Whether a client has a write in flight. */
export const isWriting = ({ clients }: ClusterState, name: string): boolean =>
  clients.get(name)?.pending.some((text) => text.startsWith('write')) === true;

/** The sequence number of client A's value in a result, such as 2 for “x is A2”; 0 if there is none. */
export const valueNumber = (text: string | undefined): number =>
  Number(/ A(\d+)$/.exec(text ?? '')?.[1] ?? 0);

const lastResult = ({ clients }: ClusterState, name: string) => clients.get(name)?.lastResult ?? null;

/** Whether a client has received a new result with this outcome that matches `pattern`. */
export function hasNewResult(
  { now, before, name }: { readonly now: ClusterState; readonly before: ClusterState; readonly name: string },
  isOk: boolean,
  pattern: RegExp,
): boolean {
  const result = lastResult(now, name);
  return (
    result !== null &&
    result.number !== lastResult(before, name)?.number &&
    result.isOk === isOk &&
    pattern.test(result.text)
  );
}
