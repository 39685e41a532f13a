/**
 * The fault simulation: a cluster, its clients, a fault schedule and the final checks.
 *
 * After the faults heal, the clients finish and all servers must converge. The simulation then compares the servers'
 * state machines and files, and checks the history for linearizability.
 */

import { checkHistory, readHistory } from '../../checker/index.ts';
import { SEGMENT_BYTES, SPACE_CHECK_MS } from '../../core/base/limits.ts';
import type { Raft } from '../../core/raft/raft.ts';
import type { Storage } from '../../core/storage/interface.ts';
import type { Endpoint } from '../../core/transport/interface.ts';
import { newClusterKey } from '../../core/wire/keys.ts';
import { ClientGuarantees } from '../checks/client-guarantees.ts';
import { Invariants } from '../checks/invariants.ts';
import { LeaderStability } from '../checks/leader-stability.ts';
import { awaitConvergence, checkLiveness, createLogs, HEALING_MS_MAX } from '../checks/progress.ts';
import { RecipeGuarantees } from '../checks/recipe-guarantees.ts';
import { RecordTimes } from '../checks/record-times.ts';
import { drawProfile } from '../clients/client-profile.ts';
import { Recorder } from '../clients/recorder.ts';
import { Semaphore } from '../clients/semaphore.ts';
import { type Run, RunAborted, Runner, type RunOptions, type Steps } from '../runner.ts';
import { runConvergedScenarios, runSlowScenarios } from '../scenarios/after-faults.ts';
import { type ScenarioContext, scenarioContext } from '../scenarios/context.ts';
import { Eavesdropper } from '../scenarios/eavesdropper.ts';
import { strikeWhileIdle } from '../scenarios/idle-phase.ts';
import { loseReleases } from '../scenarios/lost-release.ts';
import { mixJobs } from '../scenarios/mixed-jobs.ts';
import { MixedReleases } from '../scenarios/mixed-releases.ts';
import { chooseScenarios, type Scenarios } from '../scenarios/names.ts';
import { ClientProcess } from '../world/client-process.ts';
import { SimulatedCluster } from '../world/cluster.ts';
import { Network } from '../world/network.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { watchDisk, watchEndpoint } from '../world/watch.ts';
import { DiskDamage } from './disk-damage.ts';
import { Extras } from './extras.ts';
import { dropActivityDuringBacklog, Nemesis } from './nemesis.ts';
import { drawFaults, FALLBACK_FAULTS, type Fault, type FaultKind } from './schedule.ts';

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
/** The scenarios need room. A follower finds it at its next check, and the leader trusts its last report for a second. */
const SPACE_NOTICED_MS = SPACE_CHECK_MS + 1_100;

export interface FaultOptions extends RunOptions {
  /** The indexes of the scheduled faults to inject; null injects all. */
  readonly faults?: readonly number[] | null;
  /** The fault kinds to draw the schedule from; null lets the seed choose. */
  readonly kinds?: readonly Fault['kind'][] | null;
  /** Run only the scenario in lost-release.ts, which is many times faster than a full run. */
  readonly releasesOnly?: boolean;
}

export interface FaultRun extends Run {
  readonly schedule: readonly Fault[];
  readonly history: readonly string[];
}

export class Simulation {
  /** Observers must not modify it. */
  readonly cluster: SimulatedCluster;
  readonly #options: FaultOptions;
  readonly #runner: Runner;
  readonly #context: ScenarioContext;
  readonly #eavesdropper: Eavesdropper;
  readonly #invariants: Invariants;
  readonly #guarantees: ClientGuarantees;
  readonly #leaderStability: LeaderStability;
  readonly #recipes: RecipeGuarantees | null;
  readonly #times: RecordTimes;
  readonly #damage: DiskDamage;
  readonly #recorder: Recorder;
  readonly #clients: ClientProcess[] = [];
  readonly #hasClockDrift: boolean;
  readonly #scenarios: Scenarios;
  readonly #extras: Extras;
  readonly #mixedReleases: MixedReleases | null;
  readonly #faults: readonly Fault[];
  #nemesis: Nemesis | null = null;

  constructor(options: FaultOptions) {
    this.#options = options;
    this.#runner = new Runner(options);
    const { seed, prng, events, fail } = this.#runner;
    const network = new Network(events, prng.fork());
    this.#eavesdropper = new Eavesdropper(network);
    this.#recorder = new Recorder(events);
    this.#invariants = new Invariants(fail);
    this.#guarantees = new ClientGuarantees(events, this.#invariants, fail);
    this.#leaderStability = new LeaderStability(fail);
    this.#times = new RecordTimes(seed, fail);
    this.#scenarios = chooseScenarios(seed, options.scenarios ?? []);
    const hasRecipes = options.scenarios?.includes('recipes') === true && options.releasesOnly !== true;
    this.#recipes = hasRecipes ? new RecipeGuarantees(events, fail) : null;
    this.#hasClockDrift = prng.chance(0.5);
    this.#faults = drawFaults(prng.fork(), { fromMs: 200, toMs: WORKLOAD_MS - 500 }, options.kinds ?? null);
    const key = newClusterKey(prng.fork());
    // After a backlog, a server needs a snapshot only if the others compact their entries soon.
    const hasBacklog = this.#faults.some(({ kind }) => kind === 'backlog');
    const snapshotAfterEntries = prng.pick(hasBacklog ? [10, 25] : [10, 25, 60, 10_000]);
    this.cluster = new SimulatedCluster({
      ...this.#runner.clusterOptions,
      network,
      key,
      // Most runs have three servers, since a run with five takes nearly twice the time.
      size: this.#scenarios.additions.has('five-servers') ? 5 : 3,
      hasSpare: true,
      files: 2,
      snapshotAfterEntries,
      segmentBytes: prng.pick([2_048, SEGMENT_BYTES]),
      latencyMs: prng.pick([
        [0.1, 0.5],
        [0.2, 3],
        [1, 10],
      ] as const),
      drawClockRate: () => this.#drawClockRate(),
      onRecovered: (server, storage) => this.#watchStorage(server, storage),
      onEndpoint: (server, endpoint) => this.#watchEndpoint(server, endpoint),
      onOpened: (server, raft) => this.#watchRaft(server, raft),
      afterEvent: (server) => this.#checkServer(server),
    });
    for (const server of this.cluster.servers)
      server.disk.onSync = () => this.#nemesis?.onTrigger('write', server);
    this.#times.makeClocksWrong(this.cluster.servers);
    this.#damage = new DiskDamage(this.cluster, this.#runner);
    this.#makeClients();
    this.#context = scenarioContext(this.#runner, this.cluster, this.#clients[0]!, snapshotAfterEntries);
    this.#extras = new Extras({
      ...this.#context,
      name: this.#scenarios.extra,
      recorder: this.#recorder,
      onDeadline: (handle, clock) => this.#guarantees.checkDeadline(handle, clock),
    });
    this.#mixedReleases = this.#scenarios.extra === 'mixed-releases' ? this.#mixReleases() : null;
  }

  #mixReleases(): MixedReleases {
    const { releases = [] } = this.#options;
    if (releases.length === 0) throw new Error('the scenario mixed-releases needs the previous release');
    const onFault = (kind: string, details: string): void => {
      this.#runner.countFault(kind);
      this.#runner.log?.(`fault ${kind} ${details}`);
    };
    return new MixedReleases({ cluster: this.cluster, releases, prng: this.#runner.prng.fork(), onFault });
  }

  /** Draws a clock rate within the drift that the service tolerates between two clocks. */
  #drawClockRate(): number {
    return this.#hasClockDrift ? 1 + (this.#runner.prng.fraction() - 0.5) * 0.005 : 1;
  }

  #watchStorage(server: ServerProcess, storage: Storage): void {
    watchDisk(server.node, storage, this.#invariants, () => this.#nemesis?.onSnapshotSave(server));
    this.#times.watchStorage(server.node, storage);
    this.#damage.watchStorage(storage);
  }

  #watchEndpoint(server: ServerProcess, endpoint: Endpoint): void {
    watchEndpoint(endpoint, (message) => {
      if (server.raft === undefined) return;
      this.#invariants.sent(server.raft, message);
      this.#nemesis?.sent(server, message);
    });
    dropActivityDuringBacklog(endpoint, this.cluster.network);
    // Some checks read the state machine, which differs in the previous release. The others cover both.
    const insideOf = (each: ServerProcess) => (each.runningRelease === null && each.server?.inside) || null;
    this.#guarantees.watchResponses(server.node, endpoint, {
      inside: () => insideOf(server),
      servers: () =>
        insideOf(server) === null ? [] : this.cluster.servers.flatMap((each) => insideOf(each) ?? []),
    });
  }

  #watchRaft(server: ServerProcess, raft: Raft): void {
    this.#guarantees.watchReads(server.node, raft);
    if (server.runningRelease !== null) return this.#leaderStability.watchMessages(server.node, raft);
    const isSyncBlocked = (): boolean => server.disk.stalledUntil > this.cluster.events.now;
    const others = this.cluster.servers.filter((each) => each !== server);
    const areOthersCut = (): boolean =>
      others.some((a) => others.some((b) => this.cluster.network.isCut(a.host, b.host)));
    this.#leaderStability.watch(server.node, raft, {
      isFull: () => server.isDiskFull,
      isSyncBlocked,
      areOthersCut,
    });
    this.#extras.watch(server.node, raft);
    this.#times.watchProposals(server, raft);
  }

  #checkServer(server: ServerProcess): void {
    if (server.server === null) return;
    const { raft, machine } = server.server.inside;
    this.#guarantees.recordIssuedTokens(machine.tokensIssued);
    if (server.runningRelease === null) {
      this.#guarantees.checkFairness(server.node, machine);
      // A leader proposes nothing while it transfers leadership, and on stalled disks that lasts for its whole stop.
      if (!server.isStopping || !server.storage?.stalledMs)
        this.#guarantees.checkExpiry(server.node, server.server.inside);
      this.#damage.checkServer(server);
    }
    const before = this.#invariants.leaders;
    this.#invariants.check(server.node, raft, this.cluster.events.now);
    if (this.#invariants.leaders !== before) this.#nemesis?.onTrigger('election', server);
  }

  #makeClients(): void {
    const profile = drawProfile(this.#runner.prng);
    const count = this.#runner.prng.between(2, 5);
    const semaphore = new Semaphore();
    const ends = new Map<string, number>();
    for (let number = 1; number <= count; number++) {
      const client: ClientProcess = new ClientProcess({
        cluster: this.cluster,
        host: `10.1.0.${number}`,
        recorder: this.#recorder,
        profile,
        semaphore,
        ends,
        recipes: this.#recipes,
        servers: this.cluster.servers.map((server) => server.address),
        prng: this.#runner.prng.fork(),
        rate: this.#drawClockRate(),
        onGranted: () => this.#nemesis?.onTrigger('grant', client),
        onDeadline: (handle, clock) => this.#guarantees.checkDeadline(handle, clock),
        onFailure: (error) =>
          this.#runner.fail(`client ${number} failed: ${(error as Error).stack ?? String(error)}`),
      });
      this.#clients.push(client);
    }
  }

  *run(): Steps<FaultRun> {
    const run = yield* this.#runner.run(this.#runAndCheck());
    const { leaders, committed: entries } = this.#invariants;
    const { operations, unknown, lines: history } = this.#recorder;
    const faultCounts = new Map<FaultKind, number>(this.#nemesis?.faultCounts);
    if (this.#hasClockDrift) faultCounts.set('clock-drift', 1);
    const faults = { ...Object.fromEntries([...faultCounts].sort()), ...run.faults };
    return { ...run, leaders, entries, operations, unknown, faults, history, schedule: this.#faults };
  }

  *#runAndCheck(): Steps {
    this.cluster.start();
    yield* createLogs(this.#context);
    yield* this.#options.releasesOnly === true ? this.#loseReleases() : this.#runAll();
    if (this.#runner.hasFailed) return;
    const { verdict, partition, why } = checkHistory(readHistory(this.#recorder.lines));
    this.#runner.results.verdict = verdict;
    if (verdict === 'not-linearizable')
      this.#runner.fail(`the history is not linearizable: ${partition}: ${why.join(' ')}`);
  }

  *#runAll(): Steps {
    const startedAt = this.cluster.events.now;
    const scheduledFaults = this.#faults.map((fault) => ({ ...fault, atMs: fault.atMs + startedAt }));
    const selectedIndexes = this.#options.faults;
    const faults = scheduledFaults.filter((_, index) => selectedIndexes?.includes(index) ?? true);
    this.#startNemesis(faults);
    this.#mixedReleases?.begin();
    if (this.#scenarios.additions.has('damage') && this.#mixedReleases === null)
      this.#damage.begin(this.#nemesis as Nemesis, WORKLOAD_MS);
    for (const client of this.#clients) client.start();
    this.#extras.begin();
    yield* this.#runWorkload(startedAt);
    yield* this.#drainClients();
    yield* checkLiveness(this.#context);
    yield* this.#damage.checkAllCopies(this.#context);
    if (this.#scenarios.additions.has('idle')) {
      yield* strikeWhileIdle(this.#context, this.#nemesis as Nemesis, faults);
      yield* checkLiveness(this.#context);
    }
    if (this.#mixedReleases !== null) {
      this.#mixedReleases.upgradeAll();
      yield* checkLiveness(this.#context);
    }
    if (this.#nemesis?.faultCounts.has('full-disk')) yield* this.#runner.advance(SPACE_NOTICED_MS);
    if (this.#recipes !== null) {
      const [member] = yield* awaitConvergence(this.#context);
      this.#recipes.checkFinalState(member!.server!.inside.machine);
      return yield* mixJobs(this.#options.seed, this.#context);
    }
    yield* this.#eavesdropper.replay(this.#context);
    yield* runSlowScenarios(this.#options.seed, this.#scenarios, this.#context);
    yield* this.#runFinalScenarios(yield* awaitConvergence(this.#context));
  }

  *#loseReleases(): Steps {
    this.#startNemesis([]);
    yield* loseReleases(this.#options.seed, this.#context);
    yield* awaitConvergence(this.#context);
  }

  #startNemesis(faults: readonly Fault[]): void {
    this.#nemesis = new Nemesis(
      {
        cluster: this.cluster,
        log: this.#runner.log,
        clients: this.#clients,
        canSpare: (server) => this.#damage.canSpare(server),
        administer: ({ type, node }, done) =>
          this.#context.administer((client) => {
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
    yield* this.#runner.advance(startedAt + WORKLOAD_MS - this.cluster.events.now);
    // Inject the fallback faults if too few scheduled faults found a target.
    for (const fault of this.#options.faults?.length === 0 ? [] : FALLBACK_FAULTS) {
      if (nemesis.faultCounts.size >= FAULT_KINDS_MIN) break;
      yield* this.#runner.advance(WORK_MS_MAX, () => this.cluster.elected !== null);
      nemesis.inject(fault);
      yield* this.#runner.advance(fault.forMs);
    }
    nemesis.heal();
    this.#mixedReleases?.stop();
    yield* this.#runner.advance(WORK_MS_MAX, () => this.#invariants.committed >= ENTRIES_MIN);
    if (this.#invariants.leaders < LEADERS_MIN) {
      const leader = this.cluster.elected;
      leader?.kill();
      yield* this.#runner.advance(WORK_MS_MAX, () => this.#invariants.leaders >= LEADERS_MIN);
      leader?.start();
    }
  }

  *#drainClients(): Steps {
    for (const client of this.#clients) client.stop();
    this.#extras.end();
    if (
      !(yield* this.#runner.advance(HEALING_MS_MAX, () => this.#clients.every((client) => !client.isWorking)))
    )
      throw new RunAborted('clients were still busy a minute after all faults healed');
    const pending = (): string | null => this.#extras.pending(this.cluster.elected);
    if (!(yield* this.#runner.advance(HEALING_MS_MAX, () => pending() === null)))
      throw new RunAborted(`a minute after all faults healed, ${pending()}`);
    this.#extras.kill();
  }

  /** Runs the optional checks and scenarios that require a converged cluster. */
  *#runFinalScenarios(members: readonly ServerProcess[]): Steps {
    const { machine } = this.cluster.elected!.server!.inside;
    const unobserved = (): string | null => this.#extras.unobserved(machine);
    if (!(yield* this.#runner.advance(WATCH_DELAY_MS_MAX, () => unobserved() === null)))
      throw new RunAborted(`a watcher has still not observed ${unobserved()}`);
    const isChanged = yield* runConvergedScenarios({ extra: this.#scenarios.extra, members }, this.#context);
    yield* this.#times.check(isChanged ? yield* awaitConvergence(this.#context) : members, this.#context);
  }
}
