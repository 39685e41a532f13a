/**
 * Enforces retention. The leader checks once a second and proposes each trim as an entry, so that all servers trim the
 * same records. A log that exceeds its size limit loses its older half, so that trims are rare.
 *
 * A trim is decided from the applied state. So none is proposed while a change of the log's limits is in flight: it
 * would be applied after that change, and delete records that the new limits keep.
 *
 * A new leader knows the time only as entries have told it. So while a log has records that will be too old, the leader
 * writes the time now and then. Otherwise the last records of a quiet log would stay for ever where leaders change often.
 */

import { LOG_MARKS_PER_AGE, TIME_TOLD_EVERY_MS } from '../../base/limits.ts';
import type { Clock, Timer } from '../../base/ports.ts';
import type { Command, Keep, LogInfo } from '../../state-machine/commands.ts';
import type { Storage } from '../../storage/interface.ts';
import type { Replicated } from '../replica/offer.ts';
import type { TimeWithLeaders } from './leader-time.ts';

const LOOK_EVERY_MS = 1_000;

/** A log begins at `start`, and the records before had so many bytes. */
interface Trimmed {
  readonly start: number;
  readonly bytes: number;
}

export interface TrimmerOptions extends Pick<Replicated, 'machine' | 'appliedIndex' | 'propose'> {
  readonly storage: Pick<Storage, 'recordsBefore'>;
  readonly clock: Clock;
  readonly time: TimeWithLeaders;
}

function isSame(a: Keep, b: Keep): boolean {
  return a.bytes === b.bytes && a.ageMs === b.ageMs;
}

export class Trimmer {
  readonly #options: TrimmerOptions;
  #timer: Timer | null = null;
  /** Grows when this server begins or ends to lead, so that a look that takes long does not outlive its term. */
  #reign = 0;
  /** The last entry that was proposed. Until it is applied, another look would find the same. */
  #proposedIndex = 0;
  /** What the last look has read, by the log's id. */
  #trimmed = new Map<number, Trimmed>();

  /** The index of the last proposed change of a log's limits, by the log's name, until it is applied. */
  readonly #changes = new Map<string, number>();

  constructor(options: TrimmerOptions) {
    this.#options = options;
  }

  startServing(): void {
    this.stopServing();
    this.#proposedIndex = 0;
    this.#lookSoon();
  }

  stopServing(): void {
    this.#reign += 1;
    this.#timer?.cancel();
    this.#timer = null;
    this.#changes.clear();
  }

  /** The leader has appended a command to its log. */
  proposed(command: Command, index: number): void {
    if (command.type !== 'request') return;
    const operation = command.operation.type === 'once' ? command.operation.operation : command.operation;
    if (operation.type !== 'keep-log') return;
    const { machine, appliedIndex } = this.#options;
    const { log, keep } = operation;
    // A client that keeps repeating the present limits must not keep the log from being trimmed.
    const isChanging = (this.#changes.get(log) ?? 0) > appliedIndex();
    if (isChanging || !isSame(keep, machine().keeps.get(log))) this.#changes.set(log, index);
  }

  #lookSoon(): void {
    const reign = this.#reign;
    this.#timer = this.#options.clock.after(LOOK_EVERY_MS, () => {
      void this.#look(reign).then(() => {
        if (reign === this.#reign) this.#lookSoon();
      });
    });
  }

  async #look(reign: number): Promise<void> {
    const { machine, appliedIndex, time } = this.#options;
    for (const [name, index] of this.#changes) if (index <= appliedIndex()) this.#changes.delete(name);
    if (appliedIndex() < this.#proposedIndex) return;
    const trimmed = this.#trimmed;
    this.#trimmed = new Map();
    const untoldMs = time.now() - machine().timeMs;
    let isTimeDue = false;
    for (const name of [...machine().keeps.names()]) {
      const log = machine().log(name);
      if (log === null || log.start === log.count) continue;
      const keep = machine().keeps.get(name);
      const tooLarge = await this.#tooLargeBefore(log, keep, trimmed.get(log.id));
      if (reign !== this.#reign) return;
      // While the files were read, a client may have changed the limits.
      if (this.#changes.has(name) || !isSame(keep, machine().keeps.get(name))) continue;
      const before = Math.max(machine().keeps.agedBefore(name, time.now()), tooLarge);
      if (before > log.start) this.#propose({ type: 'trim', log: log.id, before });
      const { ageMs } = keep;
      if (ageMs !== undefined)
        isTimeDue ||= untoldMs >= Math.min(ageMs / LOG_MARKS_PER_AGE, TIME_TOLD_EVERY_MS);
    }
    if (isTimeDue) this.#propose(time.told());
  }

  #propose(command: Command): void {
    const proposed = this.#options.propose(command, false);
    if ('index' in proposed) this.#proposedIndex = proposed.index;
  }

  /** Returns 0 if the log is not too large, else the offset from which on it has half of what it may have. */
  async #tooLargeBefore(
    log: LogInfo,
    { bytes: keptBytes }: Keep,
    known: Trimmed | undefined,
  ): Promise<number> {
    if (keptBytes === undefined) return 0;
    const { id, start, count, bytes } = log;
    const bytesBefore = async (offset: number): Promise<number> =>
      (await this.#options.storage.recordsBefore(id, offset)).bytes;
    try {
      // Without this memory each look would read a file for each log.
      const trimmed = known?.start === start ? known : { start, bytes: await bytesBefore(start) };
      this.#trimmed.set(id, trimmed);
      if (bytes - trimmed.bytes <= keptBytes) return 0;
      let low = start;
      // The newest record stays, however large it is.
      let high = count - 1;
      while (low < high) {
        const middle = Math.floor((low + high) / 2);
        if (bytes - (await bytesBefore(middle)) <= keptBytes / 2) high = middle;
        else low = middle + 1;
      }
      return low;
    } catch {
      // A client may have trimmed or deleted the log meanwhile. Otherwise the next look tries again.
      return 0;
    }
  }
}
