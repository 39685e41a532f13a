/**
 * A client of the Docker Engine API on a Unix socket. The paths name no API version, because no version is accepted by
 * all engines in use, and the fields that are read here have never changed.
 */

import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { STOP_TIMEOUT_MS_MAX } from '../life-cycle/program-resource.ts';
import { formatDuration } from '../parsing/durations.ts';

const DEFAULT_HOST = 'unix:///var/run/docker.sock';
const TIMEOUT_MS = 20_000;

/** Its message is a clause that says why a container cannot run. */
export class ContainerError extends Error {}

export interface ContainerState {
  readonly id: string;
  /** The pid of its first process; null unless it runs. */
  readonly pid: number | null;
  readonly exitCode: number;
  /** Null if the engine never starts it by itself. */
  readonly restartPolicy: string | null;
  readonly isRemovedOnExit: boolean;
  /** 0 unless the container was created with a stop timeout. */
  readonly stopTimeoutMs: number;
}

interface Inspected {
  readonly Id: string;
  readonly Name: string;
  readonly State: { readonly Running: boolean; readonly Pid: number; readonly ExitCode: number };
  readonly Config?: { readonly StopTimeout?: number | null };
  readonly HostConfig: { readonly RestartPolicy?: { readonly Name: string }; readonly AutoRemove?: boolean };
}

export class Engine {
  /** The address in the form of DOCKER_HOST. */
  readonly host: string;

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
    const { Id: id, State, HostConfig } = found;
    const policy = HostConfig.RestartPolicy?.Name || 'no';
    const stopSeconds = found.Config?.StopTimeout ?? 0;
    return {
      id,
      pid: State.Running ? State.Pid : null,
      exitCode: State.ExitCode,
      restartPolicy: policy === 'no' ? null : policy,
      isRemovedOnExit: HostConfig.AutoRemove === true,
      // -1 means no limit.
      stopTimeoutMs: Math.min(STOP_TIMEOUT_MS_MAX, stopSeconds < 0 ? Infinity : stopSeconds * 1_000),
    };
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
  async stopWith(id: string, signal: NodeJS.Signals, graceMs: number): Promise<void> {
    await this.#request('POST', `/containers/${id}/kill?signal=${signal}`);
    await this.#request('POST', `/containers/${id}/wait`, Math.max(0, Math.ceil(graceMs)) + TIMEOUT_MS);
  }

  /** Resolves to the response's JSON, or to null if it has none or the resource does not exist. */
  async #request(method: string, path: string, timeoutMs: number | null = TIMEOUT_MS): Promise<unknown> {
    const signal = timeoutMs === null ? undefined : AbortSignal.timeout(timeoutMs);
    const options = { socketPath: this.host.slice('unix://'.length), method, path, agent: false, signal };
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        request(options, resolve).on('error', reject).end();
      });
      const body = await text(response);
      const status = response.statusCode as number;
      if (status === 404 && method === 'GET') return null;
      const content = body === '' ? null : JSON.parse(body);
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
}

function describeFailure({ code, message }: NodeJS.ErrnoException): string {
  if (code === 'ENOENT' || code === 'ECONNREFUSED') return 'is not running';
  if (code === 'EACCES') return 'admits only root and the group docker';
  return `failed: ${message}`;
}
