// Builds the container image, unpacks it with skopeo and umoci, and runs containers from it under runc.

import { randomUUID } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { identityOfCheckout } from '../../../deploy/build/identity.ts';
import type { Architecture } from '../../../deploy/build/node-binary.ts';
import { PLATFORMS } from '../../../deploy/container/base.ts';
import { buildImage } from '../../../deploy/container/image.ts';
import { programFor } from '../build.ts';
import { type Ended, type Running, startProgram, type Teardown, temporaryFolder } from '../processes.ts';
import { output } from './network.ts';

const HOST = process.arch as Architecture;

export interface Image {
  readonly rootfs: string;
  readonly config: {
    readonly Entrypoint: readonly string[];
    readonly Cmd: readonly string[];
    readonly Env: readonly string[];
    readonly User: string;
    readonly WorkingDir: string;
    readonly Healthcheck: { readonly Test: readonly string[] };
  };
}

export interface Mount {
  readonly destination: string;
  readonly source: string;
  readonly type: 'bind' | 'tmpfs';
  readonly options: readonly string[];
}

export interface ContainerOptions {
  readonly entrypoint?: readonly string[] | undefined;
  readonly command?: readonly string[] | undefined;
  readonly environment?: Readonly<Record<string, string>> | undefined;
  readonly mounts?: readonly Mount[];
  /** `UID:GID`; by default the image's. */
  readonly user?: string;
  readonly isReadOnly: boolean;
  readonly input?: Uint8Array;
  /** The path of a network namespace; by default the container has only loopback. */
  readonly namespace?: string | undefined;
}

export function bind(source: string, destination: string, isReadOnly: boolean): Mount {
  return { source, destination, type: 'bind', options: ['bind', isReadOnly ? 'ro' : 'rw'] };
}

/** Returns the path of an OCI archive. */
export async function imageArchive(t: Teardown, architectures = [HOST]): Promise<string> {
  const programs: Partial<Record<Architecture, string>> = {};
  for (const architecture of architectures) programs[architecture] = await programFor({ architecture });
  const outfile = join(temporaryFolder(t), 'image.tar');
  await buildImage({ identity: identityOfCheckout(), programs, outfile, compression: 0 });
  return outfile;
}

export async function unpackImage(t: Teardown, archive: string, architecture = HOST): Promise<Image> {
  const folder = temporaryFolder(t);
  const [layout, rootfs] = [`${join(folder, 'layout')}:image`, join(folder, 'rootfs')];
  const platform = ['--override-arch', PLATFORMS[architecture].name];
  await output(t, 'skopeo', [...platform, 'copy', `oci-archive:${archive}`, `oci:${layout}`]);
  await output(t, 'umoci', ['raw', 'unpack', '--image', layout, rootfs]);
  const { config } = JSON.parse(await output(t, 'skopeo', ['inspect', '--config', '--raw', `oci:${layout}`]));
  return { rootfs, config };
}

export class Container {
  readonly process: Running;
  readonly #t: Teardown;
  readonly #id = `bramble-test-${randomUUID()}`;
  readonly #state: readonly string[];

  constructor(t: Teardown, image: Image, options: ContainerOptions) {
    const bundle = temporaryFolder(t);
    mkdirSync(join(bundle, 'state'));
    writeFileSync(join(bundle, 'config.json'), JSON.stringify(runtimeSpec(image, options)));
    this.#t = t;
    this.#state = ['--root', join(bundle, 'state')];
    this.process = startProgram(
      t,
      'runc',
      [...this.#state, 'run', '--bundle', bundle, this.#id],
      options.input === undefined ? {} : { input: options.input },
    );
    t.teardown(async () => {
      const ignore = { teardown: () => {} };
      await startProgram(ignore, 'runc', [...this.#state, 'delete', '--force', this.#id]).ended;
    });
  }

  #runc(...args: readonly string[]): Running {
    return startProgram(this.#t, 'runc', [...this.#state, ...args]);
  }

  /** Runs a command in the container, with its user and environment. */
  exec(...command: readonly string[]): Promise<Ended> {
    return this.#runc('exec', this.#id, ...command).ended;
  }

  execWithInput(input: Uint8Array, ...command: readonly string[]): Promise<Ended> {
    return startProgram(this.#t, 'runc', [...this.#state, 'exec', this.#id, ...command], { input }).ended;
  }

  /** Like `exec`, but returns stdout, and throws if the command fails. */
  output(...command: readonly string[]): Promise<string> {
    return output(this.#t, 'runc', [...this.#state, 'exec', this.#id, ...command]);
  }

  /** Signals PID 1, and waits for the container to exit. */
  async stop(signal = 'SIGTERM'): Promise<Ended> {
    await this.#runc('kill', this.#id, signal).ended;
    return this.process.ended;
  }
}

/** The container has no capabilities, and its own namespaces. */
function runtimeSpec({ rootfs, config }: Image, options: ContainerOptions): object {
  const { entrypoint, command, environment = {}, mounts = [], user = config.User, namespace } = options;
  const [uid, gid] = user.split(':').map(Number);
  return {
    ociVersion: '1.0.2',
    root: { path: rootfs, readonly: options.isReadOnly },
    hostname: 'container',
    process: {
      user: { uid, gid },
      args: [...(entrypoint ?? config.Entrypoint), ...(command ?? (entrypoint ? [] : config.Cmd))],
      env: [...config.Env, ...Object.entries(environment).map(([name, value]) => `${name}=${value}`)],
      cwd: config.WorkingDir,
      capabilities: {},
      noNewPrivileges: true,
    },
    mounts: [
      { destination: '/proc', type: 'proc', source: 'proc' },
      { destination: '/dev', type: 'tmpfs', source: 'tmpfs', options: ['mode=755'] },
      ...mounts,
    ],
    linux: {
      namespaces: [
        ...['pid', 'ipc', 'uts', 'mount'].map((type) => ({ type })),
        { type: 'network', path: namespace },
      ],
    },
  };
}
