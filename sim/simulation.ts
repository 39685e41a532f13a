/**
 * One simulated run: a cluster, its clients, a fault schedule and the final checks.
 *
 * All randomness comes from the seed, and all time from one event queue. After the faults heal, the clients finish and
 * all servers must converge. The simulation then compares the servers' state machines and files, and checks the history
 * for linearizability.
 */

import { checkHistory, readHistory, type Verdict } from '../checker/index.ts';
import { RefusedError } from '../core/base/errors.ts';
import { SEGMENT_BYTES } from '../core/base/limits.ts';
import { Prng } from '../core/base/prng.ts';
import type { Client } from '../core/client/client.ts';
import { newClusterKey } from '../core/wire/keys.ts';
import { agreed, difference, positions } from './checks/agreement.ts';
import { PromisesToClients } from './checks/client-guarantees.ts';
import { Invariants } from './checks/invariants.ts';
import { Loyalty } from './checks/leader-stability.ts';
import { drawHabits } from './clients/client-profile.ts';
import { Recorder } from './clients/recorder.ts';
import { Pool } from './clients/semaphore.ts';
import { Extras } from './extras.ts';
import { Nemesis } from './faults/nemesis.ts';
import { drawFaults, type Fault, type FaultKind, SPARE_FAULTS } from './faults/schedule.ts';
import type { QuietTime, Run, RunOptions, Steps } from './run.ts';
import { afterwards, atTheEnd } from './scenarios/after-faults.ts';
import { Eavesdropper } from './scenarios/eavesdropper.ts';
import { loseReleases } from './scenarios/lost-release.ts';
import { ClientProcess } from './world/client-process.ts';
import { Events, Life } from './world/events.ts';
import { Network } from './world/network.ts';
import { ServerProcess, type World } from './world/server-process.ts';
import { watchDisk, watchEndpoint } from './world/watch.ts';

/** The minimum coverage that every run must reach. */
export const LEADERS_MIN = 2;
export const ENTRIES_MIN = 100;
export const FAULT_KINDS_MIN = 3;

const WORK_MS = 6_000;
const WORK_MS_MAX = 60_000;
const HEALING_MS_MAX = 60_000;
/**
 * A watcher must observe the last change within this time. It allows for two unresponsive servers, but not for waiting
 * until the next poll.
 */
const NEWS_MS_MAX = 6_500;

export function simulate(options: RunOptions & { readonly settle: () => void }): Run {
  const steps = new Simulation(options).run();
  for (;;) {
    const { done, value } = steps.next();
    if (done === true) return value;
  }
}

export class Simulation {
  readonly #options: RunOptions;
  readonly #prng: Prng;
  readonly #events: Events;
  readonly #network: Network;
  readonly #eavesdropper: Eavesdropper;
  readonly #invariants: Invariants;
  readonly #promises: PromisesToClients;
  readonly #loyalty = new Loyalty((problem) => this.#fail(problem));
  readonly #recorder: Recorder;
  readonly #world: World;
  readonly #servers: ServerProcess[] = [];
  readonly #clients: ClientProcess[] = [];
  readonly #drifts: boolean;
  readonly #extras: Extras;
  readonly #faults: readonly Fault[];
  #nemesis: Nemesis | null = null;
  #failure: string | null = null;

  constructor(options: RunOptions) {
    this.#options = options;
    this.#prng = new Prng(options.seed);
    const prng = this.#prng;
    this.#events = new Events(options.settle);
    this.#network = new Network(this.#events, prng.fork());
    this.#eavesdropper = new Eavesdropper(this.#network);
    this.#recorder = new Recorder(this.#events);
    this.#invariants = new Invariants((problem) => this.#fail(problem));
    this.#promises = new PromisesToClients(this.#events, this.#invariants, (problem) => this.#fail(problem));
    this.#drifts = prng.chance(0.5);
    this.#faults = drawFaults(prng.fork(), { fromMs: 200, toMs: WORK_MS - 500 }, options.kinds ?? null);
    const hasBacklog = this.#faults.some(({ kind }) => kind === 'backlog');
    this.#world = {
      events: this.#events,
      network: this.#network,
      key: newClusterKey(prng.fork()),
      // After a backlog, a server needs a snapshot only if the others compact their entries soon.
      snapshotAfterEntries: prng.pick(hasBacklog ? [10, 25] : [10, 25, 60, 10_000]),
      segmentBytes: prng.pick([2_048, SEGMENT_BYTES]),
      files: 2,
      log: (who, message) => {
        options.log?.(`${this.#events.now.toFixed(3).padStart(10)} ${who} ${message}`);
        if (message.startsWith('internal error')) this.#fail(`${who} reports an ${message}`);
      },
    };
    this.#network.latencyMs = prng.pick([
      [0.1, 0.5],
      [0.2, 3],
      [1, 10],
    ] as const);
    this.#makeServers();
    this.#makeClients();
    this.#extras = new Extras({
      seed: options.seed,
      events: this.#events,
      recorder: this.#recorder,
      servers: this.#servers,
      people: this.#clients[0] as ClientProcess,
      administer: (work) => this.#administer(work),
      fail: (problem) => this.#fail(problem),
    });
  }

  /** Internal state for observers, which must not modify it. */
  get inside(): {
    readonly events: Events;
    readonly network: Network;
    readonly servers: readonly ServerProcess[];
  } {
    return { events: this.#events, network: this.#network, servers: this.#servers };
  }

  #fail(problem: string): void {
    this.#failure ??= `at ${this.#events.now.toFixed(3)} ms: ${problem}`;
  }

  /** Draws a clock rate within the drift that the service tolerates between two clocks. */
  #rate(): number {
    return this.#drifts ? 1 + (this.#prng.fraction() - 0.5) * 0.005 : 1;
  }

  /** Most runs have three servers, since a run with five takes nearly twice the time. */
  get #founders(): number {
    return this.#options.seed % 6 === 0 ? 5 : 3;
  }

  #makeServers(): void {
    const peers = Array.from({ length: this.#founders }, (_, index) => ({
      id: `n${index + 1}`,
      address: `10.0.0.${index + 1}:7700`,
    }));
    // One extra server joins when an administrator adds it.
    for (let number = 1; number <= peers.length + 1; number++) {
      const founds = number <= peers.length;
      const server: ServerProcess = new ServerProcess({
        world: this.#world,
        node: `n${number}`,
        address: `10.0.0.${number}:7700`,
        peers: founds ? peers : [],
        join: founds ? [] : peers.map((peer) => peer.address),
        prng: this.#prng.fork(),
        rate: this.#rate(),
        onRecovered: (storage) =>
          watchDisk(server.node, storage, this.#invariants, () => this.#nemesis?.saves(server)),
        onDamage: (error) => this.#fail(`${server.node} reports a corrupt disk: ${error.message}`),
        afterEvent: () => this.#look(server),
        onEndpoint: (endpoint) => {
          watchEndpoint(endpoint, (message) => {
            if (server.server === null) return;
            this.#invariants.sent(server.server.inside.raft, message);
            this.#nemesis?.sent(server, message);
          });
          this.#promises.watchAnswers(server.node, endpoint, {
            inside: () => server.server?.inside ?? null,
            servers: () => this.#servers.flatMap((each) => each.server?.inside ?? []),
          });
        },
        onServer: ({ inside: { raft } }) => {
          this.#promises.watchReads(server.node, raft);
          const hangs = (): boolean => server.disk.stalledUntil > this.#events.now;
          this.#loyalty.watch(server.node, raft, { isFull: () => server.isDiskFull, hangs });
          this.#extras.watch(server.node, raft);
        },
        onFailure: (error) => this.#fail(`${server.node} failed: ${(error as Error).stack ?? String(error)}`),
      });
      server.disk.onSync = () => this.#nemesis?.moment('write', server);
      this.#servers.push(server);
    }
  }

  #look(server: ServerProcess): void {
    if (server.server === null) return;
    const { raft, machine } = server.server.inside;
    this.#promises.issued(machine.tokensIssued);
    this.#promises.served(server.node, machine);
    this.#promises.passedOn(server.node, server.server.inside);
    const before = this.#invariants.leaders;
    this.#invariants.check(server.node, raft, this.#events.now);
    if (this.#invariants.leaders !== before) this.#nemesis?.moment('election', server);
  }

  #makeClients(): void {
    const habits = drawHabits(this.#prng);
    const count = this.#prng.between(2, 5);
    const pool = new Pool();
    const ends = new Map<string, number>();
    for (let number = 1; number <= count; number++) {
      const client: ClientProcess = new ClientProcess({
        world: this.#world,
        host: `10.1.0.${number}`,
        recorder: this.#recorder,
        habits,
        pool,
        ends,
        servers: this.#servers.map((server) => server.address),
        prng: this.#prng.fork(),
        rate: this.#rate(),
        onGranted: () => this.#nemesis?.moment('grant', client),
        onDeadline: (handle, clock) => this.#promises.believed(handle, clock),
        onFailure: (error) =>
          this.#fail(`client ${number} failed: ${(error as Error).stack ?? String(error)}`),
      });
      this.#clients.push(client);
    }
  }

  *run(): Steps<Run> {
    const faults = this.#faults;
    try {
      yield* this.#found();
      yield* this.#options.releasesOnly === true ? this.#loseReleases() : this.#runAll();
    } catch (error) {
      if (error instanceof Stop) this.#fail(error.message);
      else this.#fail((error as Error).stack ?? String(error));
    }
    const verdict = this.#failure === null ? this.#judge() : null;
    return {
      seed: this.#options.seed,
      failure: this.#failure,
      verdict,
      trace: this.#events.trace,
      simulatedMs: this.#events.now,
      events: this.#events.count,
      leaders: this.#invariants.leaders,
      entries: this.#invariants.committed,
      operations: this.#recorder.operations,
      unknown: this.#recorder.unknown,
      faults: this.#met(),
      schedule: faults,
      history: this.#recorder.lines,
    };
  }

  *#runAll(): Steps {
    const startedAt = this.#events.now;
    const prepared = this.#faults.map((fault) => ({ ...fault, atMs: fault.atMs + startedAt }));
    const chosen = this.#options.faults;
    this.#prepare(prepared.filter((_, index) => chosen == null || chosen.includes(index)));
    for (const client of this.#clients) client.start();
    this.#extras.begin();
    yield* this.#work(startedAt);
    yield* this.#goHome();
    yield* this.#serveOneMore();
    yield* this.#eavesdropper.replay(this.#quiet);
    yield* afterwards(this.#options.seed, this.#quiet);
    yield* this.#tryMore(yield* this.#agree());
  }

  *#loseReleases(): Steps {
    this.#prepare([]);
    yield* loseReleases(this.#options.seed, this.#quiet);
    yield* this.#agree();
  }

  #met(): ReadonlyMap<FaultKind, number> {
    const met = new Map<FaultKind, number>(this.#nemesis?.met);
    if (this.#drifts) met.set('clock-drift', 1);
    return met;
  }

  /** Advances time until `done` returns true, for at most `forMs`. A violation aborts the run immediately. */
  *#pass(forMs: number, done: () => boolean = () => false): Steps<boolean> {
    const until = this.#events.now + forMs;
    while (!done()) {
      if (!this.#events.step(until)) {
        this.#events.now = until;
        return done();
      }
      if (this.#events.isUnsettled) {
        yield;
        this.#events.finish();
      }
      if (this.#failure !== null) throw new Stop(this.#failure);
    }
    return true;
  }

  /** Bootstraps the cluster with all servers but the last, then creates the logs. */
  *#found(): Steps {
    for (const server of this.#servers.slice(0, this.#founders)) server.start();
    const missing = ['ledger', 'open'];
    const make = (): void =>
      this.#administer(async (client) => {
        for (const log of [...missing]) {
          const made = client.logs.create(log, log === 'ledger' ? { guard: 'ledger' } : {});
          await made.catch((error: unknown) => {
            if (!(error instanceof RefusedError) || error.reason !== 'log-exists') throw error;
          });
          missing.shift();
        }
      });
    for (let tries = 0; tries < 10 && missing.length > 0; tries++) {
      make();
      yield* this.#pass(3_000, () => missing.length === 0);
    }
    if (missing.length > 0) throw new Stop(`the cluster did not bootstrap within 30 s: ${positions(this.#servers)}`);
  }

  /** Runs `work` with a dedicated admin client. */
  #administer(work: (client: Client) => Promise<void>, done: () => void = () => {}): void {
    const one = this.#clients[0] as ClientProcess;
    const life = new Life('administrator');
    this.#events.soon(life, () => {
      const { client } = one.connect(life);
      work(client)
        // An admin request may fail. The checks cover only its effect on the cluster.
        .catch(() => {})
        .finally(() => {
          life.dead = true;
          done();
        });
    });
  }

  #prepare(faults: readonly Fault[]): void {
    this.#nemesis = new Nemesis(
      {
        world: this.#world,
        servers: this.#servers,
        clients: this.#clients,
        administer: ({ type, node }, done) =>
          this.#administer((client) => {
            const { members } = client;
            if (type === 'transfer') return members.transferLeader(node);
            return type === 'add' ? members.add(node) : members.remove(node);
          }, done),
      },
      faults,
    );
  }

  /** Runs the workload until the faults have ended and the minimum coverage is reached. */
  *#work(startedAt: number): Steps {
    const nemesis = this.#nemesis as Nemesis;
    yield* this.#pass(startedAt + WORK_MS - this.#events.now);
    // Inject the fallback faults if too few scheduled faults found a target.
    for (const fault of this.#options.faults?.length === 0 ? [] : SPARE_FAULTS) {
      if (nemesis.met.size >= FAULT_KINDS_MIN) break;
      yield* this.#pass(WORK_MS_MAX, () => nemesis.leader !== null);
      nemesis.strike(fault);
      yield* this.#pass(fault.forMs);
    }
    nemesis.heal();
    yield* this.#pass(WORK_MS_MAX, () => this.#invariants.committed >= ENTRIES_MIN);
    if (this.#invariants.leaders < LEADERS_MIN) {
      const { leader } = nemesis;
      leader?.kill();
      yield* this.#pass(WORK_MS_MAX, () => this.#invariants.leaders >= LEADERS_MIN);
      leader?.start();
    }
  }

  *#goHome(): Steps {
    for (const client of this.#clients) client.stop();
    this.#extras.end();
    if (!(yield* this.#pass(HEALING_MS_MAX, () => this.#clients.every((client) => !client.isWorking))))
      throw new Stop('clients were still busy a minute after all faults healed');
    const pending = (): string | null => this.#extras.pending(this.#nemesis?.leader ?? null);
    if (!(yield* this.#pass(HEALING_MS_MAX, () => pending() === null)))
      throw new Stop(`a minute after all faults healed, ${pending()}`);
    this.#extras.leave();
  }

  /** Liveness: a new client must be served after the faults have healed. */
  *#serveOneMore(): Steps {
    let isServed = false;
    const ask = (): void =>
      this.#administer(
        async (client) => {
          await client.kv.put('home', 'yes');
          isServed = true;
        },
        () => {
          if (!isServed) this.#events.after(100, null, ask);
        },
      );
    ask();
    if (!(yield* this.#pass(HEALING_MS_MAX, () => isServed)))
      throw new Stop(`a minute after all faults healed, a new client is still not served: ${positions(this.#servers)}`);
  }

  get #quiet(): QuietTime {
    return {
      events: this.#events,
      network: this.#network,
      people: this.#clients[0] as ClientProcess,
      servers: this.#servers,
      snapshotAfterEntries: this.#world.snapshotAfterEntries,
      administer: (work) => this.#administer(work),
      leader: () => this.#nemesis?.leader ?? null,
      pass: (forMs, done) => this.#pass(forMs, done),
      fail: (problem) => this.#fail(problem),
    };
  }

  /** Waits until all members have applied the leader's whole log, and compares them. Returns the members. */
  *#agree(): Steps<readonly ServerProcess[]> {
    const found = () => agreed(this.#servers, this.#nemesis?.leader ?? null);
    if (!(yield* this.#pass(HEALING_MS_MAX, () => found() !== null)))
      throw new Stop(`the servers had not converged a minute after all faults healed: ${positions(this.#servers)}`);
    const members = found() as readonly ServerProcess[];
    yield* this.#compare(members);
    return members;
  }

  /** Runs the optional checks and scenarios that require a converged cluster. */
  *#tryMore(members: readonly ServerProcess[]): Steps {
    const { machine } = this.#nemesis!.leader!.server!.inside;
    const lacks = (): string | null => this.#extras.lacks(machine);
    if (!(yield* this.#pass(NEWS_MS_MAX, () => lacks() === null)))
      throw new Stop(`a watcher has still not observed ${lacks()}`);
    const { seed } = this.#options;
    if (yield* atTheEnd({ seed, extra: this.#extras.name, members }, this.#quiet)) yield* this.#agree();
  }

  *#compare(servers: readonly ServerProcess[]): Steps {
    let written = 0;
    for (const { storage } of servers) void storage?.filesWritten().then(() => written++);
    yield* this.#pass(10_000, () => written === servers.length);
    const differs = difference(servers);
    if (differs !== null) throw new Stop(differs);
  }

  #judge(): Verdict {
    const verdict = checkHistory(readHistory(this.#recorder.lines));
    if (verdict.verdict === 'not-linearizable')
      this.#fail(`the history is not linearizable: ${verdict.partition}: ${verdict.why.join(' ')}`);
    return verdict;
  }
}

class Stop extends Error {}
