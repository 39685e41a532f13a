/**
 * Damages files as an ageing SD card does: flips a bit, zeroes a sector, cuts a file off, deletes it, or makes a block
 * unreadable. It hits the record files of all servers, and the other files of one server at a time.
 *
 * Invariant: every record keeps one intact copy on a voter. The repairs are what is tested, so a copy that was hit never
 * counts as intact again. No record may then be reported as lost, and in the end every member must have them all.
 */

import { equalBytes } from '../../core/base/bytes.ts';
import { LOGS_MAX } from '../../core/base/limits.ts';
import { Prng } from '../../core/base/prng.ts';
import { TIMED_ENTRY_BYTES, type TimedRecord, timedRecords } from '../../core/base/record-page.ts';
import { findMember } from '../../core/raft/configuration.ts';
import type { Storage } from '../../core/storage/interface.ts';
import { awaitConvergence, HEALING_MS_MAX } from '../checks/progress.ts';
import type { Runner } from '../runner.ts';
import type { ScenarioContext, Steps } from '../scenarios/context.ts';
import type { SimulatedCluster } from '../world/cluster.ts';
import type { Disk, Inode } from '../world/disk.ts';
import { DATA, type ServerProcess } from '../world/server-process.ts';
import type { Nemesis } from './nemesis.ts';

const KINDS = ['flip', 'flip', 'flip', 'zero', 'cut', 'delete', 'unreadable'] as const;
type Kind = (typeof KINDS)[number];

const RECORD_HITS = 24;
const OTHER_HITS = 2;
/** The simulated logs are small, so a real sector would often be the whole file. */
const SECTOR_BYTES = 64;
const HEADER_BYTES = 64;
const RECORD_FILE = new RegExp(`^${DATA}/store/(\\d+)-[\\d-]+\\.(data|index)$`);
const OTHER_FILE = new RegExp(`^${DATA}/(identity|wal/\\d+\\.wal|snapshots/\\d+\\.snapshot)$`);

/** The records [from, to) of a log that a server may have lost. */
interface Hit {
  readonly server: ServerProcess;
  readonly id: number;
  readonly from: number;
  readonly to: number;
}

export class DiskDamage {
  readonly #cluster: SimulatedCluster;
  readonly #runner: Runner;
  /** Its own, so that the damage does not change a seed's other draws. */
  readonly #prng: Prng;
  /** Every record that was applied anywhere, by log id and offset. */
  readonly #records = new Map<number, TimedRecord[]>();
  readonly #hits: Hit[] = [];
  #hasBegun = false;

  constructor(cluster: SimulatedCluster, runner: Runner) {
    this.#cluster = cluster;
    this.#runner = runner;
    this.#prng = new Prng(runner.seed + 2).fork();
  }

  watchStorage(storage: Storage): void {
    const applyFiles = storage.applyFiles.bind(storage);
    storage.applyFiles = (effects, index) => {
      for (const effect of effects) {
        if (effect.type !== 'append') continue;
        const records = this.#records.getOrInsert(effect.id, []);
        records[effect.offset] ??= { data: effect.data.slice(), timeMs: effect.timeMs };
      }
      applyFiles(effects, index);
    };
  }

  /** Schedules the damage within the next `forMs`. */
  begin(nemesis: Nemesis, forMs: number): void {
    const { events, servers } = this.#cluster;
    const prng = this.#prng;
    this.#hasBegun = true;
    for (let number = 0; number < RECORD_HITS + OTHER_HITS; number++) {
      events.after(prng.between(forMs / 10, forMs), null, () => {
        const server = prng.pick(servers.filter(({ starts }) => starts > 0));
        const kind = prng.pick(KINDS);
        const isHit =
          number < RECORD_HITS
            ? nemesis.isSettled && this.#hitRecords(server, kind)
            : nemesis.canLoseDisk(server) && this.#hitOtherFile(server, kind);
        // Otherwise a read, a start or the last check finds the damage.
        if (isHit && prng.chance(0.5))
          events.after(prng.between(0, 500), server.life, () => server.storage?.integrity.check());
      });
    }
  }

  #pickFile({ names }: Disk, pattern: RegExp): readonly [string, Inode] | null {
    const files = [...names].filter(([path, { size }]) => pattern.test(path) && size > 0);
    return files.length === 0 ? null : this.#prng.pick(files);
  }

  #hitRecords(server: ServerProcess, kind: Kind): boolean {
    const file = this.#pickFile(server.disk, RECORD_FILE);
    if (file === null) return false;
    const [path, node] = file;
    const at = this.#prng.between(0, node.size);
    const hit = { server, ...this.#recordsAt(server.disk, path, affectedBytes(kind, at, node)) };
    if (!this.#keepsCopies([...this.#hits, hit])) return false;
    this.#hits.push(hit);
    this.#apply(server, kind, file, at);
    const link = [...server.disk.names].find(([name, linked]) => linked === node && name !== path);
    if (kind === 'delete' && link !== undefined && this.#prng.chance(0.5)) server.disk.name(link[0], null);
    return true;
  }

  /** The records that depend on the bytes [low, high) of a record file. */
  #recordsAt(disk: Disk, path: string, [low, high]: readonly [number, number]): Omit<Hit, 'server'> {
    const [, idText, extension] = RECORD_FILE.exec(path) as RegExpExecArray;
    const id = Number(idText);
    const header = disk.read(path.replace(/data$/, 'index')) ?? new Uint8Array();
    const isHeaderUnknown =
      header.length < HEADER_BYTES ||
      this.#hits.some((it) => it.id === id && it.to === Infinity && it.server.disk === disk);
    if (isHeaderUnknown || (extension === 'index' && low < HEADER_BYTES))
      return { id, from: 0, to: Infinity };
    const first = new DataView(header.buffer, header.byteOffset).getUint32(32, true);
    const records = this.#records.get(id) ?? [];
    const ordinalAt = (offset: number): number => {
      if (extension === 'index') return first + Math.floor((offset - HEADER_BYTES) / TIMED_ENTRY_BYTES);
      let ordinal = first;
      for (let end = 0; (end += records[ordinal]?.data.length ?? Infinity) <= offset;) ordinal++;
      return ordinal;
    };
    // A record also needs the index entry before it.
    return { id, from: ordinalAt(low), to: high === Infinity ? high : ordinalAt(high - 1) + 2 };
  }

  /** Recovery cannot tell damage at the end of the WAL from a torn write, so the last record is spared. */
  #hitOtherFile(server: ServerProcess, kind: Kind): boolean {
    const { disk, storage } = server;
    const file = this.#pickFile(disk, OTHER_FILE);
    if (file === null || storage === null) return false;
    const [path, node] = file;
    const isLast =
      path === `${DATA}/wal/${disk.list(`${DATA}/wal`).findLast((name) => name.endsWith('.wal'))}`;
    const at = this.#prng.between(0, node.size);
    if (isLast && affectedBytes(kind, at, node)[1] > node.lastWriteAt) return false;
    this.#apply(server, kind, file, at);
    disk.isDamaged = true;
    // A start before the rewrite quarantines the data.
    server.diskId = null;
    return true;
  }

  #apply(
    { node: name, disk }: ServerProcess,
    kind: Kind,
    [path, node]: readonly [string, Inode],
    at: number,
  ): void {
    this.#runner.log?.(`fault damage ${kind} at ${name} in ${path} at ${at}`);
    this.#runner.countFault(`damage-${kind}`);
    disk.wasHit = true;
    if (kind === 'flip') node.data[at] = (node.data[at] as number) ^ (1 << this.#prng.between(0, 8));
    else if (kind === 'zero') node.bytes.fill(0, ...affectedBytes(kind, at, node));
    else if (kind === 'cut') disk.truncate(node, at);
    else if (kind === 'delete') disk.name(path, null);
    else node.spoil(at);
  }

  /** Whether every record keeps an intact copy without this server's. */
  canSpare(server: ServerProcess): boolean {
    return this.#keepsCopies(this.#hits, server);
  }

  #keepsCopies(hits: readonly Hit[], without?: ServerProcess): boolean {
    const configuration = this.#cluster.elected?.raft?.configuration;
    const voterCount =
      configuration?.members.filter(({ voter, node }) => voter && node !== without?.node).length ?? 0;
    const keepers = this.#cluster.servers.filter((server) => {
      const member = configuration && findMember(configuration, server.node);
      const inside = server.server?.inside;
      const isDurable = inside !== undefined && inside.raft.durableIndex >= inside.appliedIndex;
      return server !== without && isDurable && member?.voter === true && member.storageId === server.diskId;
    });
    return hits.every(({ id, from, to }) => {
      for (let ordinal = from; ordinal < Math.min(to, (this.#records.get(id)?.length ?? 0) + 1); ordinal++) {
        const isHitOn = (server: ServerProcess): boolean =>
          hits.some((it) => it.server === server && it.id === id && it.from <= ordinal && ordinal < it.to);
        const exists = ordinal < (this.#records.get(id)?.length ?? 0);
        const has = ({ storage }: ServerProcess): boolean => (storage?.fileState(id)?.count ?? 0) > ordinal;
        // A record that is still to come will be on a majority, so it may be hit on one server, unless that is alone.
        const isSafe = exists
          ? keepers.some((server) => has(server) && !isHitOn(server))
          : this.#cluster.servers.filter(isHitOn).length <= 1 && voterCount > 1;
        if (!isSafe) return false;
      }
      return true;
    });
  }

  checkServer({ node, storage }: ServerProcess): void {
    const lost = storage?.integrity.damage.find(({ isLost }) => isLost);
    if (lost !== undefined)
      this.#runner.fail(`${node} reports records ${lost.from} to ${lost.to - 1} of log ${lost.id} as lost`);
  }

  /** Has every member check its disk, and then compares all its records with those that were appended. */
  *checkAllCopies(context: ScenarioContext): Steps {
    if (!this.#hasBegun) return;
    for (const { life, storage } of this.#cluster.servers)
      context.events.soon(life, () => storage?.integrity.check());
    yield* context.advance(1);
    const members = yield* awaitConvergence(context);
    let checkedCount = 0;
    for (const member of members) {
      void this.#compare(member)
        .catch((error: Error) => this.#runner.fail(`after all repairs, ${member.node}: ${error.message}`))
        .then(() => checkedCount++);
    }
    yield* context.advance(HEALING_MS_MAX, () => checkedCount === members.length);
  }

  async #compare({ server, storage }: ServerProcess): Promise<void> {
    for (const { id, start, count } of server?.inside.machine.logsAfter('', LOGS_MAX).logs ?? []) {
      const range = { from: start, to: count, bytesMax: Number.MAX_SAFE_INTEGER };
      const page = await (storage as Storage).readRecords(id, range).catch((error: unknown) => {
        // Retention may have trimmed the log meanwhile.
        if (!(error instanceof RangeError)) throw error;
      });
      if (page === undefined) continue;
      const records = timedRecords(page);
      for (const [at, expected] of (this.#records.get(id) ?? []).slice(start, count).entries()) {
        const found = records[at];
        if (found === undefined || !equalBytes(found.data, expected.data) || found.timeMs !== expected.timeMs)
          throw new Error(`record ${start + at} of log ${id} is ${found ? 'wrong' : 'damaged'}`);
      }
    }
  }
}

/** The bytes [from, to) that the damage affects. If it reaches the end of the file, so it does later appends. */
function affectedBytes(kind: Kind, at: number, { size }: Inode): [number, number] {
  if (kind === 'flip') return [at, at + 1];
  if (kind === 'cut' || kind === 'delete') return [kind === 'cut' ? at : 0, Infinity];
  const unit = kind === 'zero' ? SECTOR_BYTES : 4_096;
  const start = at - (at % unit);
  return [start, kind === 'unreadable' && start + unit >= size ? Infinity : start + unit];
}
