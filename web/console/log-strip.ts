// Chooses which part of the servers' logs the strips show, so that a server that is behind can be seen to be
// behind.

import type { NodeView } from '../../agent/api.ts';
import { pleasantStep } from './scale.ts';
import { isLost } from './summary.ts';

interface Seen {
  readonly at: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
}

/** This much of the past is enough to find a moment that all servers have reported. */
const KEPT_MS = 10_000;

/**
 * Gives all logs as of one moment. The servers' reports come one after the other, so the server that was asked last
 * would always seem to be ahead. The moment is the newest one that all answering servers have reported.
 */
export class SameMoment {
  readonly #seen = new Map<string, Seen[]>();

  /** `cameAt`: when the view came, in milliseconds on any clock. */
  of(nodes: readonly NodeView[], cameAt: number): readonly NodeView[] {
    const answering = nodes.filter((node) => !isLost(node));
    for (const node of answering) this.#note(node, cameAt - (node.heardMsAgo ?? 0));
    const moment = Math.min(...answering.map(({ id }) => this.#seen.get(id)?.at(-1)?.at ?? cameAt));
    return leaderAhead(nodes.map((node) => (isLost(node) ? node : { ...node, ...this.#asOf(node, moment) })));
  }

  #note({ id, lastIndex, commitIndex }: NodeView, at: number): void {
    const seen = this.#seen.get(id) ?? [];
    this.#seen.set(id, seen);
    // A view that is drawn again contains nothing new.
    if (at > (seen.at(-1)?.at ?? Number.NEGATIVE_INFINITY) + 1) seen.push({ at, lastIndex, commitIndex });
    while (seen.length > 1 && (seen[0] as Seen).at < at - KEPT_MS) seen.shift();
  }

  /** Assumes that the log grew evenly between two reports. */
  #asOf({ id }: NodeView, moment: number): Pick<NodeView, 'lastIndex' | 'commitIndex'> {
    const seen = this.#seen.get(id) as readonly Seen[];
    const next = seen.find(({ at }) => at >= moment) ?? (seen.at(-1) as Seen);
    const before = seen.findLast(({ at }) => at <= moment) ?? next;
    const part = next.at === before.at ? 1 : (moment - before.at) / (next.at - before.at);
    const between = (from: number, to: number): number => Math.round(from + (to - from) * part);
    return {
      lastIndex: between(before.lastIndex, next.lastIndex),
      commitIndex: between(before.commitIndex, next.commitIndex),
    };
  }
}

/**
 * A leader has every entry before its followers. If it seems to be behind, the moments differed slightly, so it
 * gets its followers' highest indexes.
 */
function leaderAhead(nodes: readonly NodeView[]): readonly NodeView[] {
  const term = Math.max(...nodes.map((node) => node.term));
  const followers = nodes.filter((node) => node.role === 'follower' && node.term === term);
  return nodes.map((node) => {
    if (node.role !== 'leader' || node.term !== term) return node;
    const lastIndex = Math.max(node.lastIndex, ...followers.map((one) => one.lastIndex));
    const commitIndex = Math.max(node.commitIndex, ...followers.map((one) => one.commitIndex));
    return { ...node, lastIndex, commitIndex };
  });
}

export interface Stretch {
  /** Log indexes. `to` is past the last entry that any server has. */
  readonly from: number;
  readonly to: number;
  /** Entries between two marks of the scale. */
  readonly step: number;
}

const MARKS = 5;
/** If a strip shows more entries than this, they are too narrow to be seen one by one. */
const CELLS_MAX = 60;

/** The newest entries: at least fifty, and more if the slowest server is further behind. */
export function stretchOf(nodes: readonly NodeView[]): Stretch {
  const last = Math.max(1, ...nodes.map((node) => node.lastIndex));
  const slowest = Math.min(last, ...nodes.map((node) => node.commitIndex));
  const step = pleasantStep(Math.max(10, ((last - slowest) * 1.3) / MARKS));
  // A young log begins at the left, because nothing comes before its first entry.
  const from = Math.max(0, last + Math.ceil(step / 5) - step * MARKS);
  return { from, to: from + step * MARKS, step };
}

/** The place of an index in the stretch, 0 to 1. */
export function placeOfIndex({ from, to }: Stretch, index: number): number {
  return Math.max(0, Math.min(1, (index - from) / (to - from)));
}

/** The share of the strip that one entry takes; null if there are too many entries to tell them apart. */
export function cellShare({ from, to }: Stretch): number | null {
  return to - from > CELLS_MAX ? null : 1 / (to - from);
}
