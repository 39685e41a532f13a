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
import type { SimClient } from './client.ts';
import { KEY, LOG } from './client.ts';
import { describeDatagram, describeEntry } from './labels.ts';
import { Outcomes } from './outcomes.ts';
import type { ClientView, HighlightKind, LocksView, LogView, ServerView, Update } from './view.ts';

/** The number of Raft log entries that are reported per server, counted from the newest. */
const ENTRIES_SHOWN = 60;
/** A disk whose fsync takes at least this long is shown as slow. */
const SLOW_FSYNC_MS_MIN = 100;
const FILE = `${DATA}/files/${LOG}`;
const decoder = new TextDecoder();
const NO_LOG: LogView = { from: 1, terms: [] };

const DOWN: ServerView = {
  state: 'down',
  role: 'follower',
  term: 0,
  leader: '',
  votedFor: '',
  timerFrom: 0,
  timerUntil: 0,
  loyalUntil: 0,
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
  readonly clients: readonly SimClient[];
  readonly cuts: ReadonlySet<string>;
  /** The names of hosts that are neither servers nor playground clients, by IP address. */
  readonly hostNames?: ReadonlyMap<string, string>;
}

interface TrackedServer {
  view: ServerView;
  storage: Storage | null;
  votedFor: string;
  electionAt: number;
  timerFrom: number;
  /** Identifies the end of the log that `view.log` shows, so that a change can be detected. */
  last: string;
}

type Untimed = Update extends infer One
  ? One extends Update
    ? Omit<One, 'at' | 'isRoutine'>
    : never
  : never;

export class Observer {
  /** Whether the pending updates include a non-routine change, and whether they include an entry for the event list. */
  hasStep = false;
  hasHighlight = false;
  readonly #observed: Observed;
  readonly #tracked = new Map<string, TrackedServer>();
  readonly #clients = new Map<string, string>();
  readonly #entries = new Set<string>();
  readonly #names = new Map<string, string>();
  readonly #outcomes = new Outcomes();
  #locksJson = '';
  #cutsKey = '';
  #leaderStateKey = '';
  #updates: Update[] = [];

  constructor(observed: Observed) {
    this.#observed = observed;
    for (const { node, address } of observed.servers) this.#names.set(address, node);
    observed.network.onSent = (datagram, { from, to }, arrivesAt) => {
      const { now } = observed.events;
      const isLost = arrivesAt === null;
      const latencyMs = observed.network.latencyMs[1];
      const view = {
        from: this.#hostName(from),
        to: this.#hostName(to),
        at: now,
        isLost,
        until: arrivesAt ?? now + latencyMs,
        ...describeDatagram(datagram),
      };
      const isRoutine = view.kind === 'heartbeat' || view.kind === 'hello';
      this.#add({ type: 'flight', view }, isRoutine);
    };
  }

  #hostName(address: string): string {
    const tracked = this.#names.get(address);
    if (tracked !== undefined) return tracked;
    const host = address.slice(0, address.lastIndexOf(':'));
    const number = /^10\.1\.0\.(\d+)$/.exec(host)?.[1];
    const client = this.#observed.clients[Number(number) - 1];
    const name = client?.name ?? (number === undefined ? host : `c${number}`);
    this.#names.set(address, name);
    return name;
  }

  /** Returns the updates since the last call. */
  take(): readonly Update[] {
    const updates = this.#updates;
    this.#updates = [];
    this.hasStep = false;
    this.hasHighlight = false;
    return updates;
  }

  #add(updates: Untimed, isRoutine = false): void {
    const at = this.#observed.events.now;
    if (!isRoutine) this.hasStep = true;
    this.#updates.push(isRoutine ? { ...updates, at, isRoutine } : { ...updates, at });
  }

  highlight(kind: HighlightKind, text: string): void {
    const at = this.#observed.events.now;
    this.#add({ type: 'highlight', view: { at, kind, text } });
    this.hasHighlight = true;
  }

  /** Samples only the process that ran the last event, because nothing else can have changed. */
  sampleLatest(): void {
    const { latest } = this.#observed.events;
    if (latest === null) return;
    const server = this.#observed.servers.find(({ node }) => node === latest.name);
    if (server !== undefined) {
      this.#sampleServer(server);
      if (server.raft?.serving === true) this.#sampleLocks();
    }
    const client = this.#observed.clients.find(({ name }) => name === latest.name);
    if (client !== undefined) this.#sampleClient(client);
  }

  /** Samples everything, after an intervention. */
  sampleAll(): void {
    for (const server of this.#observed.servers) this.#sampleServer(server);
    for (const client of this.#observed.clients) this.#sampleClient(client);
    this.#sampleLocks();
    const cuts = [...this.#observed.cuts];
    if (cuts.join() === this.#cutsKey) return;
    this.#cutsKey = cuts.join();
    this.#add({ type: 'cuts', view: cuts });
  }

  // --- servers -------------------------------------------------------------------------------------------------------

  #sampleServer(process: ServerProcess): void {
    let tracked = this.#tracked.get(process.node);
    if (tracked === undefined) {
      tracked = { view: DOWN, storage: null, votedFor: '', electionAt: 0, timerFrom: 0, last: '' };
      this.#tracked.set(process.node, tracked);
      this.#add({ type: 'server', node: process.node, view: DOWN });
    }
    if (process.storage !== null && process.storage !== tracked.storage)
      this.#watchVotes(process.storage, tracked);
    const view = this.#serverView(process, tracked);
    if (isSame(view, tracked.view)) return;
    const isRoutine = isSame(view, {
      ...tracked.view,
      timerFrom: view.timerFrom,
      timerUntil: view.timerUntil,
      loyalUntil: view.loyalUntil,
    });
    this.#highlightServerChanges(process.node, tracked.view, view);
    tracked.view = view;
    this.#add({ type: 'server', node: process.node, view }, isRoutine);
  }

  /** Raft does not expose its vote, so intercept it on its way to disk. A vote is persisted before it is sent. */
  #watchVotes(storage: Storage, tracked: TrackedServer): void {
    const hostName = (vote: string | null): string => vote?.split('/')[0] ?? '';
    tracked.storage = storage;
    tracked.votedFor = hostName(storage.recovered.hardState.votedFor);
    const write = storage.write.bind(storage);
    storage.write = (change) => {
      if (change.hardState !== undefined) tracked.votedFor = hostName(change.hardState.votedFor);
      return write(change);
    };
  }

  #serverView(process: ServerProcess, tracked: TrackedServer): ServerView {
    const before = tracked.view;
    const { life, server } = process;
    if (life === null)
      return { ...before, state: 'down', role: 'follower', leader: '', timerFrom: 0, timerUntil: 0 };
    if (server === null) return { ...before, state: life.paused ? 'paused' : 'starting', role: 'follower' };
    const { raft, appliedIndex } = server.inside;
    const { now } = this.#observed.events;
    const isLeader = raft.role === 'leader';
    const electionAt = isLeader ? 0 : raft.nextTickAt;
    if (electionAt !== tracked.electionAt) {
      tracked.electionAt = electionAt;
      tracked.timerFrom = isLeader ? 0 : now;
    }
    const { log } = raft;
    const last = `${process.starts} ${log.lastIndex} ${log.lastTerm} ${log.snapshotIndex}`;
    const isSameLog = last === tracked.last;
    tracked.last = last;
    return {
      state: life.paused ? 'paused' : 'up',
      role: raft.role,
      term: raft.term,
      leader: raft.leader ?? '',
      votedFor: tracked.votedFor,
      timerFrom: tracked.timerFrom,
      // The server's clock runs at nearly the simulator's rate, so only its offset needs converting.
      timerUntil: isLeader
        ? 0
        : tracked.timerFrom === now
          ? Math.max(now, this.#worldTime(process, electionAt))
          : before.timerUntil,
      loyalUntil: isLeader ? 0 : this.#worldTime(process, raft.leaderAliveUntil),
      log: isSameLog ? before.log : this.#logView(log),
      lastIndex: log.lastIndex,
      durableIndex: raft.durableIndex,
      commitIndex: raft.commitIndex,
      appliedIndex,
      isDiskFull: process.isDiskFull,
      isDiskSlow: process.disk.syncMs[0] >= SLOW_FSYNC_MS_MIN,
      fullFollowers: isLeader ? this.#fullFollowers(raft) : 0,
    };
  }

  #fullFollowers(raft: Raft): number {
    return this.#observed.servers.filter(({ node }) => raft.progress(node)?.disk.roomy === false).length;
  }

  /** A server's clock is offset by 1,000 ms per start (ServerProcess), and stops while the server is suspended. */
  #worldTime(process: ServerProcess, at: number): number {
    return Math.max(0, at - 1_000 * process.starts);
  }

  #logView(log: NonNullable<ServerProcess['server']>['inside']['raft']['log']): LogView {
    const from = Math.max(log.snapshotIndex + 1, log.lastIndex - ENTRIES_SHOWN + 1);
    const entries = log.slice(from, log.lastIndex + 1);
    for (const entry of entries) {
      const key = `${entry.index}.${entry.term}`;
      if (this.#entries.has(key)) continue;
      this.#entries.add(key);
      const view = { index: entry.index, term: entry.term, ...describeEntry(entry), refusedAt: null };
      this.#add({ type: 'entry', view });
    }
    return { from, terms: entries.map(({ term }) => term) };
  }

  #highlightServerChanges(node: string, before: ServerView, view: ServerView): void {
    if (view.role === 'leader' && (before.role !== 'leader' || before.term !== view.term))
      this.highlight('leader', `${node} becomes leader of term ${view.term}`);
    if (view.role === 'candidate' && (before.role !== 'candidate' || before.term !== view.term))
      this.highlight('fault', `${node} requests votes in term ${view.term}`);
    if (view.fullFollowers > before.fullFollowers)
      this.highlight(
        'fault',
        `${node} learns of ${view.fullFollowers === 1 ? 'a full disk' : `${view.fullFollowers} full disks`}`,
      );
    if (view.state === 'down' && before.state !== 'down') this.highlight('fault', `${node} is down`);
    if (view.state === 'paused' && before.state !== 'paused') this.highlight('fault', `${node} is paused`);
    if (view.state === 'up' && before.state !== 'up' && before.term > 0)
      this.highlight('recovered', `${node} is up again`);
  }

  // --- clients and locks ---------------------------------------------------------------------------------------------

  #sampleClient(client: SimClient): void {
    const { view } = client;
    const serialized = JSON.stringify(view);
    const before = this.#clients.get(client.name);
    if (serialized === before) return;
    this.#clients.set(client.name, serialized);
    this.#add({ type: 'client', name: client.name, view });
    if (before !== undefined)
      this.#highlightClientChanges(client.name, JSON.parse(before) as ClientView, view);
  }

  #highlightClientChanges(name: string, before: ClientView, view: ClientView): void {
    if (view.isAsleep !== before.isAsleep) {
      if (view.isAsleep) this.highlight('fault', `${name} falls asleep`);
      else this.highlight('recovered', `${name} wakes up`);
    }
    if (view.lastResult === null || view.lastResult.number === before.lastResult?.number) return;
    const { text, isOk } = view.lastResult;
    this.highlight(isOk === true ? 'good' : 'bad', `${name}: ${text}`);
  }

  #sampleLocks(): void {
    let newestLeader: ServerProcess | null = null;
    for (const process of this.#observed.servers) {
      const raft = process.raft;
      if (raft?.serving !== true) continue;
      if (newestLeader === null || raft.term > (newestLeader.raft?.term ?? 0)) newestLeader = process;
    }
    const inside = newestLeader?.server?.inside;
    if (newestLeader === null || inside === undefined) return;
    const fileBytes = newestLeader.disk.read(FILE)?.length ?? 0;
    this.#markRejected(inside.raft);
    const key = `${newestLeader.node} ${inside.raft.term} ${inside.appliedIndex} ${fileBytes}`;
    if (key === this.#leaderStateKey) return;
    this.#leaderStateKey = key;
    const view = this.#locksView(newestLeader, inside);
    const serialized = JSON.stringify(view);
    if (serialized === this.#locksJson) return;
    this.#locksJson = serialized;
    this.#add({ type: 'locks', view });
  }

  /**
   * Marks the entries that the state machine rejected. This needs the whole log, which only a scene's cluster retains.
   */
  #markRejected({ log, commitIndex }: Raft): void {
    if (this.#observed.clients.length === 0) return;
    for (const index of this.#outcomes.follow(log, commitIndex)) {
      const [entry] = log.slice(index, index + 1) as [LogEntry];
      const view = { index, term: entry.term, ...describeEntry(entry), refusedAt: this.#observed.events.now };
      this.#add({ type: 'entry', view });
    }
  }

  #sessionOwner(session: number): string {
    return this.#observed.clients.find(({ sessions }) => sessions.has(session))?.name ?? `session ${session}`;
  }

  #locksView(process: ServerProcess, inside: NonNullable<ServerProcess['server']>['inside']): LocksView {
    const { machine } = inside;
    const locks = Array.from(machine.locks(), ({ lock, grants, waiters }) => ({
      lock,
      holders: grants.map(({ session, token }) => ({ client: this.#sessionOwner(session), token })),
      queue: waiters.map(({ session }) => this.#sessionOwner(session)),
    }));
    return {
      leader: process.node,
      locks,
      records: this.#readRecords(process),
      value: machine.kv.get(KEY)?.value ?? '',
    };
  }

  /** Each record that a client appends is a line of the log's plain file. */
  #readRecords({ disk }: ServerProcess): readonly string[] {
    const file = disk.read(FILE);
    return file === null || file.length === 0 ? [] : decoder.decode(file).trimEnd().split('\n');
  }
}

function isSame(a: ServerView, b: ServerView): boolean {
  for (const name of Object.keys(a) as (keyof ServerView)[]) if (a[name] !== b[name]) return false;
  return true;
}
