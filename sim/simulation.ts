/**
 * One simulated run: a cluster, its clients, a fault schedule and the final checks.
 *
 * All randomness comes from the seed, and all time from one event queue. After the faults heal, the clients finish and
 * all servers must converge. The simulation then compares the servers' state machines and files, and checks the history
 * for linearizability.
 */

import { checkHistory, readHistory, type Verdict } from '../checker/index.ts';
import { SEGMENT_BYTES } from '../core/base/limits.ts';
import { Prng } from '../core/base/prng.ts';
import type { Client } from '../core/client/client.ts';
import { newClusterKey } from '../core/wire/keys.ts';
import { ClientGuarantees } from './checks/client-guarantees.ts';
import { Invariants } from './checks/invariants.ts';
import { LeaderStability } from './checks/leader-stability.ts';
import { RecipeGuarantees } from './checks/recipe-guarantees.ts';
import { drawProfile } from './clients/client-profile.ts';
import { Recorder } from './clients/recorder.ts';
import { Semaphore } from './clients/semaphore.ts';
import { Extras } from './extras.ts';
import { dropActivityDuringBacklog } from './faults/backlog.ts';
import { Nemesis } from './faults/nemesis.ts';
import { drawFaults, FALLBACK_FAULTS, type Fault, type FaultKind } from './faults/schedule.ts';
import { awaitConvergence, checkLiveness, createLogs, HEALING_MS_MAX, RunAborted } from './progress.ts';
import { RECIPE_SEEDS_FROM, type Run, type RunOptions, type ScenarioContext, type Steps } from './run.ts';
import { runConvergedScenarios, runSlowScenarios } from './scenarios/after-faults.ts';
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

const WORKLOAD_MS = 6_000;
const WORK_MS_MAX = 60_000;
/**
 * A watcher must observe the last change within this time. That is enough to skip two unresponsive servers, but too
 * short for a watch that misses the notification and waits for its next poll.
 */
const WATCH_DELAY_MS_MAX = 6_500;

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
  readonly #guarantees: ClientGuarantees;
  readonly #leaderStability = new LeaderStability((problem) => this.#fail(problem));
  readonly #recipes: RecipeGuarantees | null;
  readonly #recorder: Recorder;
  readonly #world: World;
  readonly #servers: ServerProcess[] = [];
  readonly #clients: ClientProcess[] = [];
  readonly #hasClockDrift: boolean;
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
    this.#guarantees = new ClientGuarantees(this.#events, this.#invariants, (problem) => this.#fail(problem));
    const hasRecipes = options.seed >= RECIPE_SEEDS_FROM && options.releasesOnly !== true;
    this.#recipes = hasRecipes ? new RecipeGuarantees(this.#events, (problem) => this.#fail(problem)) : null;
    this.#hasClockDrift = prng.chance(0.5);
    this.#faults = drawFaults(prng.fork(), { fromMs: 200, toMs: WORKLOAD_MS - 500 }, options.kinds ?? null);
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
      isEnabled: !hasRecipes,
      events: this.#events,
      recorder: this.#recorder,
      servers: this.#servers,
      clientProcess: this.#clients[0] as ClientProcess,
      administer: (work) => this.#administer(work),
      onDeadline: (handle, clock) => this.#guarantees.checkDeadline(handle, clock),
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
  #drawClockRate(): number {
    return this.#hasClockDrift ? 1 + (this.#prng.fraction() - 0.5) * 0.005 : 1;
  }

  /** Most runs have three servers, since a run with five takes nearly twice the time. */
  get #initialMemberCount(): number {
    return this.#options.seed % 6 === 0 ? 5 : 3;
  }

  #makeServers(): void {
    const peers = Array.from({ length: this.#initialMemberCount }, (_, index) => ({
      id: `n${index + 1}`,
      address: `10.0.0.${index + 1}:7700`,
    }));
    // One extra server joins when an administrator adds it.
    for (let number = 1; number <= peers.length + 1; number++) {
      const isInitialMember = number <= peers.length;
      const server: ServerProcess = new ServerProcess({
        world: this.#world,
        node: `n${number}`,
        address: `10.0.0.${number}:7700`,
        peers: isInitialMember ? peers : [],
        join: isInitialMember ? [] : peers.map((peer) => peer.address),
        prng: this.#prng.fork(),
        rate: this.#drawClockRate(),
        onRecovered: (storage) =>
          watchDisk(server.node, storage, this.#invariants, () => this.#nemesis?.onSnapshotSave(server)),
        onDamage: (error) => this.#fail(`${server.node} reports a corrupt disk: ${error.message}`),
        afterEvent: () => this.#checkServer(server),
        onEndpoint: (endpoint) => {
          watchEndpoint(endpoint, (message) => {
            if (server.server === null) return;
            this.#invariants.sent(server.server.inside.raft, message);
            this.#nemesis?.sent(server, message);
          });
          dropActivityDuringBacklog(endpoint, this.#network);
          this.#guarantees.watchResponses(server.node, endpoint, {
            inside: () => server.server?.inside ?? null,
            servers: () => this.#servers.flatMap((each) => each.server?.inside ?? []),
          });
        },
        onServer: ({ inside: { raft } }) => {
          this.#guarantees.watchReads(server.node, raft);
          const isSyncBlocked = (): boolean => server.disk.stalledUntil > this.#events.now;
          this.#leaderStability.watch(server.node, raft, { isFull: () => server.isDiskFull, isSyncBlocked });
          this.#extras.watch(server.node, raft);
        },
        onFailure: (error) => this.#fail(`${server.node} failed: ${(error as Error).stack ?? String(error)}`),
      });
      server.disk.onSync = () => this.#nemesis?.onTrigger('write', server);
      this.#servers.push(server);
    }
  }

  #checkServer(server: ServerProcess): void {
    if (server.server === null) return;
    const { raft, machine } = server.server.inside;
    this.#guarantees.recordIssuedTokens(machine.tokensIssued);
    this.#guarantees.checkFairness(server.node, machine);
    this.#guarantees.checkExpiry(server.node, server.server.inside);
    const before = this.#invariants.leaders;
    this.#invariants.check(server.node, raft, this.#events.now);
    if (this.#invariants.leaders !== before) this.#nemesis?.onTrigger('election', server);
  }

  #makeClients(): void {
    const profile = drawProfile(this.#prng);
    const count = this.#prng.between(2, 5);
    const semaphore = new Semaphore();
    const ends = new Map<string, number>();
    for (let number = 1; number <= count; number++) {
      const client: ClientProcess = new ClientProcess({
        world: this.#world,
        host: `10.1.0.${number}`,
        recorder: this.#recorder,
        profile,
        semaphore,
        ends,
        recipes: this.#recipes,
        servers: this.#servers.map((server) => server.address),
        prng: this.#prng.fork(),
        rate: this.#drawClockRate(),
        onGranted: () => this.#nemesis?.onTrigger('grant', client),
        onDeadline: (handle, clock) => this.#guarantees.checkDeadline(handle, clock),
        onFailure: (error) =>
          this.#fail(`client ${number} failed: ${(error as Error).stack ?? String(error)}`),
      });
      this.#clients.push(client);
    }
  }

  *run(): Steps<Run> {
    const faults = this.#faults;
    try {
      yield* this.#bootstrap();
      yield* this.#options.releasesOnly === true ? this.#loseReleases() : this.#runAll();
    } catch (error) {
      if (error instanceof RunAborted) this.#fail(error.message);
      else this.#fail((error as Error).stack ?? String(error));
    }
    const verdict = this.#failure === null ? this.#checkLinearizability() : null;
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
      faults: this.#faultCounts(),
      schedule: faults,
      history: this.#recorder.lines,
    };
  }

  *#runAll(): Steps {
    const startedAt = this.#events.now;
    const scheduledFaults = this.#faults.map((fault) => ({ ...fault, atMs: fault.atMs + startedAt }));
    const selectedIndexes = this.#options.faults;
    this.#startNemesis(
      scheduledFaults.filter((_, index) => selectedIndexes == null || selectedIndexes.includes(index)),
    );
    for (const client of this.#clients) client.start();
    this.#extras.begin();
    yield* this.#runWorkload(startedAt);
    yield* this.#drainClients();
    yield* checkLiveness(this.#context);
    if (this.#recipes !== null) {
      const [member] = yield* awaitConvergence(this.#context);
      return this.#recipes.checkFinalState(member!.server!.inside.machine);
    }
    yield* this.#eavesdropper.replay(this.#context);
    yield* runSlowScenarios(this.#options.seed, this.#context);
    yield* this.#runFinalScenarios(yield* awaitConvergence(this.#context));
  }

  *#loseReleases(): Steps {
    this.#startNemesis([]);
    yield* loseReleases(this.#options.seed, this.#context);
    yield* awaitConvergence(this.#context);
  }

  #faultCounts(): ReadonlyMap<FaultKind, number> {
    const faultCounts = new Map<FaultKind, number>(this.#nemesis?.faultCounts);
    if (this.#hasClockDrift) faultCounts.set('clock-drift', 1);
    return faultCounts;
  }

  /** Advances time until `done` returns true, for at most `forMs`. A violation aborts the run immediately. */
  *#advance(forMs: number, done: () => boolean = () => false): Steps<boolean> {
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
      if (this.#failure !== null) throw new RunAborted(this.#failure);
    }
    return true;
  }

  /** Bootstraps the cluster with all servers but the last, then creates the logs. */
  *#bootstrap(): Steps {
    for (const server of this.#servers.slice(0, this.#initialMemberCount)) server.start();
    yield* createLogs(this.#context);
  }

  /** Runs `work` with a dedicated admin client. */
  #administer(work: (client: Client) => Promise<void>, done: () => void = () => {}): void {
    const clientProcess = this.#clients[0] as ClientProcess;
    const life = new Life('administrator');
    this.#events.soon(life, () => {
      const { client } = clientProcess.connect(life);
      work(client)
        // An admin request may fail. The checks cover only its effect on the cluster.
        .catch(() => {})
        .finally(() => {
          life.dead = true;
          done();
        });
    });
  }

  #startNemesis(faults: readonly Fault[]): void {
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
  *#runWorkload(startedAt: number): Steps {
    const nemesis = this.#nemesis as Nemesis;
    yield* this.#advance(startedAt + WORKLOAD_MS - this.#events.now);
    // Inject the fallback faults if too few scheduled faults found a target.
    for (const fault of this.#options.faults?.length === 0 ? [] : FALLBACK_FAULTS) {
      if (nemesis.faultCounts.size >= FAULT_KINDS_MIN) break;
      yield* this.#advance(WORK_MS_MAX, () => nemesis.leader !== null);
      nemesis.inject(fault);
      yield* this.#advance(fault.forMs);
    }
    nemesis.heal();
    yield* this.#advance(WORK_MS_MAX, () => this.#invariants.committed >= ENTRIES_MIN);
    if (this.#invariants.leaders < LEADERS_MIN) {
      const { leader } = nemesis;
      leader?.kill();
      yield* this.#advance(WORK_MS_MAX, () => this.#invariants.leaders >= LEADERS_MIN);
      leader?.start();
    }
  }

  *#drainClients(): Steps {
    for (const client of this.#clients) client.stop();
    this.#extras.end();
    if (!(yield* this.#advance(HEALING_MS_MAX, () => this.#clients.every((client) => !client.isWorking))))
      throw new RunAborted('clients were still busy a minute after all faults healed');
    const pending = (): string | null => this.#extras.pending(this.#nemesis?.leader ?? null);
    if (!(yield* this.#advance(HEALING_MS_MAX, () => pending() === null)))
      throw new RunAborted(`a minute after all faults healed, ${pending()}`);
    this.#extras.kill();
  }

  get #context(): ScenarioContext {
    return {
      events: this.#events,
      network: this.#network,
      clientProcess: this.#clients[0] as ClientProcess,
      servers: this.#servers,
      snapshotAfterEntries: this.#world.snapshotAfterEntries,
      administer: (work, done) => this.#administer(work, done),
      leader: () => this.#nemesis?.leader ?? null,
      advance: (forMs, done) => this.#advance(forMs, done),
      fail: (problem) => this.#fail(problem),
    };
  }

  /** Runs the optional checks and scenarios that require a converged cluster. */
  *#runFinalScenarios(members: readonly ServerProcess[]): Steps {
    const { machine } = this.#nemesis!.leader!.server!.inside;
    const unobserved = (): string | null => this.#extras.unobserved(machine);
    if (!(yield* this.#advance(WATCH_DELAY_MS_MAX, () => unobserved() === null)))
      throw new RunAborted(`a watcher has still not observed ${unobserved()}`);
    const { seed } = this.#options;
    if (yield* runConvergedScenarios({ seed, extra: this.#extras.name, members }, this.#context))
      yield* awaitConvergence(this.#context);
  }

  #checkLinearizability(): Verdict {
    const verdict = checkHistory(readHistory(this.#recorder.lines));
    if (verdict.verdict === 'not-linearizable')
      this.#fail(`the history is not linearizable: ${verdict.partition}: ${verdict.why.join(' ')}`);
    return verdict;
  }
}
