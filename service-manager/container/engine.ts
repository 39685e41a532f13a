/**
 * A client of the Docker Engine API on a Unix socket. No API version is accepted by all engines in use, so each request
 * names the one in the engine's range that is closest to API_MINOR.
 */

import { hash } from 'node:crypto';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { formatDuration } from '../../host/parsing/durations.ts';
import type { RunAs } from '../job/job.ts';
import { STOP_TIMEOUT_MS_MAX } from '../life-cycle/program-resource.ts';
import { parseRunAs } from './run-as.ts';

const DEFAULT_HOST = 'unix:///var/run/docker.sock';
const TIMEOUT_MS = 20_000;
/** Version 1.41 is that of Docker 20.10, the oldest engine that is tested. */
const API_MINOR = 41;

/** Its message is a clause that says why a container cannot run. */
export class ContainerError extends Error {}

export interface Mount {
  /** The volume's name; null for a bind mount. */
  readonly volume: string | null;
  /** Its path on this machine. Empty if a volume's driver has not mounted it. */
  readonly source: string;
  readonly destination: string;
  readonly isWritable: boolean;
}

export interface ContainerState {
  readonly id: string;
  readonly imageId: string;
  /** The pid of its first process; null unless it runs. */
  readonly pid: number | null;
  readonly exitCode: number;
  /** Whether it runs, and fails the health check of its image or its Compose file. */
  readonly isUnhealthy: boolean;
  /** In the form of --restart; null if the engine never starts it by itself. */
  readonly restartPolicy: string | null;
  readonly isRemovedOnExit: boolean;
  /** 0 unless the container was created with a stop timeout. */
  readonly stopTimeoutMs: number;
  readonly mounts: readonly Mount[];
  readonly runAs: RunAs;
  /** The files from which Compose has created it, or null. */
  readonly composeFiles: string | null;
}

interface Inspected {
  readonly Id: string;
  readonly Image?: string;
  readonly Name: string;
  readonly State: {
    readonly Running: boolean;
    readonly Pid: number;
    readonly ExitCode: number;
    readonly Health?: { readonly Status: string } | null;
  };
  readonly Config?: {
    readonly StopTimeout?: number | null;
    readonly User?: string;
    readonly Env?: readonly string[] | null;
    readonly Labels?: Readonly<Record<string, string>> | null;
  };
  readonly HostConfig: {
    readonly RestartPolicy?: { readonly Name: string; readonly MaximumRetryCount?: number };
    readonly AutoRemove?: boolean;
    readonly GroupAdd?: readonly string[] | null;
  };
  readonly Mounts?: readonly {
    Type: string;
    Name?: string;
    Source: string;
    Destination: string;
    RW: boolean;
  }[];
}

interface InspectedImage {
  readonly Created?: string;
  readonly RootFS?: { readonly Layers?: readonly string[] };
  readonly Config?: Readonly<Partial<Record<'Env' | 'Entrypoint' | 'Cmd', readonly string[] | null>>>;
}

interface Call {
  readonly method: string;
  readonly path: string;
  readonly signal: AbortSignal | undefined;
  readonly body?: object | undefined;
}

export class Engine {
  /** The address in the form of DOCKER_HOST. */
  readonly host: string;
  /** The beginning of each path, such as `/v1.41`. */
  #prefix: string | null = null;

  constructor(dockerHost: string | undefined) {
    this.host = dockerHost || DEFAULT_HOST;
    if (!this.host.startsWith('unix://'))
      throw new ContainerError(
        'DOCKER_HOST is no unix:// address, and bramble could not stop a container on a remote engine',
      );
  }

  /** The machine on which the engine runs. */
  async machine(): Promise<{ readonly hostname: string; readonly kernel: string }> {
    const info = (await this.#request('GET', '/info')) as { Name: string; KernelVersion: string } | null;
    if (info === null) throw new ContainerError(`${this.host} is no Docker engine`);
    return { hostname: info.Name, kernel: info.KernelVersion };
  }

  async inspect(name: string): Promise<ContainerState> {
    const found = (await this.#request('GET', `/containers/${name}/json`)) as Inspected | null;
    // The engine would also take a name such as "db" for the beginning of another container's id.
    if (found?.Name !== `/${name}` || !/^[\da-f]{64}$/.test(found.Id))
      throw new ContainerError(
        `no container has that name. Create it on every node with: docker create --name ${name} IMAGE`,
      );
    const { Id: id, State, Config, HostConfig, Mounts } = found;
    const policy = HostConfig.RestartPolicy?.Name || 'no';
    const retries = HostConfig.RestartPolicy?.MaximumRetryCount;
    const stopSeconds = Config?.StopTimeout ?? 0;
    return {
      id,
      imageId: found.Image?.replace('sha256:', '') ?? '',
      pid: State.Running ? State.Pid : null,
      exitCode: State.ExitCode,
      isUnhealthy: State.Running && State.Health?.Status === 'unhealthy',
      restartPolicy: policy === 'no' ? null : policy + (retries ? `:${retries}` : ''),
      isRemovedOnExit: HostConfig.AutoRemove === true,
      // -1 means no limit.
      stopTimeoutMs: Math.min(STOP_TIMEOUT_MS_MAX, stopSeconds < 0 ? Infinity : stopSeconds * 1_000),
      mounts: (Mounts ?? [])
        .filter(({ Type }) => Type !== 'tmpfs')
        .map(({ Name, Source, Destination, RW }) => ({
          volume: Name || null,
          source: Source,
          destination: Destination,
          isWritable: RW,
        })),
      runAs: parseRunAs(Config?.User ?? '', HostConfig.GroupAdd ?? [], Config?.Env ?? []),
      composeFiles: Config?.Labels?.['com.docker.compose.project.config_files'] || null,
    };
  }

  /** Identifies an image's content. Its id does not, because the classic and the containerd store derive it differently. */
  async contentIdOf(imageId: string): Promise<string | undefined> {
    const image = (await this.#request(
      'GET',
      `/images/${encodeURIComponent(imageId)}/json`,
    )) as InspectedImage | null;
    const { Created = '', RootFS, Config } = image ?? {};
    if (RootFS?.Layers === undefined) return undefined;
    const lists = [RootFS.Layers, Config?.Env, Config?.Entrypoint, Config?.Cmd].map((list) => list ?? []);
    return hash('sha256', JSON.stringify([Date.parse(Created), lists]));
  }

  /** The folder for which a volume with the option `bind` stands; null for any other volume. */
  async deviceOf(volume: string): Promise<string | null> {
    const found = await this.#request('GET', `/volumes/${encodeURIComponent(volume)}`);
    const { o = '', device = null } = (found as { Options?: Record<string, string> } | null)?.Options ?? {};
    return /\br?bind\b/.test(o) ? device : null;
  }

  async clearRestartPolicy(id: string): Promise<void> {
    await this.#request('POST', `/containers/${id}/update`, TIMEOUT_MS, { RestartPolicy: { Name: 'no' } });
  }

  /**
   * Calls `listener` once it has subscribed, and whenever a container of this name may have started. Settles when the
   * connection ends, which does not keep this process alive.
   */
  async watchStarts(name: string, signal: AbortSignal, listener: () => void): Promise<void> {
    const filters = JSON.stringify({ type: ['container'], container: [name], event: ['start'] });
    const path = `/events?filters=${encodeURIComponent(filters)}`;
    const response = await this.#sendVersioned({ method: 'GET', path, signal });
    if (response.statusCode !== 200) return void response.destroy();
    response.socket.unref();
    listener();
    for await (const _ of response) listener();
  }

  /** This request has no timeout: the engine would still carry it out, so the caller must learn when it has. */
  async start(id: string): Promise<void> {
    await this.#request('POST', `/containers/${id}/start`, null);
  }

  /** The engine sends the container's stop signal, and SIGKILL after `graceMs`, rounded up to seconds. */
  async stop(id: string, graceMs: number): Promise<void> {
    const seconds = Math.max(0, Math.ceil(graceMs / 1_000));
    await this.#request('POST', `/containers/${id}/stop?t=${seconds}`, seconds * 1_000 + TIMEOUT_MS);
  }

  /** Like `stop` with another signal, which older engines cannot do in one request. The engine sends no SIGKILL. */
  async stopWith(id: string, signal: string, graceMs: number): Promise<void> {
    await this.#request('POST', `/containers/${id}/kill?signal=${signal}`);
    await this.#request('POST', `/containers/${id}/wait`, Math.max(0, Math.ceil(graceMs)) + TIMEOUT_MS);
  }

  /** Resolves to the response's JSON, or to null if it has none or the resource does not exist. */
  async #request(
    method: string,
    path: string,
    timeoutMs: number | null = TIMEOUT_MS,
    body?: object,
  ): Promise<unknown> {
    const signal = timeoutMs === null ? undefined : AbortSignal.timeout(timeoutMs);
    try {
      const response = await this.#sendVersioned({ method, path, signal, body });
      const json = await text(response);
      const status = response.statusCode as number;
      if (status === 404 && method === 'GET') return null;
      const content = json === '' ? null : JSON.parse(json);
      if (status < 400) return content;
      throw new ContainerError(`the Docker engine refused: ${content?.message ?? status}`);
    } catch (error) {
      if (error instanceof ContainerError) throw error;
      const cause = signal?.aborted
        ? `did not respond within ${formatDuration(timeoutMs as number)}`
        : describeFailure(error as NodeJS.ErrnoException);
      throw new ContainerError(`the Docker engine at ${this.host} ${cause}`);
    }
  }

  /** An upgrade may change the engine's range while this process runs. The engine then refuses with 400, before it acts. */
  async #sendVersioned(call: Call): Promise<IncomingMessage> {
    const prefix = this.#prefix ?? (await this.#negotiate(call.signal));
    const response = await this.#send({ ...call, path: prefix + call.path });
    if (response.statusCode !== 400) return response;
    const current = await this.#negotiate(AbortSignal.timeout(TIMEOUT_MS)).catch(() => prefix);
    if (current === prefix) return response;
    response.destroy();
    return this.#send({ ...call, path: current + call.path });
  }

  async #negotiate(signal: AbortSignal | undefined): Promise<string> {
    const response = await this.#send({ method: 'GET', path: '/version', signal });
    const json = await text(response);
    const range = response.statusCode === 200 ? JSON.parse(json) : null;
    const minorOf = (version: unknown): number => Number(/^1\.(\d+)$/.exec(String(version))?.[1] ?? 0);
    const oldest = minorOf(range?.MinAPIVersion);
    const newest = minorOf(range?.ApiVersion);
    if (newest === 0) throw new ContainerError(`${this.host} is no Docker engine`);
    this.#prefix = `/v1.${Math.min(newest, Math.max(oldest, API_MINOR))}`;
    return this.#prefix;
  }

  #send({ body, ...call }: Call): Promise<IncomingMessage> {
    const headers = body && { 'content-type': 'application/json' };
    const options = { ...call, headers, socketPath: this.host.slice('unix://'.length), agent: false };
    return new Promise((resolve, reject) => {
      request(options, resolve)
        .on('error', reject)
        .end(body && JSON.stringify(body));
    });
  }
}

function describeFailure({ code, message }: NodeJS.ErrnoException): string {
  if (code === 'ENOENT' || code === 'ECONNREFUSED') return 'is not running';
  if (code === 'EACCES') return 'admits only root and the group docker';
  return `failed: ${message}`;
}
