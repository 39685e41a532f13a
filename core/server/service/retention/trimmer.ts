/**
 * Enforces retention. The leader checks once a second and proposes each trim as an entry, so that all servers trim the
 * same records. A log that exceeds its size limit loses its older half, so that trims are rare.
 *
 * A trim is computed from the applied state, so none is proposed while a retention change is in flight: it would be
 * applied after that change and delete records that the new limits retain.
 *
 * A new leader knows only the cluster time in the log. So while a log has records with an age limit, the leader writes
 * the time periodically. Otherwise frequent leader changes could keep an idle log's records forever.
 */

import { LOG_MARKS_PER_AGE, TIME_ENTRY_INTERVAL_MS } from '../../../base/limits.ts';
import type { Clock, Timer } from '../../../base/ports.ts';
import type { Command, LogInfo, Retention } from '../../../state-machine/commands.ts';
import type { Storage } from '../../../storage/interface.ts';
import type { Proposer, ReplicatedState } from '../../replica/interface.ts';
import type { ClusterTime } from './cluster-time.ts';

const CHECK_EVERY_MS = 1_000;

/** A log's first offset, and the total size of the records before it. */
interface TrimmedPrefix {
  readonly start: number;
  readonly bytes: number;
}

export interface TrimmerOptions {
  readonly replica: Pick<ReplicatedState, 'machine' | 'appliedIndex'>;
  readonly proposer: Proposer;
  readonly storage: Pick<Storage, 'recordsBefore'>;
  readonly clock: Clock;
  readonly time: ClusterTime;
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
  /** The trimmed prefixes read by the last check, by log id. */
  #trimmed = new Map<number, TrimmedPrefix>();

  /** The index of the last proposed change of a log's limits, by the log's name, until it is applied. */
  readonly #retentionChanges = new Map<string, number>();

  constructor(options: TrimmerOptions) {
    this.#options = options;
  }

  startServing(): void {
    this.stopServing();
    this.#proposedIndex = 0;
    this.#scheduleCheck();
  }

  stopServing(): void {
    this.#epoch += 1;
    this.#timer?.cancel();
    this.#timer = null;
    this.#retentionChanges.clear();
  }

  /** Tracks proposed retention changes. */
  proposed(command: Command, index: number): void {
    if (command.type !== 'request') return;
    const operation = command.operation.type === 'once' ? command.operation.operation : command.operation;
    if (operation.type !== 'keep-log') return;
    const { replica } = this.#options;
    const { log, keep } = operation;
    // A client that repeatedly sets the current limits must not block trimming.
    const isChanging = (this.#retentionChanges.get(log) ?? 0) > replica.appliedIndex;
    if (isChanging || !isSameRetention(keep, replica.machine.keeps.get(log)))
      this.#retentionChanges.set(log, index);
  }

  #scheduleCheck(): void {
    const epoch = this.#epoch;
    this.#timer = this.#options.clock.after(CHECK_EVERY_MS, () => {
      void this.#check(epoch).then(() => {
        if (epoch === this.#epoch) this.#scheduleCheck();
      });
    });
  }

  async #check(epoch: number): Promise<void> {
    const { replica, time } = this.#options;
    for (const [name, index] of this.#retentionChanges)
      if (index <= replica.appliedIndex) this.#retentionChanges.delete(name);
    if (replica.appliedIndex < this.#proposedIndex) return;
    const trimmed = this.#trimmed;
    this.#trimmed = new Map();
    const unrecordedMs = time.now() - replica.machine.timeMs;
    let isTimeDue = false;
    for (const name of [...replica.machine.keeps.names()]) {
      const log = replica.machine.log(name);
      if (log === null || log.start === log.count) continue;
      const keep = replica.machine.keeps.get(name);
      const sizeTrimOffset = await this.#sizeTrimOffset(log, keep, trimmed.get(log.id));
      if (epoch !== this.#epoch) return;
      // While the files were read, a client may have changed the limits.
      if (this.#retentionChanges.has(name) || !isSameRetention(keep, replica.machine.keeps.get(name)))
        continue;
      const before = Math.max(replica.machine.keeps.agedBefore(name, time.now()), sizeTrimOffset);
      if (before > log.start) this.#propose({ type: 'trim', log: log.id, before });
      const { ageMs } = keep;
      if (ageMs !== undefined)
        isTimeDue ||= unrecordedMs >= Math.min(ageMs / LOG_MARKS_PER_AGE, TIME_ENTRY_INTERVAL_MS);
    }
    if (isTimeDue) this.#propose(time.toCommand());
  }

  #propose(command: Command): void {
    const proposed = this.#options.proposer.propose(command, false);
    if ('index' in proposed) this.#proposedIndex = proposed.index;
  }

  /** Returns 0 if the log is within its size limit, else the offset that trims it to half the limit. */
  async #sizeTrimOffset(
    log: LogInfo,
    { bytes: limitBytes }: Retention,
    cached: TrimmedPrefix | undefined,
  ): Promise<number> {
    if (limitBytes === undefined) return 0;
    const { id, start, count, bytes } = log;
    const bytesBefore = async (offset: number): Promise<number> =>
      (await this.#options.storage.recordsBefore(id, offset)).bytes;
    try {
      // Without this cache, each check would read one file per log.
      const trimmed = cached?.start === start ? cached : { start, bytes: await bytesBefore(start) };
      this.#trimmed.set(id, trimmed);
      if (bytes - trimmed.bytes <= limitBytes) return 0;
      let low = start;
      // The newest record is always retained, however large it is.
      let high = count - 1;
      while (low < high) {
        const middle = Math.floor((low + high) / 2);
        if (bytes - (await bytesBefore(middle)) <= limitBytes / 2) high = middle;
        else low = middle + 1;
      }
      return low;
    } catch {
      // A client may have trimmed or deleted the log meanwhile. Otherwise the next check retries.
      return 0;
    }
  }
}
