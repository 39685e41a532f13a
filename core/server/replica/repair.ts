/**
 * Fetches copies of damaged records from the other members, and gives them copies of theirs. Leadership plays no part:
 * the files hold only committed records, so any server's intact copy is the right one.
 *
 * A sweep goes through all damage, one run of records at a time. It asks the member that helped last, and otherwise all
 * of them. The storage verifies each copy before it uses it.
 *
 * Invariant: records count as lost only after every other member has answered the same request that it lacks them. A
 * member that is down, that runs an older release, or that may still get the records, does not answer.
 */

import type { Logger } from '../../base/ports.ts';
import { DISK_CHECK_EVERY_MS, LOST_RETRY_MS, REPAIR_RETRY_MS } from '../../base/timeouts.ts';
import { isVoter } from '../../raft/configuration.ts';
import type { Raft } from '../../raft/raft.ts';
import type { CopyRequest, DamagedRecords, Integrity } from '../../storage/interface.ts';
import { encodePeerMessage } from '../../wire/peer-codec.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import type { RealTime } from '../pause-aware-clock.ts';
import type { MetricSample } from '../telemetry.ts';
import type { SnapshotHost } from './interface.ts';
import type { Peers } from './peers/peers.ts';
import type { Snapshots } from './snapshots/snapshots.ts';

type Message<T extends PeerMessage['type']> = Extract<PeerMessage, { type: T }>;
export type RepairMessage = Message<'copy-fetch' | 'copy' | 'no-copy'>;

/** A status names the first lost records of this many logs. */
const LOST_LOGS_LISTED_MAX = 8;

export interface RepairOptions {
  readonly raft: Raft;
  readonly integrity: Integrity;
  readonly peers: Pick<Peers, 'send'>;
  readonly replica: Pick<SnapshotHost, 'appliedIndex' | 'hasEnded'>;
  readonly snapshots: Pick<Snapshots, 'isFetching'>;
  readonly clock: RealTime;
  readonly wallClock: () => number;
  readonly logger: Logger;
}

/** A request whose answers are awaited. */
interface Round {
  readonly number: number;
  readonly request: CopyRequest;
  readonly awaited: Set<string>;
  /** The offset up to which each member lacks the records. */
  readonly lacksUntil: Map<string, number>;
  /** Ends the round, with the offset up to which a copy has repaired the records. */
  readonly end: (repairedUntil: number | null) => void;
}

export class Repair {
  readonly #options: RepairOptions;
  #round: Round | null = null;
  #roundCount = 0;
  #lastHelper: string | null = null;
  /** The members that have missed a round of this sweep. They are still asked, but not awaited. */
  readonly #unresponsive = new Set<string>();
  /** The members whose copy is being read or sent. On a slow link, their retries would pile up. */
  readonly #served = new Set<string>();
  #isSweeping = false;
  #sweepDueAt = 0;
  #lostDueAt = 0;
  #checkDueAt = Number.POSITIVE_INFINITY;

  constructor(options: RepairOptions) {
    this.#options = options;
  }

  start(): void {
    const { integrity, clock, wallClock } = this.#options;
    this.#checkDueAt = clock.now() + DISK_CHECK_EVERY_MS;
    integrity.start(wallClock, () => clock.soon(() => this.tick()));
  }

  /** Checks the whole disk now, and tries the lost records again. */
  check(): void {
    const { integrity, clock } = this.#options;
    this.#checkDueAt = clock.now() + DISK_CHECK_EVERY_MS;
    this.#lostDueAt = 0;
    integrity.check();
  }

  /** A member has restarted. Its replay of the WAL may have restored records. */
  forget(): void {
    this.#lostDueAt = 0;
  }

  tick(): void {
    const { integrity, replica, clock, logger } = this.#options;
    const now = clock.now();
    if (replica.hasEnded) return;
    if (now >= this.#checkDueAt && !integrity.report.isChecking) this.check();
    if (this.#isSweeping || now < this.#sweepDueAt) return;
    const retriesLost = now >= this.#lostDueAt;
    if (retriesLost) this.#lostDueAt = now + LOST_RETRY_MS;
    const due = integrity.damage.filter(({ isLost }) => retriesLost || !isLost);
    if (due.length === 0) return;
    this.#isSweeping = true;
    this.#unresponsive.clear();
    this.#sweep(due)
      .catch((error: Error) => logger.log('warn', 'cannot repair records', { problem: error.message }))
      .finally(() => {
        this.#isSweeping = false;
        this.#sweepDueAt = clock.now() + REPAIR_RETRY_MS;
      });
  }

  async #sweep(due: readonly DamagedRecords[]): Promise<void> {
    const { integrity, replica } = this.#options;
    for (const { id, from: first, to } of due) {
      for (let from = first; from < to && !replica.hasEnded;) {
        const next = await integrity.repairLocally(id, { from, to });
        from = typeof next === 'number' ? next : ((await this.#fetch(next)) ?? to);
      }
    }
  }

  get #others(): string[] {
    const { configuration, self } = this.#options.raft;
    return configuration.members.map(({ node }) => node).filter((node) => node !== self.node);
  }

  /** A server that has no leader, or that is catching up, may have an old configuration or none. */
  get #knowsAllMembers(): boolean {
    const { raft, snapshots } = this.#options;
    return raft.leader !== null && isVoter(raft.configuration, raft.self) && !snapshots.isFetching;
  }

  /** Resolves to the offset at which to continue, or to null if no member has answered. */
  async #fetch(request: CopyRequest): Promise<number | null> {
    const { integrity } = this.#options;
    const helper = this.#others.find((node) => node === this.#lastHelper);
    this.#lastHelper = null;
    const lacksUntil = new Map<string, number>();
    const repairedUntil =
      (helper === undefined ? null : await this.#ask([helper], request, lacksUntil)) ??
      (await this.#ask(this.#others, request, lacksUntil));
    if (repairedUntil !== null) return repairedUntil;
    const to = Math.min(request.to, ...lacksUntil.values());
    if (this.#knowsAllMembers && this.#others.every((node) => lacksUntil.has(node)))
      integrity.markLost(request.id, { from: request.from, to });
    else if (lacksUntil.size === 0) return null;
    return to;
  }

  async #ask(
    nodes: readonly string[],
    request: CopyRequest,
    lacksUntil: Round['lacksUntil'],
  ): Promise<number | null> {
    const { raft, peers, replica, clock } = this.#options;
    if (replica.hasEnded) return null;
    const number = ++this.#roundCount;
    const { id: log, from: start, to: end, timedFrom } = request;
    const fetch = { type: 'copy-fetch', from: raft.self, number, index: replica.appliedIndex } as const;
    for (const node of nodes) peers.send(node, encodePeerMessage({ ...fetch, log, start, end, timedFrom }));
    const awaited = new Set(nodes.filter((node) => !this.#unresponsive.has(node)));
    if (awaited.size === 0) return null;
    const { promise, resolve } = Promise.withResolvers<number | null>();
    this.#round = { number, request, awaited, lacksUntil, end: resolve };
    const timer = clock.after(REPAIR_RETRY_MS, () => {
      for (const node of awaited) this.#unresponsive.add(node);
      resolve(null);
    });
    const repairedUntil = await promise;
    timer.cancel();
    this.#round = null;
    return repairedUntil;
  }

  receive(message: RepairMessage): void {
    const { logger } = this.#options;
    if (message.type === 'no-copy') return this.#onNoCopy(message);
    const work = message.type === 'copy' ? this.#onCopy(message) : this.#giveCopy(message);
    work.catch((error: Error) => logger.log('warn', 'cannot copy records', { problem: error.message }));
  }

  #onNoCopy({ from: { node }, number, lacksUntil }: Message<'no-copy'>): void {
    const round = this.#round;
    this.#unresponsive.delete(node);
    if (round?.number !== number || lacksUntil <= round.request.from) return;
    round.lacksUntil.set(node, lacksUntil);
    if (round.awaited.delete(node) && round.awaited.size === 0) round.end(null);
  }

  /** A copy is as good after its round has ended, as it does on a slow link. */
  async #onCopy({ from: { node }, log, run }: Message<'copy'>): Promise<void> {
    this.#unresponsive.delete(node);
    if (!(await this.#options.integrity.install(log, run))) return;
    this.#lastHelper = node;
    const round = this.#round;
    if (round?.request.id === log && round.request.from === run.before.ordinal)
      round.end(run.before.ordinal + run.count);
  }

  async #giveCopy(fetch: Message<'copy-fetch'>): Promise<void> {
    const { raft, integrity, peers, replica, snapshots } = this.#options;
    const { from, number, index, log, start, end, timedFrom } = fetch;
    if (start >= end || this.#served.has(from.node)) return;
    // Records that this server does not store at all are not lost if it merely lags, or has already deleted their log.
    const waitsForSnapshot = replica.appliedIndex < index && snapshots.isFetching;
    this.#served.add(from.node);
    const done = () => void this.#served.delete(from.node);
    const copy = await integrity.readCopy({ id: log, from: start, to: end, timedFrom }).finally(done);
    if (copy === null || replica.hasEnded) return;
    if (!('lacksUntil' in copy)) {
      this.#served.add(from.node);
      peers.send(from.node, encodePeerMessage({ type: 'copy', from: raft.self, log, run: copy }), done);
    } else if (copy.isAbsent !== true || waitsForSnapshot) {
      const { lacksUntil } = copy;
      peers.send(from.node, encodePeerMessage({ type: 'no-copy', from: raft.self, number, lacksUntil }));
    }
  }

  metrics(): MetricSample[] {
    const { integrity, wallClock } = this.#options;
    const { damage, report } = integrity;
    const lost = damage.filter(({ isLost }) => isLost);
    const count = (ranges: readonly DamagedRecords[]) =>
      ranges.reduce((sum, { from, to }) => sum + to - from, 0);
    const age = (name: string, atMs: number | null): MetricSample[] =>
      atMs === null ? [] : [[name, Math.max(0, wallClock() - atMs)]];
    const firstLost = Array.from(
      Map.groupBy(lost, ({ id }) => id).values(),
      ([first]) => first as DamagedRecords,
    );
    return [
      ['damaged_records', count(damage)],
      ['damaged_files', report.damagedFileCount],
      ['lost_records', count(lost)],
      ['disk_repairs', report.repairCount],
      ['disk_checking', Number(report.isChecking)],
      ...age('disk_checked_ago_ms', report.checkedAtMs),
      ...age('disk_repaired_ago_ms', report.repairedAtMs),
      // The log is part of the name, because a metric's value is a number.
      ...firstLost.slice(0, LOST_LOGS_LISTED_MAX).flatMap(({ name, start, from, to }): MetricSample[] => [
        [`lost_log_start.${name}`, start],
        [`lost_from.${name}`, from],
        [`lost_to.${name}`, to],
      ]),
    ];
  }
}
