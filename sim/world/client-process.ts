/**
 * A simulated client process, with its own clock, running the production client library. simulated-client.ts defines
 * its workload.
 */

import type { Prng } from '../../core/base/prng.ts';
import { Client } from '../../core/client/client.ts';
import type { RecipeGuarantees } from '../checks/recipe-guarantees.ts';
import type { ClientProfile } from '../clients/client-profile.ts';
import { RecipeUser } from '../clients/recipe-user.ts';
import type { Recorder } from '../clients/recorder.ts';
import type { Semaphore } from '../clients/semaphore.ts';
import { type OnDeadline, SimulatedClient } from '../clients/simulated-client.ts';
import type { Ends } from '../clients/worker.ts';
import { DriftingClock } from './clock.ts';
import type { ClientPorts, SimulatedCluster } from './cluster.ts';
import { Life } from './events.ts';
import { HEALTHY } from './network.ts';

const START_TIME_MS = Date.UTC(2027, 0, 1);

export interface ClientProcessOptions {
  readonly cluster: SimulatedCluster;
  readonly host: string;
  readonly servers: readonly string[];
  readonly prng: Prng;
  readonly rate: number;
  readonly recorder: Recorder;
  readonly profile: ClientProfile;
  /** `semaphore` and `ends` are shared by all clients. */
  readonly semaphore: Semaphore;
  readonly ends: Ends;
  /** If set, the process runs the workload of recipe-user.ts. */
  readonly recipes?: RecipeGuarantees | null;
  /** Called when the client acquires a lock. */
  readonly onGranted: () => void;
  /** Called when the client computes a lease deadline on its own clock. */
  readonly onDeadline: OnDeadline;
  readonly onFailure: (error: unknown) => void;
}

export class ClientProcess {
  readonly host: string;
  readonly #options: ClientProcessOptions;
  #life: Life | null = null;
  #stopping = false;
  #endpointCount = 0;

  constructor(options: ClientProcessOptions) {
    this.#options = options;
    this.host = options.host;
  }

  get life(): Life | null {
    return this.#life;
  }

  /**
   * Creates a client's endpoint and clock on the host `from`: this process's host, or one that is exempt from faults.
   */
  open(life: Life, from: string): ClientPorts {
    const { cluster, prng, rate } = this.#options;
    this.#endpointCount += 1;
    const clock = new DriftingClock(cluster.events, life, { rate, origin: 77_000 * this.#endpointCount });
    const address = `${from}:${10_000 + this.#endpointCount}`;
    return cluster.ports(life, { host: from, address, clock, entropy: prng.fork() });
  }

  /** Connects a new client to the cluster, or to a subset of its servers. */
  connect(
    life: Life,
    from = this.host,
    servers = this.#options.servers,
  ): ClientPorts & { client: Client; timeoutMs: number } {
    const ports = this.open(life, from);
    const { timeoutMs } = this.#options.profile;
    return { ...ports, timeoutMs, client: new Client({ ...ports, servers, timeoutMs }) };
  }

  start(): void {
    if (this.#life !== null || this.#stopping) return;
    const life = new Life(this.host);
    this.#life = life;
    this.#options.cluster.events.soon(life, () => {
      const { recipes = null, onFailure } = this.#options;
      (recipes === null ? this.#work(life) : this.#useRecipes(life, recipes)).catch(onFailure);
    });
  }

  kill(): void {
    if (this.#life !== null) this.#life.dead = true;
    this.#life = null;
  }

  /** Stops the workload after the current operation. */
  stop(): void {
    this.#stopping = true;
  }

  get isWorking(): boolean {
    return this.#life !== null;
  }

  async #useRecipes(life: Life, guarantees: RecipeGuarantees): Promise<void> {
    const { cluster, servers, profile, prng, onGranted } = this.#options;
    const ports = this.open(life, this.host);
    // Wall clocks differ by up to two seconds.
    const originMs = START_TIME_MS + prng.between(0, 2_000);
    const host = { name: this.host, now: () => originMs + cluster.events.now };
    const client = new Client({ ...ports, servers, host, timeoutMs: profile.timeoutMs });
    const isStopping = (): boolean => this.#stopping;
    await new RecipeUser({
      client,
      clock: ports.clock,
      life,
      prng,
      guarantees,
      onGranted,
      isStopping,
    }).work();
    this.kill();
  }

  async #work(life: Life): Promise<void> {
    const { cluster, recorder, profile, semaphore, ends, prng, onGranted, onDeadline } = this.#options;
    while (!this.#stopping) {
      const { client, clock } = this.connect(life);
      let second: Client | null = null;
      const secondClient = (): Client => {
        second ??= this.connect(life).client;
        return second;
      };
      const environment = {
        client,
        secondClient,
        clock,
        recorder,
        profile,
        semaphore,
        ends,
        prng,
        onGranted,
        onDeadline,
      };
      let user = new SimulatedClient(environment);
      do {
        if (!(await user.act())) user = new SimulatedClient(environment);
        await clock.pause(prng.fraction() * profile.pauseMs);
        // Occasionally close the client and reconnect. Do so more often on a faulty network, where the close request
        // may need a retransmission.
      } while (!this.#stopping && !prng.chance(cluster.network.conditions === HEALTHY ? 0.05 : 0.3));
      await Promise.all([client.close(), (second as Client | null)?.close()]);
    }
    this.kill();
  }
}
