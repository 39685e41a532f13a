/** A simulated node: its server, its disk, and a unit that runs the real life cycle as systemd would. */

import { Client } from '../../core/client/client.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import { STOP_SIGNALS } from '../../host/process/signals.ts';
import { Health } from '../../service-manager/health/health.ts';
import { assemble, type Role } from '../../service-manager/life-cycle/assemble.ts';
import type { Candidate } from '../../service-manager/life-cycle/candidate.ts';
import { explain, type State } from '../../service-manager/life-cycle/machine.ts';
import { briefly } from '../../service-manager/life-cycle/pause.ts';
import type { Stage } from '../liveness/stage.ts';
import { DriftingClock } from '../world/clock.ts';
import type { Life } from '../world/events.ts';
import type { ServerProcess } from '../world/server-process.ts';
import type { History } from './history.ts';
import { Disk, ModelFolder, NAME } from './model-folder.ts';
import { GRACE_MS, type Host, type KINDS, ModelProgram } from './model-program.ts';

/** The times are about a fifth of the units', so that a seed is quick. */
export const TTL_MS = 5_000;
export const HOLDER_WAIT_MS = 12_000;
export const UNIT_STOP_MS = 10_000;
const SAVE_INTERVAL_MS = 1_000;
const CHECK_INTERVAL_MS = 500;
const RESTART_MS = 1_000;
const PREFER_AFTER_MS = 2_000;

export interface Setup {
  readonly kind: keyof typeof KINDS;
  readonly stopTimeoutMs: number | null;
  readonly preferred: string | null;
}

export interface Surroundings extends Stage {
  readonly setup: Setup;
  readonly history: History;
  readonly nodes: readonly ServiceNode[];
  onState(node: ServiceNode, state: State): void;
}

export class ServiceNode implements Host {
  readonly name: string;
  readonly server: ServerProcess;
  readonly disk = new Disk();
  isProgramMissing = false;
  failsAtStart = false;
  failsCheck = false;
  isDisabled = false;
  /** How often the service was started here, and how often it was killed instead of stopping by itself. */
  starts = 0;
  kills = 0;
  readonly #stage: Surroundings;
  #isWanted = false;
  #thawedAtMs = Number.NEGATIVE_INFINITY;
  #process: { readonly life: Life; readonly candidate: Candidate; readonly program: ModelProgram } | null =
    null;

  constructor(stage: Surroundings, server: ServerProcess) {
    this.#stage = stage;
    this.server = server;
    this.name = server.node;
  }

  get state(): State['name'] | 'off' {
    return this.#process?.candidate.state.name ?? 'off';
  }

  /** A frozen node cannot stop its service, and does so when it resumes. */
  get runsService(): boolean {
    return this.#process?.program.isRunning === true && !this.#process.life.paused;
  }

  onStart(): void {
    this.starts++;
    this.#requireAlone();
  }

  onKill(): void {
    this.kills++;
  }

  write(): void {
    this.#stage.runner.results.operations++;
    this.disk.content = this.#stage.history.write(this.disk.content, this.name, this.#stage.now);
  }

  #requireAlone(): void {
    const other = this.#stage.nodes.find((node) => node !== this && node.runsService);
    if (other !== undefined) this.#stage.runner.fail(`the service runs on ${this.name} and on ${other.name}`);
  }

  boot(): void {
    this.server.start();
    this.#isWanted = true;
    if (this.#process === null) this.#startProcess();
  }

  signal(signal: NodeJS.Signals): void {
    const process = this.#process;
    if (process === null) return;
    this.#stage.cluster.events.soon(process.life, () => {
      if (STOP_SIGNALS.includes(signal)) process.program.signal();
      process.candidate.signal(signal);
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
    await this.stopUnit();
    const { life } = this.server;
    this.server.stop();
    await this.#stage.until(() => life?.dead !== false);
  }

  /** A crash may lose what no save has had a chance to read. */
  crashUnit(): void {
    const { disk, state } = this;
    if (['holding', 'stopping'].includes(state))
      this.#stage.history.excuse(disk.content, null, disk.attemptedAtMs);
    this.#endProcess();
  }

  cutPower(): void {
    this.#isWanted = false;
    this.crashUnit();
    this.server.kill();
  }

  async freeze(forMs: number): Promise<void> {
    const lives = [this.#process?.life, this.server.life].flatMap((life) => life ?? []);
    for (const life of lives) life.paused = true;
    await this.#stage.pause(forMs);
    this.#thawedAtMs = this.#stage.now;
    for (const life of lives) this.#stage.cluster.events.resume(life);
    await this.#stage.pause(1);
    if (this.runsService) this.#requireAlone();
  }

  async readStopTimeoutMs(): Promise<number> {
    return UNIT_STOP_MS;
  }

  #endProcess(): void {
    if (this.#process !== null) this.#process.life.dead = true;
    this.#process = null;
    this.#stage.cluster.clock.after(RESTART_MS, () => {
      if (this.#isWanted && this.#process === null) this.#startProcess();
    });
  }

  #startProcess(): void {
    const { cluster, runner, setup } = this.#stage;
    const life = cluster.newLife(this.name);
    const client = new Client({ ...cluster.ports(life), name: this.name });
    const log = (text: string): void => runner.log?.(`${this.name} unit: ${text}`);
    const health = new Health(2, log);
    const check = (): void => {
      health.record(this.failsCheck ? 'fails' : null);
      client.clock.after(CHECK_INTERVAL_MS, check);
    };
    check();
    const program = new ModelProgram(client.clock, this, setup.kind);
    const { preferred: name, stopTimeoutMs } = setup;
    const site = { client, name: NAME, node: this.name, ttlMs: TTL_MS, warn: log, notice: log };
    const candidate = assemble(site, this.#role(client, log), {
      health,
      program,
      stopTimeoutMs,
      graceMs: GRACE_MS,
      preferredNode:
        name === null ? null : { name, isThisNode: name === this.name, afterMs: PREFER_AFTER_MS },
      folder: {
        store: new ModelFolder(client, this.disk),
        intervalMs: SAVE_INTERVAL_MS,
        holderWaitMs: HOLDER_WAIT_MS,
      },
      settingsId: '',
      unit: this,
    });
    this.#process = { life, candidate, program };
    void candidate.run().then(async ({ reason, error }) => {
      if (reason === 'error') runner.fail(`the unit of ${this.name} has failed: ${(error as Error).stack}`);
      if (program.isRunning) runner.fail(`the unit of ${this.name} has ended before its service`);
      await briefly(client.clock, client.close());
      if (!life.dead) this.#endProcess();
    });
  }

  #role(client: Client, log: (text: string) => void): Role {
    const onChange = (state: State): void => {
      log(`${state.name} ${explain(state) ?? ''}`);
      this.#stage.onState(this, state);
    };
    return {
      beforeFolder: [],
      afterFolder: [],
      observers: [{ onChange }],
      address: null,
      isLastResort: false,
      waitMs: null,
      isFatal: () => false,
      request: ({ signal, onQueued }) =>
        outlastOutage(client.clock, () => client.lock(NAME, { ttlMs: TTL_MS, signal, onQueued }), { signal }),
      release: (lock) => briefly(client.clock, lock.release({ durable: true })),
    };
  }
}
