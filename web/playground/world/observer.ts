/**
 * Samples a simulated cluster after each event and reports the changes that the page draws. It has no effect on the
 * run: the trace is the same with and without it.
 */

import type { Raft } from '#core/raft/raft.ts';
import type { LogEntry } from '#core/raft/types.ts';
import type { Storage } from '#core/storage/interface.ts';
import type { Events } from '#sim/world/events.ts';
import type { Network } from '#sim/world/network.ts';
import { DATA, type ServerProcess } from '#sim/world/server-process.ts';
import type { Person } from './client.ts';
import { KEY, LOG } from './client.ts';
import { sayDatagram, sayEntry } from './labels.ts';
import { Outcomes } from './outcomes.ts';
import type { ClientView, LocksView, LogView, MomentKind, News, ServerView } from './view.ts';

/** The page shows the newest entries only. */
const ENTRIES_SHOWN = 60;
/** A disk whose fsync takes at least this long is shown as slow. */
const SLOW_MS = 100;
const FILE = `${DATA}/files/${LOG}`;
const text = new TextDecoder();
const NO_LOG: LogView = { from: 1, terms: [] };

const DOWN: ServerView = {
  state: 'down',
  role: 'follower',
  term: 0,
  leader: '',
  votedFor: '',
  timerFrom: 0,
  timerUntil: 0,
  log: NO_LOG,
  lastIndex: 0,
  durableIndex: 0,
  commitIndex: 0,
  appliedIndex: 0,
  isDiskFull: false,
  isDiskSlow: false,
  fullFollowers: 0,
};

export interface Observed {
  readonly events: Pick<Events, 'now' | 'latest'>;
  readonly network: Network;
  readonly servers: readonly ServerProcess[];
  readonly people: readonly Person[];
  readonly cuts: ReadonlySet<string>;
  /** The names of hosts that are neither servers nor playground clients, by IP address. */
  readonly hostNames?: ReadonlyMap<string, string>;
}

interface Known {
  view: ServerView;
  storage: Storage | null;
  votedFor: string;
  electionAt: number;
  timerFrom: number;
  /** The last entry of `view.log`. */
  last: string;
}

type Untimed = News extends infer One ? (One extends News ? Omit<One, 'at' | 'isQuiet'> : never) : never;

export class Observer {
  /** Whether the pending updates include a non-routine change, and whether they include an entry for the event list. */
  hasStep = false;
  hasMoment = false;
  readonly #observed: Observed;
  readonly #known = new Map<string, Known>();
  readonly #clients = new Map<string, string>();
  readonly #entries = new Set<string>();
  readonly #names = new Map<string, string>();
  readonly #outcomes = new Outcomes();
  #locks = '';
  #cuts = '';
  #leader = '';
  #news: News[] = [];

  constructor(observed: Observed) {
    this.#observed = observed;
    for (const { node, address } of observed.servers) this.#names.set(address, node);
    observed.network.onSent = (datagram, { from, to }, arrivesAt) => {
      const { now } = observed.events;
      const isLost = arrivesAt === null;
      const usualMs = observed.network.latencyMs[1];
      const view = {
        from: this.#nameOf(from),
        to: this.#nameOf(to),
        at: now,
        isLost,
        until: arrivesAt ?? now + usualMs,
        ...sayDatagram(datagram),
      };
      const isQuiet = view.kind === 'heartbeat' || view.kind === 'hello';
      this.#add({ type: 'flight', view }, isQuiet);
    };
  }

  #nameOf(address: string): string {
    const known = this.#names.get(address);
    if (known !== undefined) return known;
    const host = address.slice(0, address.lastIndexOf(':'));
    const number = /^10\.1\.0\.(\d+)$/.exec(host)?.[1];
    const person = this.#observed.people[Number(number) - 1];
    const name = person?.name ?? (number === undefined ? host : `c${number}`);
    this.#names.set(address, name);
    return name;
  }

  /** Returns the updates since the last call. */
  take(): readonly News[] {
    const news = this.#news;
    this.#news = [];
    this.hasStep = false;
    this.hasMoment = false;
    return news;
  }

  #add(news: Untimed, isQuiet = false): void {
    const at = this.#observed.events.now;
    if (!isQuiet) this.hasStep = true;
    this.#news.push(isQuiet ? { ...news, at, isQuiet } : { ...news, at });
  }

  tell(kind: MomentKind, words: string): void {
    const at = this.#observed.events.now;
    this.#add({ type: 'moment', view: { at, kind, words } });
    this.hasMoment = true;
  }

  /** Samples only the process that ran the last event, because nothing else can have changed. */
  lookAtLatest(): void {
    const { latest } = this.#observed.events;
    if (latest === null) return;
    const server = this.#observed.servers.find(({ node }) => node === latest.name);
    if (server !== undefined) {
      this.#lookAt(server);
      if (server.server?.inside.raft.serving === true) this.#lookAtLocks();
    }
    const person = this.#observed.people.find(({ name }) => name === latest.name);
    if (person !== undefined) this.#lookAtClient(person);
  }

  /** Samples everything, after an intervention. */
  look(): void {
    for (const server of this.#observed.servers) this.#lookAt(server);
    for (const person of this.#observed.people) this.#lookAtClient(person);
    this.#lookAtLocks();
    const cuts = [...this.#observed.cuts];
    if (cuts.join() === this.#cuts) return;
    this.#cuts = cuts.join();
    this.#add({ type: 'cuts', view: cuts });
  }

  // --- servers -------------------------------------------------------------------------------------------------------

  #lookAt(process: ServerProcess): void {
    let known = this.#known.get(process.node);
    if (known === undefined) {
      known = { view: DOWN, storage: null, votedFor: '', electionAt: 0, timerFrom: 0, last: '' };
      this.#known.set(process.node, known);
      this.#add({ type: 'server', node: process.node, view: DOWN });
    }
    if (process.storage !== null && process.storage !== known.storage)
      this.#watchVotes(process.storage, known);
    const view = this.#viewOf(process, known);
    if (isSame(view, known.view)) return;
    const isQuiet = isSame(view, { ...known.view, timerFrom: view.timerFrom, timerUntil: view.timerUntil });
    this.#compare(process.node, known.view, view);
    known.view = view;
    this.#add({ type: 'server', node: process.node, view }, isQuiet);
  }

  /** Raft does not expose its vote, so intercept it on its way to disk. A vote is persisted before it is sent. */
  #watchVotes(storage: Storage, known: Known): void {
    const nameOf = (vote: string | null): string => vote?.split('/')[0] ?? '';
    known.storage = storage;
    known.votedFor = nameOf(storage.recovered.hardState.votedFor);
    const write = storage.write.bind(storage);
    storage.write = (change) => {
      if (change.hardState !== undefined) known.votedFor = nameOf(change.hardState.votedFor);
      return write(change);
    };
  }

  #viewOf(process: ServerProcess, known: Known): ServerView {
    const before = known.view;
    const { life, server } = process;
    if (life === null)
      return { ...before, state: 'down', role: 'follower', leader: '', timerFrom: 0, timerUntil: 0 };
    if (server === null) return { ...before, state: life.paused ? 'paused' : 'starting', role: 'follower' };
    const { raft, appliedIndex } = server.inside;
    const { now } = this.#observed.events;
    const isLeader = raft.role === 'leader';
    const electionAt = isLeader ? 0 : raft.nextTickAt;
    if (electionAt !== known.electionAt) {
      known.electionAt = electionAt;
      known.timerFrom = isLeader ? 0 : now;
    }
    const { log } = raft;
    const last = `${process.starts} ${log.lastIndex} ${log.lastTerm} ${log.snapshotIndex}`;
    const isSameLog = last === known.last;
    known.last = last;
    return {
      state: life.paused ? 'paused' : 'up',
      role: raft.role,
      term: raft.term,
      leader: raft.leader ?? '',
      votedFor: known.votedFor,
      timerFrom: known.timerFrom,
      // The server's clock runs at nearly the simulator's rate, so only the remaining time needs converting.
      timerUntil: isLeader
        ? 0
        : known.timerFrom === now
          ? now + this.#leftMs(process, electionAt)
          : before.timerUntil,
      log: isSameLog ? before.log : this.#logOf(log),
      lastIndex: log.lastIndex,
      durableIndex: raft.durableIndex,
      commitIndex: raft.commitIndex,
      appliedIndex,
      isDiskFull: process.isDiskFull,
      isDiskSlow: process.disk.syncMs[0] >= SLOW_MS,
      fullFollowers: isLeader ? this.#fullFollowers(raft) : 0,
    };
  }

  #fullFollowers(raft: Raft): number {
    return this.#observed.servers.filter(({ node }) => raft.progress(node)?.disk.roomy === false).length;
  }

  /** A server's clock is offset by 1,000 ms per start (ServerProcess), and stops while the server is suspended. */
  #leftMs(process: ServerProcess, at: number): number {
    return Math.max(0, at - 1_000 * process.starts - this.#observed.events.now);
  }

  #logOf(log: NonNullable<ServerProcess['server']>['inside']['raft']['log']): LogView {
    const from = Math.max(log.snapshotIndex + 1, log.lastIndex - ENTRIES_SHOWN + 1);
    const entries = log.slice(from, log.lastIndex + 1);
    for (const entry of entries) {
      const key = `${entry.index}.${entry.term}`;
      if (this.#entries.has(key)) continue;
      this.#entries.add(key);
      const view = { index: entry.index, term: entry.term, ...sayEntry(entry), refusedAt: null };
      this.#add({ type: 'entry', view });
    }
    return { from, terms: entries.map(({ term }) => term) };
  }

  #compare(node: string, before: ServerView, view: ServerView): void {
    if (view.role === 'leader' && (before.role !== 'leader' || before.term !== view.term))
      this.tell('leader', `${node} becomes leader of term ${view.term}`);
    if (view.role === 'candidate' && (before.role !== 'candidate' || before.term !== view.term))
      this.tell('fault', `${node} requests votes in term ${view.term}`);
    if (view.fullFollowers > before.fullFollowers)
      this.tell(
        'fault',
        `${node} learns of ${view.fullFollowers === 1 ? 'a full disk' : `${view.fullFollowers} full disks`}`,
      );
    if (view.state === 'down' && before.state !== 'down') this.tell('fault', `${node} is down`);
    if (view.state === 'paused' && before.state !== 'paused') this.tell('fault', `${node} is paused`);
    if (view.state === 'up' && before.state !== 'up' && before.term > 0)
      this.tell('recovered', `${node} is up again`);
  }

  // --- clients and locks ---------------------------------------------------------------------------------------------

  #lookAtClient(person: Person): void {
    const { view } = person;
    const shown = JSON.stringify(view);
    const before = this.#clients.get(person.name);
    if (shown === before) return;
    this.#clients.set(person.name, shown);
    this.#add({ type: 'client', name: person.name, view });
    if (before !== undefined) this.#compareClient(person.name, JSON.parse(before) as ClientView, view);
  }

  #compareClient(name: string, before: ClientView, view: ClientView): void {
    if (view.isAsleep !== before.isAsleep) {
      if (view.isAsleep) this.tell('fault', `${name} falls asleep`);
      else this.tell('recovered', `${name} wakes up`);
    }
    if (view.told === null || view.told.number === before.told?.number) return;
    const { words, isGood } = view.told;
    this.tell(isGood === true ? 'good' : 'bad', `${name}: ${words}`);
  }

  #lookAtLocks(): void {
    let best: ServerProcess | null = null;
    for (const process of this.#observed.servers) {
      const raft = process.server?.inside.raft;
      if (raft?.serving !== true) continue;
      if (best === null || raft.term > (best.server?.inside.raft.term ?? 0)) best = process;
    }
    const inside = best?.server?.inside;
    if (best === null || inside === undefined) return;
    const fileBytes = best.disk.read(FILE)?.length ?? 0;
    this.#judge(inside.raft);
    const key = `${best.node} ${inside.raft.term} ${inside.appliedIndex} ${fileBytes}`;
    if (key === this.#leader) return;
    this.#leader = key;
    const view = this.#locksOf(best, inside);
    const shown = JSON.stringify(view);
    if (shown === this.#locks) return;
    this.#locks = shown;
    this.#add({ type: 'locks', view });
  }

  /**
   * Marks the entries that the state machine rejected. This needs the whole log, which only a scene's cluster retains.
   */
  #judge({ log, commitIndex }: Raft): void {
    if (this.#observed.people.length === 0) return;
    for (const index of this.#outcomes.follow(log, commitIndex)) {
      const [entry] = log.slice(index, index + 1) as [LogEntry];
      const view = { index, term: entry.term, ...sayEntry(entry), refusedAt: this.#observed.events.now };
      this.#add({ type: 'entry', view });
    }
  }

  #clientOf(session: number): string {
    return this.#observed.people.find(({ sessions }) => sessions.has(session))?.name ?? `session ${session}`;
  }

  #locksOf(process: ServerProcess, inside: NonNullable<ServerProcess['server']>['inside']): LocksView {
    const { machine } = inside;
    const locks = Array.from(machine.locks(), ({ lock, grants, waiters }) => ({
      lock,
      holders: grants.map(({ session, token }) => ({ client: this.#clientOf(session), token })),
      queue: waiters.map(({ session }) => this.#clientOf(session)),
    }));
    return {
      leader: process.node,
      locks,
      records: this.#recordsOf(process),
      value: machine.kv.get(KEY)?.value ?? '',
    };
  }

  /** Each record that a client appends is a line of the log's plain file. */
  #recordsOf({ disk }: ServerProcess): readonly string[] {
    const file = disk.read(FILE);
    return file === null || file.length === 0 ? [] : text.decode(file).trimEnd().split('\n');
  }
}

function isSame(one: ServerView, other: ServerView): boolean {
  for (const name of Object.keys(one) as (keyof ServerView)[]) if (one[name] !== other[name]) return false;
  return true;
}
