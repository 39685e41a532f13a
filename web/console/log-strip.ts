// Selects the range of the Raft log that the strips show, so that a lagging server is visible.

import type { NodeView } from '../../agent/api.ts';
import { pleasantStep } from './scale.ts';
import { isLost } from './summary.ts';

interface Seen {
  readonly at: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
}

/** Enough history to find an instant that every server's reports cover. */
const KEPT_MS = 10_000;

/**
 * Interpolates all servers' log indexes to one instant. Servers are polled at different times, so the one polled last
 * would otherwise appear to be ahead. The instant is the latest that all responsive servers have reported.
 */
export class SameMoment {
  readonly #seen = new Map<string, Seen[]>();

  /** `receivedAtMs`: when the view arrived, on any monotonic clock. */
  of(nodes: readonly NodeView[], cameAt: number): readonly NodeView[] {
    const answering = nodes.filter((node) => !isLost(node));
    for (const node of answering) this.#note(node, cameAt - (node.heardMsAgo ?? 0));
    const moment = Math.min(...answering.map(({ id }) => this.#seen.get(id)?.at(-1)?.at ?? cameAt));
    return leaderAhead(nodes.map((node) => (isLost(node) ? node : { ...node, ...this.#asOf(node, moment) })));
  }

  #note({ id, lastIndex, commitIndex }: NodeView, at: number): void {
    const seen = this.#seen.get(id) ?? [];
    this.#seen.set(id, seen);
    // Rendering the same view again must not add a sample.
    if (at > (seen.at(-1)?.at ?? Number.NEGATIVE_INFINITY) + 1) seen.push({ at, lastIndex, commitIndex });
    while (seen.length > 1 && (seen[0] as Seen).at < at - KEPT_MS) seen.shift();
  }

  /** Interpolates linearly between two reports. */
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
 * A leader has every entry before its followers do. If it appears to lag, that is sampling error, so it gets its
 * followers' highest indexes.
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
  /** Entries between two ticks of the scale. */
  readonly step: number;
}

const MARKS = 5;
/** With more entries than this, individual cells are too narrow to draw. */
const CELLS_MAX = 60;

/** The newest entries: at least fifty, and more if the slowest server is further behind. */
export function stretchOf(nodes: readonly NodeView[]): Stretch {
  const last = Math.max(1, ...nodes.map((node) => node.lastIndex));
  const slowest = Math.min(last, ...nodes.map((node) => node.commitIndex));
  const step = pleasantStep(Math.max(10, ((last - slowest) * 1.3) / MARKS));
  // A short log is aligned left.
  const from = Math.max(0, last + Math.ceil(step / 5) - step * MARKS);
  return { from, to: from + step * MARKS, step };
}

/** An index's position in the range, from 0 to 1. */
export function placeOfIndex({ from, to }: Stretch, index: number): number {
  return Math.max(0, Math.min(1, (index - from) / (to - from)));
}

/** The fraction of the strip that one entry occupies, or null if the cells are too narrow to draw. */
export function cellShare({ from, to }: Stretch): number | null {
  return to - from > CELLS_MAX ? null : 1 / (to - from);
}
