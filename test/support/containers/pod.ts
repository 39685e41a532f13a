// Runs a Kubernetes pod under runc as a kubelet would: its volumes, init containers, containers, probes and hooks.

import { chmodSync, chownSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Teardown, temporaryFolder } from '../processes.ts';
import type { ContainerNetwork } from './network.ts';
import { bind, Container, type Image } from './runtime.ts';

interface Action {
  readonly exec?: { readonly command: readonly string[] };
  readonly httpGet?: { readonly path: string; readonly port: string; readonly scheme: string };
}

interface ContainerSpec {
  readonly name: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
  readonly ports?: readonly { name: string; containerPort: number }[];
  readonly volumeMounts: readonly { name: string; mountPath: string; readOnly?: boolean }[];
  readonly securityContext: { readonly readOnlyRootFilesystem: boolean };
  readonly startupProbe?: Action;
  readonly livenessProbe?: Action;
  readonly readinessProbe?: Action;
  readonly lifecycle?: { readonly preStop: Action };
}

interface Volume {
  readonly name: string;
  readonly persistentVolumeClaim?: { readonly claimName: string };
  readonly secret?: { secretName: string; defaultMode: number; items: { key: string; path: string }[] };
}

export interface Pod {
  readonly metadata: { name: string; uid: string; deletionTimestamp?: string };
  readonly spec: {
    readonly initContainers: readonly ContainerSpec[];
    readonly containers: readonly ContainerSpec[];
    readonly volumes: readonly Volume[];
    readonly securityContext: { runAsUser: number; runAsGroup: number; fsGroup: number };
  };
}

export interface PodHost {
  readonly t: Teardown;
  readonly image: Image;
  readonly network: ContainerNetwork;
  /** Has a folder for each persistent volume claim. */
  readonly claims: string;
  /** Returns a Secret's values, in base64. */
  secret(name: string): Promise<Readonly<Record<string, string>>>;
}

export class RunningPod {
  readonly containers = new Map<string, Container>();
  readonly initContainers = new Map<string, Container>();
  readonly address: string;
  readonly #host: PodHost;
  readonly #pod: Pod;

  constructor(host: PodHost, pod: Pod, address: string) {
    this.#host = host;
    this.#pod = pod;
    this.address = address;
  }

  async start(namespace: string): Promise<void> {
    const { t, image, network } = this.#host;
    const { spec, metadata } = this.#pod;
    const fields: Readonly<Record<string, string>> = { 'metadata.name': metadata.name };
    const volumes = new Map<string, string>();
    for (const volume of spec.volumes) volumes.set(volume.name, await this.#mount(volume));
    const run = ({ command, args, env = [], volumeMounts, securityContext }: ContainerSpec): Container =>
      new Container(t, image, {
        entrypoint: command,
        command: args,
        environment: Object.fromEntries(
          env.map(({ name, value, valueFrom }) => [name, value ?? fields[valueFrom!.fieldRef.fieldPath]!]),
        ),
        mounts: [
          bind(network.resolvConf, '/etc/resolv.conf', true),
          ...volumeMounts.map((each) =>
            bind(volumes.get(each.name)!, each.mountPath, each.readOnly === true),
          ),
        ],
        user: `${spec.securityContext.runAsUser}:${spec.securityContext.runAsGroup}`,
        isReadOnly: securityContext.readOnlyRootFilesystem,
        namespace,
      });
    for (const container of spec.initContainers) {
      const running = run(container);
      this.initContainers.set(container.name, running);
      const { code, stderr } = await running.process.ended;
      if (code !== 0 || stderr !== '') throw new Error(`${container.name} exited with ${code}: ${stderr}`);
    }
    for (const container of spec.containers) this.containers.set(container.name, run(container));
  }

  /** Whether this probe succeeds in every container that has it. Throws if a container has exited. */
  async passes(probe: 'startupProbe' | 'livenessProbe' | 'readinessProbe'): Promise<boolean> {
    for (const container of this.#pod.spec.containers) {
      const { hasEnded, stderr } = this.containers.get(container.name)!.process;
      if (hasEnded) throw new Error(`${container.name} of ${this.#pod.metadata.name} has exited: ${stderr}`);
      if (!(await this.#perform(container, container[probe]))) return false;
    }
    return true;
  }

  /** Throws unless all containers exit with 0. */
  async stop(): Promise<void> {
    const stopContainer = async (container: ContainerSpec): Promise<void> => {
      if (!(await this.#perform(container, container.lifecycle?.preStop))) throw new Error('preStop failed');
      const { code, stderr } = await this.containers.get(container.name)!.stop();
      if (code !== 0) throw new Error(`${container.name} exited with ${code}: ${stderr}`);
    };
    await Promise.all(this.#pod.spec.containers.map(stopContainer));
  }

  async #perform({ name, ports }: ContainerSpec, { exec, httpGet }: Action = {}): Promise<boolean> {
    if (exec !== undefined) return (await this.containers.get(name)!.exec(...exec.command)).code === 0;
    if (httpGet === undefined) return true;
    const port = ports?.find((each) => each.name === httpGet.port)?.containerPort;
    const url = `${httpGet.scheme}://${this.address}:${port}${httpGet.path}`;
    // A kubelet does not verify certificates.
    return (await this.#host.network.curl(url, '--insecure')) !== null;
  }

  /** Every volume belongs to root and the pod's fsGroup. A Secret's files are symbolic links, as a kubelet's are. */
  async #mount({ persistentVolumeClaim: claim, secret }: Volume): Promise<string> {
    const { fsGroup } = this.#pod.spec.securityContext;
    const folder = claim ? join(this.#host.claims, claim.claimName) : temporaryFolder(this.#host.t);
    if (claim) mkdirSync(join(folder, 'lost+found'), { recursive: true, mode: 0o700 });
    chownSync(folder, 0, fsGroup);
    chmodSync(folder, 0o2775);
    if (secret === undefined) return folder;
    const values = await this.#host.secret(secret.secretName);
    mkdirSync(join(folder, '..data'));
    for (const { key, path } of secret.items) {
      writeFileSync(join(folder, '..data', path), values[key]!, {
        encoding: 'base64',
        mode: secret.defaultMode,
      });
      symlinkSync(join('..data', path), join(folder, path));
    }
    return folder;
  }
}
