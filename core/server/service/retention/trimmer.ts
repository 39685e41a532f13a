/**
 * Enforces retention. Once a second, the leader checks the logs that have changed or whose records are due. It proposes
 * each trim as an entry, so that all servers trim the same records. A log that exceeds its size limit loses its older
 * half, so that trims are rare.
 *
 * A trim is computed from the applied state, so none is proposed while a retention change is in flight: it would be
 * applied after that change and delete records that the new limits retain.
 *
 * A restarted server knows only the cluster time in the log. So while a log has records with an age limit, the leader
 * writes the time periodically. Otherwise frequent restarts could keep an idle log's records forever.
 */

import { Deadlines } from '../../../base/deadlines.ts';
import { DamagedRecordsError } from '../../../base/errors.ts';
import { LOG_MARKS_PER_AGE, TIME_ENTRY_INTERVAL_MS } from '../../../base/limits.ts';
import type { Timer } from '../../../base/ports.ts';
import { RECHECK_MS, TRIM_EVERY_MS } from '../../../base/timeouts.ts';
import type { Command, Effects, LogInfo, Retention } from '../../../state-machine/commands.ts';
import { changedRetention } from '../../../state-machine/retention.ts';
import type { Storage } from '../../../storage/interface.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { Proposer, ReplicatedState } from '../../replica/interface.ts';
import type { ClusterTime } from './cluster-time.ts';
import type { TimeGaps } from './time-gaps.ts';

/** One check visits at most this many logs. The next follows after RECHECK_MS, as does a new leader's first. */
const LOGS_PER_CHECK_MAX = 1_024;

/** A log's first offset, and the total size of the records before it. */
interface TrimmedPrefix {
  readonly id: number;
  readonly start: number;
  readonly bytes: number;
}

export interface TrimmerOptions {
  readonly replica: Pick<ReplicatedState, 'machine' | 'appliedIndex'>;
  readonly proposer: Proposer;
  readonly storage: Pick<Storage, 'recordsBefore'>;
  readonly clock: PauseAwareTime;
  readonly time: ClusterTime;
  readonly gaps: Pick<TimeGaps, 'boundFor' | 'missingBounds'>;
}

function isSameRetention(a: Retention, b: Retention): boolean {
  return a.bytes === b.bytes && a.ageMs === b.ageMs;
}

export class Trimmer {
  readonly #options: TrimmerOptions;
  #timer: Timer | null = null;
  /** Incremented when serving starts or stops, so that a slow check does not outlive its term. */
  #epoch = 0;
  /** The index of the last proposed entry. Until it is applied, another check would propose the same trim. */
  #proposedIndex = 0;
  /** The trimmed prefixes that were read last, by log. */
  readonly #trimmed = new Map<string, TrimmedPrefix>();
  /** When to check each log, in cluster time. */
  readonly #checks = new Deadlines<string>();

  /** The index of the last proposed change of a log's limits, by the log's name, until it is applied. */
  readonly #retentionChanges = new Map<string, number>();

  constructor(options: TrimmerOptions) {
    this.#options = options;
  }

  startServing(): void {
    this.stopServing();
    this.#proposedIndex = 0;
    for (const name of this.#options.replica.machine.keeps.names()) this.#checks.add(name, 0);
    this.#scheduleCheck(RECHECK_MS);
  }

  stopServing(): void {
    this.#epoch += 1;
    this.#timer?.cancel();
    this.#timer = null;
    for (const table of [this.#retentionChanges, this.#trimmed, this.#checks]) table.clear();
  }

  /** Called for each entry that this server applies as the leader. */
  applied({ changedLogs }: Pick<Effects, 'changedLogs'>): void {
    for (const name of changedLogs) {
      if (this.#options.replica.machine.keeps.has(name)) this.#checks.add(name, this.#options.time.now());
      else for (const table of [this.#trimmed, this.#checks]) table.delete(name);
    }
  }

  /** Tracks proposed retention changes. */
  proposed(command: Command, index: number): void {
    if (command.type !== 'request') return;
    let { operation } = command;
    while ('operation' in operation) operation = operation.operation;
    if (operation.type !== 'keep-log') return;
    const { replica } = this.#options;
    const { log } = operation;
    const present = replica.machine.keeps.get(log);
    // A client that repeatedly sets the current limits must not block trimming.
    const isChanging = (this.#retentionChanges.get(log) ?? 0) > replica.appliedIndex;
    if (isChanging || !isSameRetention(changedRetention(present, operation), present))
      this.#retentionChanges.set(log, index);
  }

  #scheduleCheck(delayMs: number): void {
    const epoch = this.#epoch;
    this.#timer = this.#options.clock.after(delayMs, () => {
      void this.#check(epoch).then((hasMore) => {
        if (epoch === this.#epoch) this.#scheduleCheck(hasMore ? RECHECK_MS : TRIM_EVERY_MS);
      });
    });
  }

  /** Resolves to true if more logs may be due. */
  async #check(epoch: number): Promise<boolean> {
    const { replica, time, gaps } = this.#options;
    for (const [name, index] of this.#retentionChanges) {
      if (index > replica.appliedIndex) continue;
      this.#retentionChanges.delete(name);
      this.#checks.add(name, 0);
    }
    if (replica.appliedIndex < this.#proposedIndex) return this.#checks.nextAt <= time.now();
    const missingBounds = await gaps.missingBounds();
    if (epoch !== this.#epoch) return false;
    for (const bound of missingBounds) this.#propose(bound);
    let isTimeDue = false;
    const names = this.#checks.takeDue(time.now(), LOGS_PER_CHECK_MAX);
    for (const name of names) {
      const log = replica.machine.log(name);
      if (log === null || log.start === log.count) continue;
      const keep = replica.machine.keeps.get(name);
      const sizeTrimOffset = await this.#sizeTrimOffset(log, keep);
      const before = Math.max(replica.machine.keeps.agedBefore(name, time.now()), sizeTrimOffset);
      const bound = before > log.start ? await gaps.boundFor(log, before) : null;
      if (epoch !== this.#epoch) return false;
      // While the files were read, a client may have changed the limits.
      if (this.#retentionChanges.has(name) || !isSameRetention(keep, replica.machine.keeps.get(name)))
        continue;
      if (before > log.start) this.#propose({ type: 'trim', log: log.id, before });
      if (bound !== null) this.#propose(bound);
      // The proposal may have been refused.
      this.#checks.add(
        name,
        before > log.start ? time.now() : replica.machine.keeps.nextAgedAtMs(name, log.start),
      );
      if (keep.ageMs === undefined) continue;
      const timeDueAtMs =
        replica.machine.timeMs + Math.min(keep.ageMs / LOG_MARKS_PER_AGE, TIME_ENTRY_INTERVAL_MS);
      isTimeDue ||= timeDueAtMs <= time.now();
      this.#checks.add(name, timeDueAtMs);
    }
    if (isTimeDue) this.#propose(time.toCommand());
    return names.length === LOGS_PER_CHECK_MAX;
  }

  #propose(command: Command): void {
    const proposed = this.#options.proposer.propose(command);
    if ('index' in proposed) this.#proposedIndex = proposed.index;
  }

  /** Returns 0 if the log is within its size limit, else the offset that trims it to half the limit. */
  async #sizeTrimOffset(log: LogInfo, { bytes: limitBytes }: Retention): Promise<number> {
    if (limitBytes === undefined) return 0;
    const { id, name, start, count, bytes } = log;
    const cached = this.#trimmed.get(name);
    try {
      // Without this cache, each check would read one file per log.
      const trimmed =
        cached?.id === id && cached.start === start
          ? cached
          : { id, start, bytes: (await this.#boundaryFrom(id, start)).bytes };
      this.#trimmed.set(name, trimmed);
      if (bytes - trimmed.bytes <= limitBytes) return 0;
      let low = start;
      // The newest record is always retained, however large it is.
      let high = count - 1;
      while (low < high) {
        const middle = Math.floor((low + high) / 2);
        if (bytes - (await this.#boundaryFrom(id, middle)).bytes <= limitBytes / 2) high = middle;
        else low = middle + 1;
      }
      return (await this.#boundaryFrom(id, low)).offset;
    } catch {
      // A client may have trimmed or deleted the log meanwhile. Otherwise the next check retries.
      this.#checks.add(name, this.#options.time.now());
      return 0;
    }
  }

  /** The first offset from `offset` on whose position is known. Inside a run of lost records, none is. */
  async #boundaryFrom(id: number, offset: number): Promise<{ offset: number; bytes: number }> {
    try {
      return { offset, bytes: (await this.#options.storage.recordsBefore(id, offset)).bytes };
    } catch (error) {
      if (!(error instanceof DamagedRecordsError && error.isLost && error.to > offset)) throw error;
      return this.#boundaryFrom(id, error.to);
    }
  }
}
