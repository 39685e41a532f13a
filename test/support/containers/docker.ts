// A machine with Debian's Docker engine, as namespaces that vanish with the test: see docker-machine.sh.

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import process from 'node:process';
import { cachedImage } from '../nodes/image.ts';
import { childrenOf } from '../process-table.ts';
import { ENTRY, Running, type RunOptions, startProgram, type Teardown } from '../processes.ts';

const NO_NETWORK = ['--bridge', 'none', '--iptables=false', '--ip-forward=false', '--ip-masq=false'];

export class DockerMachine {
  readonly #t: Teardown;
  /** The PID of its init process. */
  readonly #first: number;
  readonly #environment: Readonly<Record<string, string>>;

  private constructor(t: Teardown, first: number, environment: Readonly<Record<string, string>>) {
    this.#t = t;
    this.#first = first;
    this.#environment = environment;
  }

  static async start(t: Teardown, { hasNetworks = false } = {}): Promise<DockerMachine> {
    const programs = await cachedImage('docker', join(import.meta.dirname, 'docker-programs.sh'));
    const folders = ['usr/sbin', 'usr/bin', 'sbin', 'bin'];
    const PATH = [programs, '/'].flatMap((root) => folders.map((folder) => join(root, folder))).join(':');
    const environment = { PATH, DOCKER_HOST: 'unix:///run/docker.sock', DOCKER_CONFIG: '/run/docker-client' };
    const args = [join(import.meta.dirname, 'docker-machine.sh'), ...(hasNetworks ? [] : NO_NETWORK)];
    // In its own process group, Ctrl-C does not interrupt its cleanup.
    const script = new Running(spawn('sh', args, { env: environment, detached: true }));
    t.teardown(async () => {
      script.child.stdin?.end();
      await script.ended;
    });
    await script.line(/^ready$/);
    const [unshare] = childrenOf(script.pid);
    return new DockerMachine(t, childrenOf(unshare!.pid)[0]!.pid, environment);
  }

  /** Starts a program in the machine. It is a child of the returned process, and ends with the machine at the latest. */
  run(command: readonly string[], options: RunOptions = {}): Running {
    const enter = ['--target', String(this.#first), '--mount', '--net', '--pid', '--'];
    const environment = { ...this.#environment, ...options.environment };
    const running = startProgram({ teardown: () => {} }, 'nsenter', [...enter, ...command], {
      ...options,
      environment,
    });
    this.#t.teardown(() => void running.kill('SIGKILL'));
    return running;
  }

  /** Runs a shell script, and returns its trimmed stdout. Throws if it fails. */
  async shell(script: string, options: RunOptions = {}): Promise<string> {
    const { code, stdout, stderr } = await this.run(['sh', '-ec', script], options).ended;
    if (code !== 0) throw new Error(`"${script}" exited with ${code}: ${stdout}${stderr}`);
    return `${stdout}`.trim();
  }

  /** Imports an image that has only BusyBox. */
  async importBusybox(name: string): Promise<void> {
    await this.shell(`mkdir -p /run/image/bin; cd /run/image; cp "$(command -v busybox)" bin
      for program in sh sleep; do ln -s busybox bin/$program; done
      tar -c . | docker import - ${name}`);
  }
}

export const BRAMBLE: readonly string[] = [process.execPath, ENTRY];
