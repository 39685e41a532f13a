// Stands in for `docker compose`: runs the services of deploy/compose/compose.yaml under runc, as that file defines them.

import { chmodSync, chownSync, existsSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parse } from 'yaml';
import { ROOT } from '../../../deploy/build/places.ts';
import { eventually, type Teardown, temporaryFolder } from '../processes.ts';
import type { Attachment, ContainerNetwork } from './network.ts';
import { bind, Container, type ContainerOptions, type Image, type Mount } from './runtime.ts';

export const COMPOSE_FILE = join(ROOT, 'deploy', 'compose', 'compose.yaml');

export interface Service {
  readonly image: string;
  readonly entrypoint?: readonly string[];
  readonly command?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly volumes?: readonly string[];
  readonly tmpfs?: readonly string[];
  readonly ports?: readonly string[];
  readonly read_only?: boolean;
  readonly healthcheck?: { readonly test?: readonly string[] };
}

/** Variables have their default values. */
export function composeServices(): Readonly<Record<string, Service>> {
  const text = readFileSync(COMPOSE_FILE, 'utf8').replace(/\$\{\w+:-([^}]*)\}/g, '$1');
  return parse(text, { merge: true }).services;
}

export class ComposeProject {
  readonly #t: Teardown;
  readonly #image: Image;
  readonly #network: ContainerNetwork;
  readonly #volumes: string;
  readonly #services = composeServices();
  readonly #running = new Map<string, { container: Container; attachment: Attachment }>();

  constructor(t: Teardown, image: Image, network: ContainerNetwork) {
    this.#t = t;
    this.#image = image;
    this.#network = network;
    this.#volumes = temporaryFolder(t);
  }

  /** Starts a container of the service without a network. `extra` adds mounts, and replaces other options. */
  run(name: string, extra: Partial<ContainerOptions> = {}): Container {
    const { entrypoint, command, environment, volumes = [], tmpfs = [], read_only } = this.#services[name]!;
    const mounts = [
      ...tmpfs.map((entry): Mount => {
        const [destination = '', options = ''] = entry.split(':');
        return { destination, type: 'tmpfs', source: 'tmpfs', options: ['noexec', ...options.split(',')] };
      }),
      ...volumes.map((entry) => this.#volume(entry)),
      ...(extra.mounts ?? []),
    ];
    const options = { entrypoint, command, environment, isReadOnly: read_only === true, ...extra, mounts };
    return new Container(this.#t, this.#image, options);
  }

  /** Starts the service at an address that ends with `host`. As in Docker, its name resolves only while it runs. */
  async start(name: string, host: number, extra: Partial<ContainerOptions> = {}): Promise<Container> {
    const attachment = await this.#network.attach(host);
    const mounts = [bind(this.#network.resolvConf, '/etc/resolv.conf', true), ...(extra.mounts ?? [])];
    const container = this.run(name, { ...extra, mounts, namespace: attachment.namespace });
    this.#running.set(name, { container, attachment });
    this.#publishNames();
    return container;
  }

  /** Returns the exit code. */
  async stop(name: string, signal?: string): Promise<number | null> {
    const { container, attachment } = this.#running.get(name)!;
    const { code } = await container.stop(signal);
    this.#running.delete(name);
    this.#publishNames();
    await attachment.detach();
    return code;
  }

  removeVolume(name: string): void {
    rmSync(join(this.#volumes, name), { recursive: true });
  }

  container(name: string): Container {
    return this.#running.get(name)!.container;
  }

  address(name: string): string {
    return this.#running.get(name)!.attachment.address;
  }

  /** Waits until the service's health check, or else the image's, succeeds. */
  async whenHealthy(name: string): Promise<void> {
    const [, ...check] = this.#services[name]?.healthcheck?.test ?? this.#image.config.Healthcheck.Test;
    const container = this.container(name);
    await container.process.line(/"listening"/);
    await eventually(async () => (await container.exec(...check)).code === 0, `${name} is healthy`);
  }

  #publishNames(): void {
    this.#network.setNames([...this.#running].map(([name, { attachment }]) => [name, attachment.address]));
  }

  /** As in Docker, a new named volume gets the owner and mode of its mount point in the image, or else is root's. */
  #volume(entry: string): Mount {
    const [source = '', destination = '', mode] = entry.split(':');
    const folder = join(source.startsWith('.') ? dirname(COMPOSE_FILE) : this.#volumes, source);
    if (!source.startsWith('.') && !existsSync(folder)) {
      const mountPoint = statSync(join(this.#image.rootfs, destination), { throwIfNoEntry: false });
      mkdirSync(folder);
      chownSync(folder, mountPoint?.uid ?? 0, mountPoint?.gid ?? 0);
      chmodSync(folder, mountPoint?.mode ?? 0o755);
    }
    return bind(folder, destination, mode === 'ro');
  }
}
