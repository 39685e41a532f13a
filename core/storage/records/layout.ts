/**
 * Decides how large a split log's segments are. Each server decides for itself: the layout is not part of the
 * replicated state.
 */

import type { RetentionSource } from '../interface.ts';
import type { Log } from './log.ts';

/** A trim leaves at most one segment of trimmed records behind, so retention needs 1/16 more than its limit. */
const SEGMENTS_PER_LOG = 16;
export const LOG_SEGMENT_BYTES_MAX = 64 * 1_048_576;

export class Layout {
  source: RetentionSource | null = null;
  /** The smallest segment size: 64 KiB, or less where a simulation has scaled the write-ahead log's segments down. */
  readonly segmentBytesMin: number;

  constructor(walSegmentBytes: number) {
    this.segmentBytesMin = walSegmentBytes / 256;
  }

  /** The size at which a split log of `bytes` begins a new segment. */
  segmentBytes(log: Log, bytes: number): number {
    const share = Math.max(this.source?.keep(log.name).bytes ?? 0, bytes) / SEGMENTS_PER_LOG;
    return Math.min(LOG_SEGMENT_BYTES_MAX, Math.max(this.segmentBytesMin, share));
  }
}
