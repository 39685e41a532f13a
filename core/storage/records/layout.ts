/**
 * Decides which logs are stored in segments, and how large these are. Each server decides for itself: the layout is not
 * part of the replicated state.
 */

import type { RetentionSource } from '../interface.ts';
import { type Log, lastSegment } from './log.ts';

/** Releases before this cluster version read only a log's first segment. */
const SEGMENTS_VERSION = 5;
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

  isSegmented(log: Log): boolean {
    if (lastSegment(log).first > 0) return true;
    if ((this.source?.version() ?? 0) < SEGMENTS_VERSION) return false;
    if (log.start > 0) return true;
    // While the files are ahead of the state machine, it may still use this name for another log, with another
    // retention.
    if (log.written.ordinal < (log.staged ?? 0)) return false;
    const keep = this.source?.keep(log.name);
    return keep?.bytes !== undefined || keep?.ageMs !== undefined;
  }

  /** The expected size of a log that now has `bytes`: its retention limit, or its current size if that is larger. */
  logBytes(log: Log, bytes: number): number {
    return Math.max(this.source?.keep(log.name).bytes ?? 0, bytes);
  }

  /** The size at which a log of `bytes` begins a new segment. */
  segmentBytes(log: Log, bytes: number): number {
    const share = this.logBytes(log, bytes) / SEGMENTS_PER_LOG;
    return Math.min(LOG_SEGMENT_BYTES_MAX, Math.max(this.segmentBytesMin, share));
  }
}
