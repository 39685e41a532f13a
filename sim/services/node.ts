/** A simulated node: its server, its disk, and a unit that runs the real life cycle as systemd would. */

import { sleep } from '../../core/base/ports.ts';
import { Client } from '../../core/client/client.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import { CommandError } from '../../host/process/exit.ts';
import { STOP_SIGNALS } from '../../host/process/signals.ts';
import type { CheckFailure } from '../../service-manager/health/check-failure.ts';
import { Health } from '../../service-manager/health/health.ts';
import { assemble, type Role } from '../../service-manager/life-cycle/assemble.ts';
import type { Candidate } from '../../service-manager/life-cycle/candidate.ts';
import { explain, type State } from '../../service-manager/life-cycle/machine.ts';
import { briefly } from '../../service-manager/life-cycle/pause.ts';
import type { ProbeOptions } from '../../service-manager/life-cycle/probe.ts';
import type { Site } from '../../service-manager/life-cycle/resource.ts';
import type { Stage } from '../liveness/stage.ts';
import { DriftingClock } from '../world/clock.ts';
import type { Life } from '../world/events.ts';
import type { ServerProcess } from '../world/server-process.ts';
import type { History } from './history.ts';
import { ModelAddress, ModelKernel } from './model-address.ts';
import { Disk, ModelFolder, PREFETCH_MS, type StoredHead } from './model-folder.ts';
import type { ModelLinks } from './model-links.ts';
import { type Defect, GRACE_MS, type Host, type KINDS, ModelProgram } from './model-program.ts';

/** The times are about a fifth of the units', so that a seed is quick. */
export const TTL_MS = 5_000;
export const HOLDER_WAIT_MS = 12_000;
export const UNIT_STOP_MS = 10_000;
export const PROBE = { intervalMs: 1_000, timeoutMs: 500, startTimeoutMs: 8_000 } as const;
const PROBE_RESPONSE_MS = 20;
const SAVE_INTERVAL_MS = 1_000;
const CHECK_INTERVAL_MS = 500;
const RESTART_MS = 1_000;
const PREFER_AFTER_MS = 2_000;
const BOOT_MS = 2_000;

export interface Setup {
  readonly kind: keyof typeof KINDS;
  readonly stopTimeoutMs: number | null;
  readonly preferred: string | null;
  readonly hasAddress: boolean;
  /** Whether the service is a unit, and not a command. */
  readonly hasDaemon: boolean;
  readonly hasProbe: boolean;
  readonly probeFailures: number;
  /** Whether the folder is large enough for its moves to be prepared. */
  readonly isLarge: boolean;
  /** Whether it is the root of a group. */
  readonly isGroup: boolean;
}

export interface Surroundings extends Stage {
  readonly setup: Setup;
  readonly lockName: string;
  readonly history: History;
  readonly nodes: readonly ServiceNode[];
  readonly links: ModelLinks;
  /** The service that it runs with, and all of its group, beginning with the root. */
  readonly primary: Surroundings | null;
  readonly members: readonly Surroundings[];
  /** This service's unit on the machine of `node`. */
  on(node: ServiceNode): ServiceNode;
  /** Whether no partition separates them. */
  areConnected(one: ServiceNode, other: ServiceNode): boolean;
  onState(node: ServiceNode, state: State): void;
}

export class ServiceNode implements Host {
  readonly name: string;
  readonly server: ServerProcess;
  readonly disk = new Disk();
  readonly kernel: ModelKernel;
  defect: Defect | null = null;
  activationMs = 0;
  startMs = 0;
  isHung = false;
  isProbeWrong = false;
  probeId = '';
  /** When the service last responded to its probe. */
  respondedAtMs = 0;
  isProgramMissing = false;
  /** Whether the unit lacks --folder. It takes effect at the next start of its process. */
  lacksFolder = false;
  failsAtStart = false;
  failsCheck = false;
  isDisabled = false;
  readonly hasStaleFolder = false;
  /** Whether the owner's order of a rescue is on the disk. */
  isRescuing = false;
  /** Whether the service and the address were last started by a rescue. The stage checks the time of such a copy. */
  isWithoutLock = false;
  /** How often the service was started here, and how often it was killed instead of stopping by itself. */
  starts = 0;
  kills = 0;
  onStopSignal = (): void => {};
  readonly #stage: Surroundings;
  #isWanted = false;
  #hasRescuedAddress = false;
  /** False during a stop or a rescue, whose writes not even a crash may lose. */
  #isSaving = false;
  /** Null while the node is off. */
  #bootedAtMs: number | null = Number.NEGATIVE_INFINITY;
  #thawedAtMs = Number.NEGATIVE_INFINITY;
  #process: { readonly life: Life; readonly candidate: Candidate; readonly program: ModelProgram } | null =
    null;

  constructor(stage: Surroundings, server: ServerProcess) {
    this.#stage = stage;
    this.server = server;
    this.name = server.node;
    this.kernel = new ModelKernel(stage.cluster.clock, () => {
      this.#hasRescuedAddress = this.isWithoutLock;
      const other = this.#excluded.find((node) => node.kernel.hasAddress && !node.#hasRescuedAddress);
      if (other !== undefined) stage.runner.fail(`the address is on ${this.name} and on ${other.name}`);
    });
  }

  get state(): State['name'] | 'off' {
    return this.#process?.candidate.state.name ?? 'off';
  }

  /** Those of all members of the group on this machine. */
  get units(): ServiceNode[] {
    return this.#stage.members.map((member) => member.on(this));
  }

  get primary(): ServiceNode | undefined {
    return this.#stage.primary?.on(this);
  }

  /** Whether it is a dependent, and its primary has no process here. */
  get lacksPrimary(): boolean {
    const { primary } = this;
    return primary !== undefined && primary.#process?.program.isRunning !== true;
  }

  /** A frozen node cannot stop its service, and does so when it resumes. */
  get runsService(): boolean {
    return this.#process?.program.isRunning === true && !this.#process.life.paused;
  }

  /** The truth with which `status` is compared: whether a client would get a response. */
  get serves(): boolean {
    const isReachable = this.kernel.hasAddress || !this.#stage.setup.hasAddress;
    return this.runsService && isReachable && this.#process?.program.serves === true;
  }

  /** Ends every fault of the node's own. */
  repair(): void {
    [this.isProgramMissing, this.failsAtStart, this.failsCheck, this.isDisabled] = [
      false,
      false,
      false,
      false,
    ];
    [this.isHung, this.isProbeWrong, this.defect, this.activationMs, this.startMs] = [
      false,
      false,
      null,
      0,
      0,
    ];
    [this.disk.failsSaves, this.disk.fault, this.disk.pauseMs] = [false, null, 0];
    [this.disk.failsPrefetch, this.disk.prefetchMs] = [false, PREFETCH_MS];
  }

  restartService(stopMs: number): void {
    if (this.runsService) this.#process?.program.restart(stopMs);
  }

  crashService(): void {
    if (this.runsService) this.#process?.program.crash();
  }

  onStart(): void {
    if (this.lacksFolder) this.#stage.runner.fail(`the service starts on ${this.name} without its folder`);
    if (this.lacksPrimary && this.state !== 'stopped')
      this.#stage.runner.fail(`${this.#stage.lockName} starts on ${this.name} without its primary`);
    this.starts++;
    this.#requireAlone();
  }

  onKill(): void {
    this.kills++;
  }

  write(): void {
    if (this.disk.fault !== null) return;
    this.#stage.runner.results.operations++;
    this.disk.content = this.#stage.history.write(this.disk.content, this.name, this.#stage.now);
  }

  /** The owner changes the files of a stopped service, perhaps by replacing its folder. */
  edit(how: 'in-place' | 'old-marker' | 'no-marker'): void {
    const { disk } = this;
    if (disk.fault !== null) return;
    this.write();
    if (how === 'no-marker') disk.marker = null;
    if (how === 'old-marker') disk.marker &&= { ...disk.marker, token: 0, number: 1, base: null };
  }

  /** Installs the operating system again while the node is off. Unless `files` is null, they replace the folder. */
  reinstall(files: Pick<Disk, 'content' | 'marker'> | null): void {
    const { disk } = this;
    disk.installation++;
    if (files !== null) Object.assign(disk, { ...files, first: null });
  }

  startByHand(): void {
    const process = this.#process;
    if (process !== null) this.#stage.cluster.events.soon(process.life, () => process.program.startByHand());
  }

  /** Like `failover rescue`, once that has found no majority. */
  async rescue(save: StoredHead): Promise<void> {
    if (this.#bootedAtMs === null || this.#findRescueObstacle() !== null) return;
    await this.stopUnit();
    if (this.#bootedAtMs === null || this.#process !== null) return;
    if (this.disk.fault === null) {
      this.disk.installNewest(this.#stage.lockName, save);
      this.isRescuing = true;
    }
    this.boot();
  }

  async endRescue(): Promise<void> {
    this.isRescuing = false;
    await this.stopUnit();
    this.boot();
  }

  get hasJustBooted(): boolean {
    return this.#stage.now - (this.#bootedAtMs ?? 0) < BOOT_MS;
  }

  #findRescueObstacle(): string | null {
    const reachable = this.#stage.nodes.filter(
      (node) => node !== this && this.#stage.areConnected(this, node),
    );
    return reachable.find(({ kernel, state }) => kernel.hasAddress || state === 'rescuing')?.name ?? null;
  }

  /** The nodes that the lock keeps from running beside this one. */
  get #excluded(): ServiceNode[] {
    return this.#stage.nodes.filter((node) => node !== this && !node.isWithoutLock && !this.isWithoutLock);
  }

  #requireAlone(): void {
    const other = this.#excluded.find((node) => node.runsService);
    if (other !== undefined) this.#stage.runner.fail(`the service runs on ${this.name} and on ${other.name}`);
  }

  /** No crash excuses the loss of what a save had. A rescue may leave it in a copy, which `status` must then report. */
  #requireSaved(saved: number): void {
    const { history, runner } = this.#stage;
    const contents = [this.disk.content, ...this.disk.newerCopies.values()];
    if (!contents.some((content) => history.includes(content, saved)))
      runner.fail(`the service continues on ${this.name} without what the last save had`);
  }

  boot(): void {
    this.server.start();
    for (const unit of this.units) {
      unit.#bootedAtMs ??= this.#stage.now;
      unit.#isWanted = true;
      if (unit.#process === null) unit.#startProcess();
    }
  }

  signal(signal: NodeJS.Signals): void {
    const process = this.#process;
    if (process === null) return;
    this.#stage.cluster.events.soon(process.life, () => {
      if (STOP_SIGNALS.includes(signal)) process.program.relaySignal(() => process.candidate.signal(signal));
      else process.candidate.signal(signal);
    });
  }

  /** Like `systemctl stop`. Its SIGKILL is no crash, and excuses no loss. */
  async stopUnit(): Promise<void> {
    const process = this.#process;
    this.#isWanted = false;
    if (process === null) return;
    this.signal('SIGTERM');
    // A node that was frozen meanwhile has not had that time, and so counts as crashed.
    new DriftingClock(this.#stage.cluster.events, process.life).after(UNIT_STOP_MS, () => {
      if (this.#thawedAtMs > this.#stage.now - UNIT_STOP_MS) this.crashUnit();
      else this.#endProcess();
    });
    await this.#stage.until(() => process.life.dead);
  }

  async powerOff(): Promise<void> {
    await Promise.all(this.units.map((unit) => unit.stopUnit()));
    const { life } = this.server;
    this.server.stop();
    for (const unit of this.units) unit.#bootedAtMs = null;
    await this.#stage.until(() => life?.dead !== false);
  }

  /** A crash may lose what no save has had a chance to read. */
  crashUnit(): void {
    const { disk, state } = this;
    if (['holding', 'stopping'].includes(state) && this.#isSaving)
      this.#stage.history.excuse(disk.content, null, disk.attemptedAtMs);
    this.#endProcess();
  }

  cutPower(): void {
    for (const unit of this.units) {
      unit.#isWanted = false;
      unit.crashUnit();
      unit.#bootedAtMs = null;
      void unit.kernel.remove();
    }
    this.server.kill();
  }

  async freeze(forMs: number, units = this.units): Promise<void> {
    const lives = [...units.map((unit) => unit.#process?.life), this.server.life].flatMap(
      (life) => life ?? [],
    );
    for (const life of lives) life.paused = true;
    await this.#stage.pause(forMs);
    for (const unit of units) unit.#thawedAtMs = this.#stage.now;
    for (const life of lives) this.#stage.cluster.events.resume(life);
    await this.#stage.pause(1);
    for (const unit of units) if (unit.runsService) unit.#requireAlone();
  }

  async readStopTimeoutMs(): Promise<number> {
    return UNIT_STOP_MS;
  }

  #endProcess(): void {
    if (this.#process !== null) {
      this.#process.life.dead = true;
      this.#stage.links.onDeath(this.#process.life);
    }
    this.#process = null;
    this.#stage.cluster.clock.after(RESTART_MS, () => {
      if (this.#isWanted && this.#process === null) this.#startProcess();
    });
  }

  #startProcess(): void {
    const { cluster, runner, setup, lockName } = this.#stage;
    const life = cluster.newLife(this.name);
    const client = new Client({ ...cluster.ports(life), name: this.name });
    const log = (text: string): void => runner.log?.(`${this.name} ${lockName}: ${text}`);
    const health = new Health(2, log);
    const check = (): void => {
      health.record(this.failsCheck ? 'fails' : null);
      client.clock.after(CHECK_INTERVAL_MS, check);
    };
    check();
    const program = new ModelProgram(client.clock, this, setup.kind, setup.hasDaemon);
    const store = new ModelFolder(client, lockName, this.disk, setup.isLarge);
    store.onTakeover = (saved) => this.#requireSaved(saved);
    const { preferred: name, stopTimeoutMs } = setup;
    const onDefect = (error: unknown): void =>
      runner.fail(`a bug in the unit of ${this.name}: ${(error as Error).stack}`);
    const site = { client, name: lockName, node: this.name, ttlMs: TTL_MS, warn: log, notice: log, onDefect };
    const candidate = assemble(site, this.#role(site), {
      probe: setup.hasProbe ? this.#probe(site, store) : null,
      health,
      program,
      stopTimeoutMs,
      graceMs: GRACE_MS,
      preferredNode:
        name === null ? null : { name, isThisNode: name === this.name, afterMs: PREFER_AFTER_MS },
      folder: this.lacksFolder ? null : { store, intervalMs: SAVE_INTERVAL_MS, holderWaitMs: HOLDER_WAIT_MS },
      settingsId: '',
      links: this.#stage.links.of(life),
      primaryName: this.#stage.primary?.lockName,
      unit: this,
      rescueOrder: this.isRescuing
        ? {
            findObstacle: async () => this.#findRescueObstacle(),
            remove: () => {
              this.isRescuing = false;
            },
          }
        : null,
    });
    this.#process = { life, candidate, program };
    void candidate.run().then(async ({ reason, error }) => {
      if (reason === 'error' && !(error instanceof CommandError))
        runner.fail(`the unit of ${this.name} has failed: ${(error as Error).stack}`);
      if (program.isRunning) runner.fail(`the unit of ${this.name} has ended before its service`);
      await briefly(site, client.close());
      if (!life.dead) this.#endProcess();
    });
  }

  #probe({ client }: Site, store: ModelFolder): ProbeOptions {
    const run = async (): Promise<CheckFailure | null> => {
      await sleep(client.clock, PROBE_RESPONSE_MS);
      if (this.isProbeWrong) return { cause: 'exited with 127', exitCode: 127 };
      if (this.serves && !store.isServicePaused) {
        this.respondedAtMs = this.#stage.now;
        return null;
      }
      await sleep(client.clock, PROBE.timeoutMs);
      return { cause: 'did not finish in time' };
    };
    return { ...PROBE, id: this.probeId, failures: this.#stage.setup.probeFailures, run };
  }

  #role(site: Site): Role {
    const { client, name, notice: log } = site;
    const address = this.#stage.setup.hasAddress ? new ModelAddress(client.clock, this.kernel) : null;
    const onChange = (state: State): void => {
      log(`${state.name} ${explain(state) ?? ''}`);
      if ('hasRun' in state)
        [this.isWithoutLock, this.#isSaving] = [state.name === 'rescuing', state.name === 'holding'];
      this.#stage.onState(this, state);
    };
    return {
      beforeFolder: [],
      afterFolder: address === null ? [] : [address],
      observers: [{ onChange }],
      address,
      isLastResort: false,
      waitMs: null,
      isFatal: () => false,
      request: ({ signal, onQueued }) =>
        outlastOutage(client.clock, () => client.lock(name, { ttlMs: TTL_MS, signal, onQueued }), { signal }),
      release: (lock) => briefly(site, lock.release({ durable: true })),
    };
  }
}
