// nginx and HAProxy with the documented configurations, in which only the addresses are replaced.

import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import {
  eventually,
  freePort,
  type Running,
  startProgram,
  type Teardown,
  temporaryFolder,
} from '../support/processes.ts';

export const EXAMPLES = join(import.meta.dirname, '..', '..', 'examples', 'gateway');

export type ProxyKind = 'nginx' | 'haproxy';

export class ReverseProxy {
  readonly url: string;
  readonly #t: Teardown;
  readonly #kind: ProxyKind;
  readonly #port: number;
  readonly #args: readonly string[];
  #running: Running | null = null;

  private constructor(t: Teardown, kind: ProxyKind, port: number, gateways: readonly string[]) {
    this.url = `http://127.0.0.1:${port}`;
    this.#t = t;
    this.#kind = kind;
    this.#port = port;
    const folder = temporaryFolder(t);
    const documented = readFileSync(join(EXAMPLES, kind === 'nginx' ? 'nginx.conf' : 'haproxy.cfg'), 'utf8')
      .replace(/:?8080/, `127.0.0.1:${port}`)
      .replace(/192\.168\.1\.1(\d):7780/g, (_, number) => gateways[number - 1] as string);
    const file = join(folder, 'configuration');
    writeFileSync(file, kind === 'nginx' ? inOneProcess(documented, folder) : documented);
    this.#args = kind === 'nginx' ? ['-p', folder, '-e', 'error.log', '-c', file] : ['-db', '-f', file];
  }

  /** `gateways`: three addresses. */
  static async start(t: Teardown, kind: ProxyKind, gateways: readonly string[]): Promise<ReverseProxy> {
    const proxy = new ReverseProxy(t, kind, await freePort(), gateways);
    await proxy.launch();
    return proxy;
  }

  get running(): Running {
    return this.#running as Running;
  }

  async launch(): Promise<void> {
    const running = startProgram(this.#t, this.#kind, this.#args);
    this.#running = running;
    await eventually(() => {
      if (running.hasEnded) throw new Error(`${this.#kind} did not start: ${running.stderr}`);
      return accepts(this.#port);
    }, `${this.#kind} listens`);
  }
}

/** Without a master process, a signal reaches the process that serves. */
function inOneProcess(site: string, folder: string): string {
  const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (use) => `${use}_temp_path ${folder};`,
  );
  return `daemon off; master_process off; pid nginx.pid; events {} http { access_log off; ${paths.join(' ')}\n${site}}`;
}

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => resolve(false));
  });
}
