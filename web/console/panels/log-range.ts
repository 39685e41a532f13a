// Selects the range of the Raft log that the strips show, so that a lagging server is visible.

import type { NodeView } from '../../../agent/api.ts';
import { roundStep } from './scale.ts';
import { isLost } from './server-state.ts';

interface IndexSample {
  readonly at: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
}

/** How long samples are kept: long enough to find an instant that every server's reports cover. */
const RETENTION_MS = 10_000;

/**
 * Interpolates all servers' log indexes to one instant. Servers are polled at different times, so the one polled last
 * would otherwise appear to be ahead. The instant is the latest that all responsive servers have reported.
 */
export class LogAligner {
  readonly #samples = new Map<string, IndexSample[]>();

  /** `receivedAtMs`: when the view arrived, on any monotonic clock. */
  align(nodes: readonly NodeView[], receivedAtMs: number): readonly NodeView[] {
    const responsive = nodes.filter((node) => !isLost(node));
    for (const node of responsive) this.#addSample(node, receivedAtMs - (node.heardMsAgo ?? 0));
    const instant = Math.min(
      ...responsive.map(({ id }) => this.#samples.get(id)?.at(-1)?.at ?? receivedAtMs),
    );
    return clampLeader(
      nodes.map((node) => (isLost(node) ? node : { ...node, ...this.#asOf(node, instant) })),
    );
  }

  #addSample({ id, lastIndex, commitIndex }: NodeView, at: number): void {
    const samples = this.#samples.get(id) ?? [];
    this.#samples.set(id, samples);
    // Rendering the same view again must not add a sample.
    if (at > (samples.at(-1)?.at ?? Number.NEGATIVE_INFINITY) + 1)
      samples.push({ at, lastIndex, commitIndex });
    while (samples.length > 1 && (samples[0] as IndexSample).at < at - RETENTION_MS) samples.shift();
  }

  /** Interpolates linearly between two reports. */
  #asOf({ id }: NodeView, instant: number): Pick<NodeView, 'lastIndex' | 'commitIndex'> {
    const samples = this.#samples.get(id) as readonly IndexSample[];
    const next = samples.find(({ at }) => at >= instant) ?? (samples.at(-1) as IndexSample);
    const before = samples.findLast(({ at }) => at <= instant) ?? next;
    const fraction = next.at === before.at ? 1 : (instant - before.at) / (next.at - before.at);
    const interpolate = (from: number, to: number): number => Math.round(from + (to - from) * fraction);
    return {
      lastIndex: interpolate(before.lastIndex, next.lastIndex),
      commitIndex: interpolate(before.commitIndex, next.commitIndex),
    };
  }
}

/**
 * A leader has every entry before its followers do. If it appears to lag, that is sampling error, so it gets its
 * followers' highest indexes.
 */
function clampLeader(nodes: readonly NodeView[]): readonly NodeView[] {
  const term = Math.max(...nodes.map((node) => node.term));
  const followers = nodes.filter((node) => node.role === 'follower' && node.term === term);
  return nodes.map((node) => {
    if (node.role !== 'leader' || node.term !== term) return node;
    const lastIndex = Math.max(node.lastIndex, ...followers.map((item) => item.lastIndex));
    const commitIndex = Math.max(node.commitIndex, ...followers.map((item) => item.commitIndex));
    return { ...node, lastIndex, commitIndex };
  });
}

export interface IndexRange {
  /** Log indexes. `to` is past the last entry that any server has. */
  readonly from: number;
  readonly to: number;
  /** Entries between two ticks of the scale. */
  readonly step: number;
}

const TICKS = 5;
/** With more entries than this, individual cells are too narrow to draw. */
const CELLS_MAX = 60;

/** The newest entries: at least fifty, and more if the slowest server is further behind. */
export function visibleRange(nodes: readonly NodeView[]): IndexRange {
  const last = Math.max(1, ...nodes.map((node) => node.lastIndex));
  const lowestCommitIndex = Math.min(last, ...nodes.map((node) => node.commitIndex));
  const step = roundStep(Math.max(10, ((last - lowestCommitIndex) * 1.3) / TICKS));
  // A short log is aligned left.
  const from = Math.max(0, last + Math.ceil(step / 5) - step * TICKS);
  return { from, to: from + step * TICKS, step };
}

/** An index's position in the range, from 0 to 1. */
export function indexPosition({ from, to }: IndexRange, index: number): number {
  return Math.max(0, Math.min(1, (index - from) / (to - from)));
}

/** The fraction of the strip that one entry occupies, or null if the cells are too narrow to draw. */
export function cellFraction({ from, to }: IndexRange): number | null {
  return to - from > CELLS_MAX ? null : 1 / (to - from);
}
