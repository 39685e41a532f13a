/**
 * This server's snapshots: it takes one when one is due (snapshot-schedule.ts), and replaces its whole state when the
 * leader sends one. The transfer between servers is in snapshot-sender.ts and snapshot-receiver.ts.
 *
 * Invariants: a snapshot contains only what is applied and durable here; when a snapshot is saved, the files are
 * exactly as its manifest lists them; one snapshot is saved at a time.
 */

import { assert } from '../../../base/assert.ts';
import type { ByteSource, StreamReader } from '../../../base/byte-streams.ts';
import { LOGS_MAX } from '../../../base/limits.ts';
import type { Logger } from '../../../base/ports.ts';
import type { Steps } from '../../../base/steps.ts';
import {
  FOLLOWER_STUCK_MS,
  LARGE_ENTRIES_AWAIT_MEMBER_MS,
  NO_SPACE_RETRY_MS,
  TRIM_SETTLE_MS,
} from '../../../base/timeouts.ts';
import { decodeConfiguration, encodeConfiguration } from '../../../raft/configuration.ts';
import type { Raft } from '../../../raft/raft.ts';
import type { ServerId } from '../../../raft/types.ts';
import { Machine } from '../../../state-machine/machine.ts';
import type { NewSnapshot, Storage } from '../../../storage/interface.ts';
import type { SnapshotHead } from '../../../wire/peer-codec.ts';
import type { PeerMessage } from '../../../wire/peer-messages.ts';
import { readMachine } from '../../../wire/snapshot-codec.ts';
import type { PauseAwareClock, RealTime } from '../../pause-aware-clock.ts';
import type { DiskAdmission } from '../disk-admission.ts';
import type { SnapshotHost } from '../interface.ts';
import type { Peers } from '../peers/peers.ts';
import type { Policy } from '../policy.ts';
import { type Capture, encodeView, runInTurns } from './capture.ts';
import { bothStatesFitInMemory, type IncomingState, readSpool, spoolState } from './incoming-state.ts';
import { manifestOf, missingBytes, reconcileFiles, trimAhead } from './snapshot-files.ts';
import type { SnapshotTarget } from './snapshot-receiver.ts';
import { type FetchedSnapshot, SnapshotReceiver } from './snapshot-receiver.ts';
import { SnapshotSchedule, stateSizeOf } from './snapshot-schedule.ts';
import type { SnapshotSource } from './snapshot-sender.ts';
import { SnapshotSender } from './snapshot-sender.ts';
import type { Wait } from './state-download.ts';

export interface SnapshotsOptions {
  readonly self: ServerId;
  readonly raft: Raft;
  readonly policy: Policy;
  readonly diskAdmission: DiskAdmission;
  readonly storage: Storage;
  readonly clock: RealTime;
  /** The clock for transfer timeouts. */
  readonly pauseAwareClock: PauseAwareClock;
  readonly logger: Logger;
  /** After this many log entries a snapshot of a small state is due. */
  readonly afterEntries: number;
  readonly peers: Pick<Peers, 'send'>;
  readonly replica: SnapshotHost;
  readonly onFatal: (error: Error) => void;
}

/**
 * How many bytes of applied entries stay in memory when the Raft log is too long to keep whole. A follower that lags by
 * less needs no snapshot.
 */
const LOG_IN_MEMORY_BYTES = 24 * 1_048_576;
/** Beside a small state, the log in memory shrinks to this size, plus BUSY_LOG_ENTRIES unless the cluster is idle. */
const LOG_IN_MEMORY_BYTES_MIN = 1_048_576;
const BUSY_LOG_ENTRIES = 5_000;
/** Those entries may take this part of LOG_IN_MEMORY_BYTES. A process keeps much of its peak memory after the load. */
const BUSY_LOG_FRACTION = 1 / 8;

export class Snapshots implements SnapshotSource, SnapshotTarget<IncomingState> {
  readonly #options: SnapshotsOptions;
  readonly #schedule: SnapshotSchedule;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver<IncomingState>;
  /** The commit index at startup. Until it is applied, the state is incomplete, so it is neither measured nor saved. */
  readonly #recoveredIndex: number;
  /** The state machine's `replayCost` at the last snapshot. A machine that is loaded from one starts at 0. */
  #savedReplayCost = 0;
  /** The applied index at which this server last shortened its log for idleness. */
  #idleIndex = 0;
  #saving = false;
  #measuring = false;
  #trimmedAt = Number.NEGATIVE_INFINITY;
  #rewrittenAt = Number.NEGATIVE_INFINITY;
  #isStateless = false;
  /**
   * How much smaller the offered state is than the local one. The snapshot's records may use that much of the reserved
   * space.
   */
  #stateShrinkBytes = 0;
  /** How many captures and installations need the state machine to stay as it is. */
  #freezeCount = 0;
  /** Followers with a full disk that lack committed entries: each one's match index, and since when it is unchanged. */
  #stuck = new Map<string, { readonly matchIndex: number; readonly since: number }>();

  constructor(options: SnapshotsOptions) {
    this.#options = options;
    const { self, raft, storage, pauseAwareClock, logger, peers, clock, afterEntries, replica } = options;
    this.#recoveredIndex = raft.commitIndex;
    this.#schedule = new SnapshotSchedule({
      storage,
      clock,
      afterEntries,
      stateSize: () => stateSizeOf(replica.machine),
    });
    const transfer = { self, storage, clock: pauseAwareClock, logger, peers };
    this.#sender = new SnapshotSender({ ...transfer, source: this });
    this.#receiver = new SnapshotReceiver<IncomingState>({ ...transfer, target: this });
  }

  get term(): number {
    return this.#options.raft.term;
  }

  get appliedIndex(): number {
    return this.#options.replica.appliedIndex;
  }

  get saving(): boolean {
    return this.#saving;
  }

  termAt(index: number): number | null {
    return this.#options.raft.log.term(index);
  }

  finished(node: string, index: number | null): void {
    this.#options.raft.snapshotFinished(node, index);
  }

  get isFetching(): boolean {
    return this.#receiver.isFetching;
  }

  /** True while the leader's snapshot replaces this server's state. Nothing may be appended meanwhile. */
  get installing(): boolean {
    return this.#receiver.installing;
  }

  /**
   * True after the old state's tables were dropped and before the leader's state is loaded. No request may be served
   * meanwhile.
   */
  get isStateless(): boolean {
    return this.#isStateless;
  }

  /** Takes a snapshot of the applied state, for a follower or for a backup. */
  async take(): Promise<Capture> {
    const { replica } = this.#options;
    const writtenBefore = replica.valueBytesWritten;
    const head = this.#head();
    return {
      ...head,
      machine: await this.#encode(),
      overwrittenBytes: () => replica.valueBytesWritten - writtenBefore,
    };
  }

  /** Offers a snapshot to a member that lacks compacted entries. */
  offer(node: string): void {
    this.#sender.begin(node);
  }

  /** The process of this member has ended. */
  forget(node: string): void {
    this.#sender.forget(node);
  }

  receive(message: PeerMessage): void {
    const { raft, clock } = this.#options;
    switch (message.type) {
      case 'snapshot-offer':
        // Only the leader of the current term may offer a snapshot.
        if (message.term === raft.term && message.from.node === raft.leader) this.#receiver.receive(message);
        return;
      case 'snapshot-part':
      case 'records-part':
        return this.#receiver.receive(message);
      case 'snapshot-fetch':
      case 'records-fetch':
      case 'snapshot-result':
        if (raft.role === 'leader') this.#sender.receive(message);
        return;
      case 'committed':
        return raft.learnCommitted({ index: message.index, term: message.entryTerm }, clock.now());
      default:
        return;
    }
  }

  /** Called regularly. Retries offers and requests, measures the state, and shortens the log in memory. */
  tick(isUnused = false): void {
    const { storage, replica, onFatal } = this.#options;
    this.#sender.tick();
    this.#receiver.tick();
    this.#offerToStuckFollowers();
    if (storage.spool.length > 0 && !this.#receiver.isFetching) storage.spool.clear().catch(onFatal);
    this.saveIfDue();
    if (this.installing || replica.appliedIndex < this.#recoveredIndex) return;
    if (!this.#saving && !this.#measuring && this.#schedule.needsMeasuring) {
      this.#measuring = true;
      void this.#encode().then(() => {
        this.#measuring = false;
      });
    }
    this.#shortenLog(isUnused);
  }

  /** A follower that lacks the dropped entries needs a snapshot, so the larger the state, the more of them stay. */
  #shortenLog(isUnused: boolean): void {
    const { raft, clock, replica, afterEntries } = this.#options;
    const { appliedIndex } = replica;
    if (appliedIndex === this.#idleIndex) return;
    // A small `afterEntries` shortens the log in memory too.
    const bytesMax = Math.min(LOG_IN_MEMORY_BYTES, afterEntries * 1_024);
    const bytesMin = Math.min(bytesMax, Math.max(LOG_IN_MEMORY_BYTES_MIN, this.#schedule.stateBytes));
    if (isUnused) this.#idleIndex = appliedIndex;
    else if (this.#schedule.outgrowsMemory(appliedIndex - raft.snapshotIndex))
      raft.forget(appliedIndex, bytesMax, clock.now());
    raft.forget(isUnused ? appliedIndex : appliedIndex - BUSY_LOG_ENTRIES, bytesMin, clock.now());
    const busyBytes = bytesMin + BUSY_LOG_FRACTION * bytesMax;
    raft.forget(appliedIndex, busyBytes, clock.now(), LARGE_ENTRIES_AWAIT_MEMBER_MS);
  }

  /**
   * A follower with a full disk refuses entries that grow its data (disk-admission.ts), so a later deletion never
   * reaches it. Offers it a snapshot, which covers both the refused entries and the deletion.
   */
  #offerToStuckFollowers(): void {
    const { raft, clock } = this.#options;
    const now = clock.now();
    const previouslyStuck = this.#stuck;
    this.#stuck = new Map();
    for (const { node } of raft.configuration.members) {
      const progress = raft.progress(node);
      if (progress === null || progress.state === 'snapshot' || raft.liveness(node, now) === 'down') continue;
      const { matchIndex } = progress;
      if (!this.#options.diskAdmission.isLowOnSpace(node) || matchIndex >= raft.commitIndex) continue;
      const previous = previouslyStuck.get(node);
      const stuck = previous?.matchIndex === matchIndex ? previous : { matchIndex, since: now };
      this.#stuck.set(node, stuck);
      if (now - stuck.since >= FOLLOWER_STUCK_MS && !this.#sender.isServing(node)) this.#sender.begin(node);
    }
  }

  /** Called on loss of leadership. Withdraws all offers; the next leader sends the followers what they lack. */
  stopServing(): void {
    this.#sender.clear();
  }

  /**
   * Saves a snapshot if one is due, and reserves disk space for the next one. Called after every turn of the event
   * loop.
   */
  saveIfDue(): void {
    const { raft, storage, replica, clock, onFatal } = this.#options;
    if (this.installing || replica.hasEnded || replica.appliedIndex < this.#recoveredIndex) return;
    storage.expectSnapshot(this.#schedule.stateBytes);
    const replayCost = replica.machine.replayCost - this.#savedReplayCost;
    if (this.#saving) return;
    const rewrites = this.#isRewriteDue;
    if (!rewrites && !this.#schedule.isDue(replica.appliedIndex - raft.snapshotIndex, replayCost)) return;
    const head = this.#head();
    const logs = manifestOf(storage, head.logs);
    if (logs === null) return;
    this.#saving = true;
    if (rewrites) this.#rewrittenAt = clock.now();
    this.#save({
      ...head,
      logs,
      ...(rewrites && { laterEntries: raft.log.slice(head.index + 1, raft.log.lastIndex + 1) }),
    })
      .catch((error: unknown) => onFatal(error instanceof Error ? error : new Error(String(error))))
      .finally(() => {
        this.#saving = false;
      });
  }

  /** Whether to replace a damaged WAL, snapshot or identity now. Only uncommitted entries may be written again. */
  get #isRewriteDue(): boolean {
    const { raft, storage, clock, replica } = this.#options;
    if (!storage.integrity.needsRewrite || clock.now() - this.#rewrittenAt < NO_SPACE_RETRY_MS) return false;
    return replica.appliedIndex > 0 && replica.appliedIndex === raft.commitIndex;
  }

  /**
   * Saves a snapshot, then compacts the log. If the disk has no room for the snapshot, the log stays as it is. If other
   * servers were faster, applied entries may not be durable here yet. The storage makes them durable before the
   * snapshot.
   */
  async #save(head: Omit<NewSnapshot, 'machine'>): Promise<void> {
    const { raft, storage, clock, logger, replica } = this.#options;
    const { replayCost } = replica.machine;
    const saved = await storage.saveSnapshot({ ...head, machine: this.#encode() });
    if (saved) this.#savedReplayCost = replayCost;
    if (!storage.integrity.needsRewrite) this.#rewrittenAt = Number.NEGATIVE_INFINITY;
    this.#schedule.recordAttempt(saved);
    if (replica.hasEnded) return;
    if (saved) return raft.compact(head.index, clock.now());
    logger.log('warn', 'the disk has no room for a snapshot, so deleted data stays on it', {
      neededBytes: this.#schedule.stateBytes,
      do: 'delete other files on this disk until that much is free',
    });
  }

  #head(): SnapshotHead {
    const { raft, replica } = this.#options;
    const index = replica.appliedIndex;
    const term = raft.log.term(index);
    assert(term !== null, () => `the log has no entry ${index}`);
    const configuration = encodeConfiguration(raft.log.configurationAt(index));
    return { index, term, configuration, logs: replica.machine.logsAfter('', LOGS_MAX).logs };
  }

  /** Encodes the state as it is now. */
  async #encode(): Promise<ByteSource> {
    const machine = this.#options.replica.machine;
    const extent = stateSizeOf(machine);
    const source = await encodeView(machine.view(), this.#options.clock, () => this.#freeze());
    if (machine === this.#options.replica.machine) this.#schedule.measured(extent, source.length);
    return source;
  }

  /** Suspends applying entries until the returned function is called. Heartbeats and renewals continue. */
  #freeze(): () => void {
    const { raft, replica } = this.#options;
    this.#freezeCount += 1;
    raft.installing = true;
    return () => {
      this.#freezeCount -= 1;
      raft.installing = this.#freezeCount > 0;
      replica.processReady();
    };
  }

  /** Whether this server can read the leader's snapshot and has space for it. Tries to free space if not. */
  accepts({ configuration, logs }: SnapshotHead, stateBytes: number): boolean {
    const { storage, diskAdmission, clock, replica } = this.#options;
    const decoded = decodeConfiguration(configuration);
    if (decoded.ok && !replica.supports(decoded.value)) return false;
    // The reserved disk space already covers a state as large as this server's own.
    const addedBytes = Math.max(0, stateBytes - this.#schedule.stateBytes);
    this.#stateShrinkBytes = Math.max(0, this.#schedule.stateBytes - stateBytes);
    const { bytesMin, bytesMax } = missingBytes(storage, logs);
    const fits = bytesMax + addedBytes <= diskAdmission.followerFreeBytes;
    storage.requestSpace(fits ? 0 : bytesMax + addedBytes);
    if (fits) return true;
    // Trimmed records free their space only after a local snapshot, which is impossible once the fetch has changed the
    // files. So trim first, and refuse the offer until that snapshot is saved.
    if (trimAhead(storage, logs)) this.#trimmedAt = clock.now();
    if (clock.now() - this.#trimmedAt < TRIM_SETTLE_MS) return false;
    const canFree =
      storage.replacedBytes > 0 && manifestOf(storage, replica.machine.logsAfter('', LOGS_MAX).logs);
    return !canFree && this.hasRoom(bytesMin + addedBytes);
  }

  hasRoom(bytes: number): boolean {
    const { diskAdmission, logger } = this.#options;
    const freeBytes = diskAdmission.snapshotFreeBytes(this.#schedule.stateBytes);
    const availableBytes = Math.floor(freeBytes + this.#stateShrinkBytes);
    if (bytes <= availableBytes) return true;
    logger.log('warn', 'the disk has no room for the leader’s snapshot', {
      missingBytes: bytes - availableBytes,
      do: 'delete or trim a log, or free space on this disk',
    });
    return false;
  }

  /**
   * Replaces the state with the leader's snapshot, whose records are already in the files. Resolves to false on
   * failure.
   */
  async install({ state, ...head }: FetchedSnapshot<IncomingState>): Promise<boolean> {
    const { raft, policy, storage, clock, replica, onFatal } = this.#options;
    const { index, term } = head;
    // A candidate may win before the snapshot is written, and a leader's log must not be replaced.
    const isFollowing = raft.role === 'follower' || raft.role === 'learner';
    if (
      !isFollowing ||
      index <= replica.appliedIndex ||
      replica.hasEnded ||
      !reconcileFiles(storage, head.logs)
    )
      return false;
    const configuration = decodeConfiguration(head.configuration);
    assert(
      configuration.ok,
      () => `the leader's snapshot at index ${index} has a configuration that cannot be decoded`,
    );
    this.#saving = true;
    const thaw = this.#freeze();
    // This server must not become leader while its log is being replaced: it would have forgotten committed entries.
    policy.reportDisk(false);
    try {
      const source = state === 'spooled' ? storage.spool : encodeView(state, clock, () => () => {});
      const saved = await storage.saveSnapshot({ ...head, machine: source });
      if (!saved || replica.hasEnded) return false;
      const machine = await this.#load(state);
      this.#schedule.measured(stateSizeOf(machine), (await source).length);
      if (replica.hasEnded) return false;
      storage.requestSpace(0);
      this.#savedReplayCost = 0;
      replica.replace({ index, term, configuration: configuration.value, machine });
      return true;
    } catch (error) {
      if (!replica.hasEnded) onFatal(error as Error);
      return false;
    } finally {
      this.#saving = false;
      this.#isStateless = false;
      thaw();
    }
  }

  /**
   * Decodes the leader's state in memory, or spools it to disk if two states do not fit in memory. Spooling needs disk
   * space in addition to the snapshot itself; without that space, the state is decoded in memory regardless.
   */
  readState(input: StreamReader, wait: Wait): Steps<IncomingState | null> {
    const { replica, storage, diskAdmission, onFatal } = this.#options;
    // Unlike the log and the records, the spool cannot use the reserve.
    const freeBytes = Math.min(diskAdmission.followerFreeBytes, storage.room.bytes);
    if (bothStatesFitInMemory(replica.machine, input.remaining) || freeBytes < 2 * input.remaining)
      return readMachine(input, (key) => replica.machine.kv.get(key)?.value);
    return spoolState(input, storage.spool, (promise) => wait(promise.catch(onFatal)));
  }

  async #load(state: IncomingState): Promise<Machine> {
    const { replica, storage, clock } = this.#options;
    if (state !== 'spooled') return runInTurns(Machine.load(state), clock);
    this.#isStateless = true;
    replica.dropTables();
    return runInTurns(Machine.load(await readSpool(storage.spool, clock)), clock);
  }
}
