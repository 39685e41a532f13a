// Stands in for a namespace's scheduler, kubelets and DNS server. It runs the pods that the real controllers create,
// each at a new address, reports their readiness, and publishes the names that the real Endpoints have.

import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, WAIT_TIMEOUT_MS } from '../processes.ts';
import type { ControlPlane } from './control-plane.ts';
import { type Pod, type PodHost, RunningPod } from './pod.ts';

const POLL_MS = 500;

interface Endpoints {
  readonly metadata: { readonly name: string };
  readonly subsets?: readonly { readonly addresses?: readonly { ip: string; hostname?: string }[] }[];
}

export class Kubelet {
  /** The pods that are ready and not terminating, by name. */
  readonly ready = new Map<string, RunningPod>();
  /** The latest pod of each name, ready or not. */
  readonly pods = new Map<string, RunningPod>();
  /** For each pod that was stopped, the number of other pods that were ready at that time. */
  readonly readyAtStops: number[] = [];
  readonly #host: PodHost;
  readonly #api: ControlPlane['api'];
  readonly #namespace: string;
  readonly #seen = new Set<string>();
  readonly #terminating = new Set<string>();
  readonly #tasks: Promise<void>[] = [];
  #isStopped = false;
  #failure: unknown = null;

  constructor(host: Omit<PodHost, 'secret'>, { api }: ControlPlane, namespace: string) {
    this.#api = (path, ...rest) => api(`/api/v1/namespaces/${namespace}/${path}`, ...rest);
    const secret = async (name: string) =>
      (await this.#api<{ data: Record<string, string> }>(`secrets/${name}`)).data;
    this.#host = { ...host, secret };
    this.#namespace = namespace;
    this.#supervise(this.#watch());
  }

  /** Waits for the probes in flight, because a test that has ended cannot start programs. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    // After a failure, an init container may never end.
    await Promise.race([Promise.allSettled(this.#tasks), sleep(WAIT_TIMEOUT_MS, null, { ref: false })]);
  }

  /** Like `eventually`, but fails at once if a pod has failed. A rollout restarts several pods in turn. */
  until(condition: () => boolean | Promise<boolean>, what: string): Promise<void> {
    const check = async (): Promise<boolean> => {
      if (this.#failure !== null) throw this.#failure;
      await sleep(POLL_MS);
      return condition();
    };
    return eventually(check, what, 4 * WAIT_TIMEOUT_MS);
  }

  #supervise(task: Promise<void>): void {
    this.#tasks.push(task);
    task.catch((error: unknown) => {
      this.#failure ??= error;
    });
  }

  async #watch(): Promise<void> {
    for (; !this.#isStopped; await sleep(POLL_MS)) {
      for (const pod of (await this.#api<{ items: Pod[] }>('pods')).items) {
        const { uid, deletionTimestamp } = pod.metadata;
        if (deletionTimestamp !== undefined) this.#terminating.add(uid);
        if (this.#seen.has(uid) || this.#isStopped) continue;
        this.#seen.add(uid);
        this.#supervise(this.#run(pod, 10 + this.#seen.size));
      }
      const { items } = await this.#api<{ items: Endpoints[] }>('endpoints');
      const records = items.flatMap(({ metadata, subsets = [] }) =>
        subsets
          .flatMap(({ addresses = [] }) => addresses.filter(({ hostname }) => hostname !== undefined))
          .map(
            ({ ip, hostname }) =>
              [`${hostname}.${metadata.name}.${this.#namespace}.svc.cluster.local`, ip] as const,
          ),
      );
      this.#host.network.setNames(records);
    }
  }

  async #run(pod: Pod, host: number): Promise<void> {
    const { name, uid } = pod.metadata;
    await this.#api(`pods/${name}/binding`, 'POST', { metadata: { name }, target: { name: `node-${host}` } });
    const { address, namespace, detach } = await this.#host.network.attach(host);
    const running = new RunningPod(this.#host, pod, address);
    this.pods.set(name, running);
    const report = async (isReady: boolean): Promise<void> => {
      if (isReady) this.ready.set(name, running);
      else this.ready.delete(name);
      const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False' }];
      const status = { phase: 'Running', podIP: address, podIPs: [{ ip: address }], conditions };
      await this.#api(`pods/${name}/status`, 'PATCH', { status });
    };
    await running.start(namespace);
    await report(false);
    let hasStarted = false;
    for (; !this.#terminating.has(uid); await sleep(2 * POLL_MS)) {
      if (this.#isStopped) return;
      hasStarted ||= await running.passes('startupProbe');
      const isReady = hasStarted && (await running.passes('readinessProbe'));
      if (isReady !== this.ready.has(name)) await report(isReady);
    }
    this.ready.delete(name);
    this.readyAtStops.push(this.ready.size);
    await running.stop();
    await detach();
    await this.#api(`pods/${name}`, 'DELETE', { gracePeriodSeconds: 0 });
  }
}
