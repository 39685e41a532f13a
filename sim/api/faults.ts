/** The faults of the API simulation. Each is injected while a call is in flight, and reverts itself. */

import { CLUSTER_VERSION } from '../../core/base/cluster-version.ts';
import { SESSION_TIMEOUT_MS } from '../../core/base/limits.ts';
import type { Prng } from '../../core/base/prng.ts';
import { HEALTHY } from '../world/network.ts';
import type { ServerProcess } from '../world/server-process.ts';
import type { Fault } from './plan.ts';
import type { User } from './user.ts';
import type { Workload } from './workload.ts';

export class Faults {
  readonly injected: Fault[] = [];
  readonly #workload: Workload;
  readonly #prng: Prng;
  readonly #reverts = new Set<() => void>();
  #remainingFaults: number;

  constructor(workload: Workload) {
    this.#workload = workload;
    this.#prng = workload.runner.prng.fork();
    this.#remainingFaults = workload.plan.faults.length === 0 ? 0 : this.#prng.between(1, 4);
  }

  /** Called when a user begins a call. `isFencedRetry`: the library may retry it in a new session, without its lock. */
  maybeInject(user: User, isFencedRetry: boolean): void {
    const { plan, cluster, runner } = this.#workload;
    const prng = this.#prng;
    const shouldSleep = isFencedRetry && plan.faults.includes('client-sleeps');
    if (this.#remainingFaults === 0 || !(shouldSleep || prng.chance(3 / (plan.users * plan.callsPerUser))))
      return;
    this.#remainingFaults -= 1;
    const fault = shouldSleep ? 'client-sleeps' : prng.pick(plan.faults);
    const isClientFault = fault === 'lost-response' || fault === 'client-sleeps';
    const cancel = cluster.clock.after(isClientFault ? 0 : prng.fraction() * 2 * plan.syncMs[1], () => {
      this.#reverts.delete(revert);
      const server = (prng.chance(0.6) ? cluster.leader : null) ?? prng.pick(cluster.servers);
      runner.log?.(`fault: ${fault} of ${isClientFault ? user.life.name : server.node}`);
      this.injected.push(fault);
      this.#inject(fault, server, user);
    });
    const revert = (): void => cancel.cancel();
    this.#reverts.add(revert);
  }

  #inject(fault: Fault, server: ServerProcess, user: User): void {
    const { cluster, runner } = this.#workload;
    const { events } = runner;
    const { network, servers } = cluster;
    const prng = this.#prng;
    const forMs = prng.pick([10, 10, 300, 1_200]);
    const { life } = server;
    switch (fault) {
      case 'kill':
      case 'restart':
        if (life === null) return;
        if (fault === 'kill') server.kill();
        else server.stop();
        return this.#revertAfter(forMs, () => void this.#restart(server, life));
      case 'power-cut':
        for (const victim of (prng.chance(0.4) ? servers : [server]).filter(({ isUp }) => isUp)) {
          victim.powerCut(prng.pick(['synced', 'torn', 'all'] as const));
          this.#revertAfter(forMs, () => victim.start());
        }
        return;
      case 'pause':
        if (life === null || life.paused) return;
        life.paused = true;
        return this.#revertAfter(forMs, () => events.resume(life));
      case 'isolate':
        return this.#revertAfter(forMs, cluster.isolate(server.node));
      case 'lossy-network':
        network.conditions = {
          loss: prng.pick([0, 0.1, 0.3]),
          duplicate: prng.pick([0, 0.3]),
          corrupt: 0.02,
          delayMs: prng.pick([0, 30]),
        };
        return this.#revertAfter(2 * forMs, () => (network.conditions = HEALTHY));
      case 'small-packets':
        // The cluster must keep working with a small path MTU, so this fault is never reverted.
        network.datagramBytesMax = prng.pick([528, 1_192]);
        return;
      case 'stalled-disk':
        server.disk.stalledUntil = events.now + 2 * forMs;
        return this.#revertAfter(2 * forMs, () => (server.disk.stalledUntil = 0));
      case 'lost-response':
        return this.#revertAfter(forMs, network.block(servers, [user.life.name]));
      case 'client-sleeps':
        // The request is executed, its response is lost, and the session ends before the client can retry.
        this.#revertAfter(50, network.block(servers, [user.life.name]));
        return this.#revertAfter(20, () => {
          if (user.life.paused) return;
          events.sleep(user.life);
          this.#revertAfter(prng.chance(0.3) ? 2_500 : SESSION_TIMEOUT_MS + 1_500, () =>
            events.resume(user.life),
          );
        });
    }
  }

  /** Starts a server once the process `life` has ended. */
  async #restart(server: ServerProcess, life: { readonly dead: boolean }): Promise<void> {
    const { cluster, runner } = this.#workload;
    if (!(await cluster.waitUntil(() => life.dead, 30_000))) runner.fail(`${server.node} does not stop`);
    server.start();
  }

  /** Performs a rolling upgrade to the latest version. */
  async upgrade(): Promise<void> {
    const { cluster, plan } = this.#workload;
    for (const server of cluster.servers) {
      await cluster.clock.pause(this.#prng.fraction() * 4 * (plan.pauseMs + 5));
      server.versionMax = CLUSTER_VERSION;
      const { life } = server;
      if (life === null) continue;
      server.stop();
      await this.#restart(server, life);
      await cluster.waitUntil(() => server.server !== null, 2_000);
    }
  }

  #revertAfter(ms: number, undo: () => void): void {
    const revert = (): void => {
      if (this.#reverts.delete(revert)) undo();
    };
    this.#reverts.add(revert);
    this.#workload.cluster.clock.after(ms, revert);
  }

  /** Reverts all faults now. */
  heal(): void {
    this.#remainingFaults = 0;
    for (const revert of this.#reverts) revert();
  }
}
