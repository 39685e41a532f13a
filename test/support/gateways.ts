// Real gateways for tests, in front of a real server or cluster.

import {
  freePort,
  type Hooks,
  type Running,
  shared,
  startBramble,
  startServer,
  type Teardown,
} from './processes.ts';

export interface TestGateway {
  /** `http://host:port`. */
  readonly url: string;
  readonly running: Running;
  /** Sends a request to a path below /v1. */
  ask(path: string, options?: RequestInit): Promise<Response>;
}

export interface GatewayOptions {
  readonly flags?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  /** By default a free port. */
  readonly listen?: string;
}

export async function startGateway(
  t: Teardown,
  servers: readonly string[],
  { flags = ['--insecure'], environment = {}, listen = '127.0.0.1:0' }: GatewayOptions = {},
): Promise<TestGateway> {
  const args = ['gateway', '--listen', listen, '--servers', servers.join(','), ...flags];
  // A test run that is killed leaves no gateway behind: it ends with the pipe.
  const running = startBramble(t, args, {
    environment: { BRAMBLE_PARENT_PIPE: '1', ...environment },
    keepStdin: true,
  });
  const { address: url } = JSON.parse(await running.line(/"event":"listening"/)) as { address: string };
  return { url, running, ask: (path, options) => fetch(`${url}/v1${path}`, options) };
}

/** One gateway, with a server behind it, for all tests of a file. Tests share its names, so each uses its own. */
export function sharedGateway(hooks: Hooks): () => TestGateway {
  return shared(hooks, async (scope) => startGateway(scope, [(await startServer(scope)).address]));
}

/** Reads a streaming response incrementally. */
export class Reading {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly #decoder = new TextDecoder();
  #text = '';

  constructor(response: Response) {
    this.#reader = (response.body as ReadableStream<Uint8Array>).getReader();
  }

  /** Waits until the text received so far matches, and resolves to it. */
  async until(pattern: RegExp): Promise<string> {
    while (!pattern.test(this.#text)) {
      const { done, value } = await this.#reader.read();
      if (done) throw new Error(`the answer ended without ${pattern}: ${this.#text}`);
      this.#text += this.#decoder.decode(value, { stream: true });
    }
    return this.#text;
  }

  /** Closes the connection. */
  async leave(): Promise<void> {
    await this.#reader.cancel();
  }
}

/** Parses a response body as JSON. */
export async function jsonOf<T = Record<string, unknown>>(answer: Response | Promise<Response>): Promise<T> {
  return (await (await answer).json()) as T;
}

/** Several gateways at addresses of their own, which are killed and come back there. */
export class Fleet {
  readonly addresses: readonly string[];
  readonly #t: Teardown;
  readonly #servers: readonly string[];
  readonly #running: (TestGateway | null)[] = [];

  private constructor(t: Teardown, servers: readonly string[], addresses: readonly string[]) {
    this.#t = t;
    this.#servers = servers;
    this.addresses = addresses;
  }

  static async start(t: Teardown, servers: readonly string[], count: number): Promise<Fleet> {
    const addresses: string[] = [];
    while (addresses.length < count) addresses.push(`127.0.0.1:${await freePort()}`);
    const fleet = new Fleet(t, servers, addresses);
    await Promise.all(addresses.map((_, at) => fleet.launch(at)));
    return fleet;
  }

  get urls(): string[] {
    return this.addresses.map((address) => `http://${address}`);
  }

  gateway(at: number): TestGateway {
    return this.#running[at] as TestGateway;
  }

  async launch(at: number): Promise<void> {
    const listen = this.addresses[at] as string;
    this.#running[at] = await startGateway(this.#t, this.#servers, { listen });
  }

  async kill(at: number): Promise<void> {
    const { running } = this.gateway(at);
    running.kill('SIGKILL');
    await running.ended;
  }
}
