// A machine on which the manual's examples run unchanged, although they name fixed addresses and system folders.
//
// It has its own network, in which nothing else exists. Its root file system is read-only, and the folders that
// examples write to are empty. Commands have no capabilities, and end together with all their descendants.

import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { ROOT } from '../runner/compile-cache.ts';
import { type Running, startProgram, type Teardown, temporaryFolder } from '../support/processes.ts';
import type { Program } from '../support/releases.ts';

/** The working and home folder, at the same path on every machine so that outputs can be compared. */
export const HOME = '/run/home';
const SYSTEM_PATH = '/usr/sbin:/usr/bin:/sbin:/bin';

/** The arguments are the checkout, the home folder and the cache. nftables records the servers that get a datagram. */
const SETUP = `set -e
mount -t tmpfs none /run
mkdir /run/checkout ${HOME} /run/cache
mount --rbind "$1" /run/checkout
mount --bind "$2" ${HOME}
mount --bind "$3" /run/cache
for folder in /tmp /mnt /var/lib /etc/bramble /sys/fs/cgroup; do
  if [ -d $folder ]; then mount -t tmpfs none $folder; fi
done
mkdir -p "$1" /mnt/usb
mount --rbind /run/checkout "$1"
mount -o remount,bind,ro "$1"
mount -o remount,bind,ro /
ip link set lo up
ip address add 10.0.0.11/16 dev lo
nft 'table ip test {
  set contacted { type ipv4_addr; flags dynamic; }
  chain output { type filter hook output priority 0; udp dport 7700 add @contacted { ip daddr }; }
}'
echo ready
exec cat`;

const STOP_MS_MAX = 5_000;

const childrenOf = (pid: number): number[] =>
  (readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []).map(Number);

export class Machine {
  /** The host's path of HOME. */
  readonly home: string;
  readonly #scope: Teardown;
  readonly #namespaces: readonly string[];
  readonly #environment: Readonly<Record<string, string>>;

  private constructor(scope: Teardown, home: string, pid: number, program: Program) {
    this.#scope = scope;
    this.home = home;
    this.#namespaces = ['--target', String(pid), '--net', '--mount'];
    const source = join(dirname(program.entry), '..');
    this.#environment = {
      HOME,
      PATH: `${HOME}/.bin:${dirname(process.execPath)}:${SYSTEM_PATH}`,
      XDG_CONFIG_HOME: `${HOME}/.config`,
      XDG_CACHE_HOME: `/run/cache/${program.name}`,
      NODE_COMPILE_CACHE: '/run/cache/node',
      TMPDIR: '/tmp',
      PYTHONPATH: join(source, 'clients/python/src'),
      PYTHONPYCACHEPREFIX: '/run/cache/python',
      PYTHONUNBUFFERED: '1',
    };
    const reexport = (file: string): string => `export * from ${JSON.stringify(join(source, 'core', file))};`;
    this.write({
      '.bin/bramble': `#!/bin/sh\nexec node "${program.entry}" "$@"`,
      '.bin/sudo': '#!/bin/sh\nexec "$@"',
      '.bin/ssh': '#!/bin/sh\nshift\nexec "$@"',
      '.bin/systemctl': '#!/bin/sh',
      '.variables': '',
      'node_modules/bramble/package.json':
        '{"type":"module","exports":{".":"./index.js","./rpc":"./rpc.js"}}',
      'node_modules/bramble/index.js': reexport('index.ts'),
      'node_modules/bramble/rpc.js': reexport('rpc.ts'),
    });
  }

  /** `bramble` is `program` there. Machines may share the folder `cache`, which holds compiled code. */
  static async start(scope: Teardown, program: Program, cache: string): Promise<Machine> {
    const home = temporaryFolder(scope);
    mkdirSync(join(cache, program.name), { recursive: true, mode: 0o700 });
    const args = ['--net', '--mount', 'sh', '-c', SETUP, 'sh', ROOT, home, cache];
    const holder = startProgram(scope, 'unshare', args, {
      keepStdin: true,
      environment: { PATH: SYSTEM_PATH },
    });
    await holder.line(/^ready$/);
    return new Machine(scope, home, holder.pid, program);
  }

  write(files: Readonly<Record<string, string>>): void {
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(this.home, name)), { recursive: true });
      writeFileSync(join(this.home, name), text, { mode: 0o700 });
    }
  }

  /** Variables in lower case remain for the next command, as in a reader's shell. */
  start(command: string, variables: Readonly<Record<string, string>> = {}): Running {
    const script = `cd; . ./.variables; set -o pipefail\n${command}\nCODE=$?\ndeclare -p CODE $(compgen -v | grep '^[a-z]') >~/.variables; exit $CODE`;
    const isolation = ['unshare', '--pid', '--kill-child', '--mount-proc', 'setpriv', '--bounding-set=-all'];
    const environment = Object.entries({ ...this.#environment, ...variables }).map((pair) => pair.join('='));
    const args = [...this.#namespaces, ...isolation, 'env', '-i', ...environment, 'bash', '-c', script];
    return startProgram(this.#scope, 'nsenter', args);
  }

  /** Ends a command as a service manager would, so that it releases its locks. */
  async stop(running: Running): Promise<void> {
    if (running.hasEnded) return;
    try {
      for (const pid of childrenOf(running.pid).flatMap(childrenOf)) process.kill(pid, 'SIGTERM');
    } catch {
      // It has ended.
    }
    await Promise.race([running.ended, sleep(STOP_MS_MAX, null, { ref: false })]);
    running.kill('SIGKILL');
    await running.ended;
  }

  /** The addresses that have got a datagram at the servers' port since the last `forgetContacts`. */
  async contacts(): Promise<string[]> {
    return ((await this.#nft('list')).match(/\d+(\.\d+){3}/g) ?? []).sort();
  }

  async forgetContacts(): Promise<void> {
    await this.#nft('flush');
  }

  async #nft(verb: string): Promise<string> {
    const args = [...this.#namespaces, 'nft', verb, 'set', 'ip', 'test', 'contacted'];
    return (await promisify(execFile)('nsenter', args, { env: { PATH: SYSTEM_PATH } })).stdout;
  }
}
