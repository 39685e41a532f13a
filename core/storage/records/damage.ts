/**
 * The records that are known to be damaged on this disk, and the logs that may have more.
 *
 * The list only says what to repair. Reads do not consult it before they try, since they verify every record anyway,
 * and a repair first reads the records again. So a range may safely include intact records.
 */

import type { DamagedRecordsError } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import type { Log } from './log.ts';
import type { Ordinals } from './runs.ts';

/** A log's further ranges are merged with the intact records between them. */
const RANGES_PER_LOG_MAX = 4_096;

export interface DamagedRange extends Ordinals {
  /** True if every member has answered that it lacks these records. */
  readonly isLost: boolean;
}

export interface DamageListener {
  /** A read has met damaged records, new or known. */
  onFound(): void;
  onChanged(): void;
  onSuspect(): void;
}

export class Damage {
  /** The logs to check at once, each with the offset that the check has reached. */
  readonly suspects = new Map<Log, number>();
  /** How many records and files have been repaired on this disk. */
  repairCount = 0;
  listener: DamageListener | null = null;
  readonly #logger: Logger;
  /** In ascending order. */
  readonly #ranges = new Map<Log, readonly DamagedRange[]>();

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  get logs(): Log[] {
    return [...this.#ranges.keys()].filter((log) => this.of(log).length > 0);
  }

  /** The damage among the log's retained records. */
  of(log: Log): readonly DamagedRange[] {
    const ranges = this.#ranges.get(log) ?? [];
    const start = log.isDeleted ? Number.POSITIVE_INFINITY : log.start;
    if ((ranges[0]?.from ?? start) >= start) return ranges;
    const retained = this.#store(log, rangesFrom(ranges, start));
    this.listener?.onChanged();
    return retained;
  }

  at(log: Log, ordinal: number): DamagedRange | undefined {
    return this.of(log).find(({ from, to }) => from <= ordinal && ordinal < to);
  }

  isUnderRepair(log: Log): boolean {
    return this.of(log).some(({ isLost }) => !isLost);
  }

  /** Records the damage that a read has met. A disk rarely fails in one place only, so the whole log is checked. */
  found(log: Log, error: DamagedRecordsError): void {
    const { from, to } = error;
    if (log.isDeleted || to <= log.start) return;
    if (this.at(log, Math.max(from, log.start)) === undefined) {
      if (this.of(log).length === 0) this.#logger.log('error', error.message, { log: log.name, from });
      this.suspect(log);
      this.set(log, error, 'damaged');
    } else this.#fill(log, { from, to });
    this.listener?.onFound();
  }

  /** Adds the part of the range that follows the known damage in it. */
  #fill(log: Log, { from, to }: Ordinals): void {
    const known = this.of(log).findLast((range) => range.from < to && range.to > from) as DamagedRange;
    if (known.to < to) this.set(log, { from: known.to, to }, 'damaged');
  }

  suspect(log: Log): void {
    if (!this.suspects.has(log)) this.suspects.set(log, 0);
    this.listener?.onSuspect();
  }

  set(log: Log, { from, to }: Ordinals, state: 'intact' | 'damaged' | 'lost'): void {
    const ranges = this.of(log);
    const before = ranges.filter((it) => it.from < from).map((it) => ({ ...it, to: Math.min(it.to, from) }));
    const changed = state === 'intact' ? [] : [{ from, to, isLost: state === 'lost' }];
    const joined: DamagedRange[] = [];
    for (const range of [...before, ...changed, ...rangesFrom(ranges, to)]) {
      const last = joined.at(-1);
      const continuesLast = last?.to === range.from && last.isLost === range.isLost;
      if (last === undefined || (!continuesLast && joined.length < RANGES_PER_LOG_MAX)) joined.push(range);
      else
        joined[joined.length - 1] = { from: last.from, to: range.to, isLost: continuesLast && last.isLost };
    }
    this.#store(log, joined);
    this.listener?.onChanged();
  }

  countRepairs(count: number): void {
    this.repairCount += count;
    this.listener?.onChanged();
  }

  #store(log: Log, ranges: readonly DamagedRange[]): readonly DamagedRange[] {
    if (ranges.length > 0) this.#ranges.set(log, ranges);
    else this.#ranges.delete(log);
    return ranges;
  }
}

function rangesFrom(ranges: readonly DamagedRange[], start: number): DamagedRange[] {
  return ranges.filter(({ to }) => to > start).map((it) => ({ ...it, from: Math.max(it.from, start) }));
}
