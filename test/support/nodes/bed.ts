// A small network of Debian nodes with systemd and SSH for deployment tests, with this machine as the controller.
// Needs root, mmdebstrap, and systemd-nspawn or user-mode Linux. However a test ends, nothing is left: see world.sh.

import { execFileSync, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import {
  cleanEnvironment,
  eventually,
  Running,
  type Teardown,
  temporaryFolder,
  WAIT_TIMEOUT_MS,
} from '../processes.ts';
import type { End } from '../versions.ts';
import { type Answer, answerOf, asRoot, sshOptions } from './answer.ts';
import { homeImage, nodeImage, SUDO_PASSWORD } from './image.ts';
import { joinNetwork } from './private-network.ts';

/** World N has the network 10.87.N.0/24. */
const SUBNET = '10.87';
/** No world has this number. */
const PRIVATE_SUBNET = `${SUBNET}.250`;
/** An overlay marks a replaced folder with an extended attribute. */
const TAR = `tar --numeric-owner --sparse --xattrs --xattrs-include='*'`;

export interface TestNode {
  readonly name: string;
  readonly address: string;
}

/** A container shares this machine's kernel. A user-mode Linux node has its own, which includes netem. */
export type NodeKind = 'container' | 'uml';

export class Bed {
  /** Lets the controller log in as pi, who may use sudo. */
  readonly sshKey: string;
  readonly knownHosts: string;
  readonly #t: Teardown;
  readonly #image: string;
  readonly #number: number;
  /** The PID of the world's init process. */
  readonly #first: number;
  #subnet: string;
  #sudoPrefix = '';
  readonly #running = new Map<string, Running>();

  private constructor(t: Teardown, folder: string, image: string, number: number, first: number) {
    this.#t = t;
    this.#image = image;
    this.#number = number;
    this.#subnet = `${SUBNET}.${number}`;
    this.#first = first;
    this.sshKey = join(folder, 'ssh-key');
    this.knownHosts = join(folder, 'known-hosts');
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', this.sshKey]);
  }

  static async open(t: Teardown, debian?: End): Promise<Bed> {
    return Bed.#open(t, await nodeImage(debian));
  }

  /** The nodes have NetworkManager, Avahi and a sudo password. They need a router to give them addresses. */
  static async openHome(t: Teardown): Promise<Bed> {
    const bed = await Bed.#open(t, await homeImage());
    bed.#sudoPrefix = `echo ${SUDO_PASSWORD} | sudo --stdin --prompt= `;
    return bed;
  }

  /** The nodes of all private beds have the same addresses. This process moves into their network until the teardown. */
  static async openPrivate(t: Teardown): Promise<Bed> {
    const bed = await Bed.open(t);
    bed.#subnet = PRIVATE_SUBNET;
    // Without a MAC address of its own, a bridge changes it when it gets another port.
    await bed.#inWorld(
      `ip link set uplink nomaster; ip link set nodes address 02:00:00:00:00:01
      ip address add ${bed.controller}/24 dev nodes`,
    );
    joinNetwork(t, bed.#first);
    return bed;
  }

  static async #open(t: Teardown, image: string): Promise<Bed> {
    const folder = temporaryFolder(t);
    const world = run(fileURLToPath(new URL('world.sh', import.meta.url)), [SUBNET], true);
    t.teardown(async () => {
      world.child.stdin?.end();
      await world.ended;
    });
    const [number, first] = (await world.line(/^\d+ \d+$/)).split(' ').map(Number) as [number, number];
    return new Bed(t, folder, image, number, first);
  }

  /** The name of the network interface, and the prefix of the nodes' cgroups. */
  get name(): string {
    return `bramble-test${this.#number}`;
  }

  /** This machine's own address in the nodes' network. */
  get controller(): string {
    return `${this.#subnet}.1`;
  }

  /** A node by its number, whether it runs or not: pi3 is SUBNET.N.13. */
  node(index: number): TestNode {
    return { name: `pi${index}`, address: `${this.#subnet}.${10 + index}` };
  }

  /**
   * Starts a DHCP server for `subnet`, such as 10.187.1, which reserves its address for each of the `nodes`. This machine
   * is .1 in it. Returns the function that switches the router off.
   */
  async startRouter(subnet: string, nodes: ReadonlyMap<TestNode, string>): Promise<() => Promise<unknown>> {
    execFileSync('ip', ['address', 'replace', `${subnet}.1/24`, 'dev', this.name]);
    const options = [
      '--no-daemon --port=0 --no-ping --leasefile-ro --dhcp-authoritative --dhcp-option=option:router',
      `--interface=nodes --dhcp-range=${subnet}.0,static`,
      ...[...nodes].map(
        ([{ address }, reserved]) => `--dhcp-host=02:00:00:00:00:${address.split('.')[3]},${reserved}`,
      ),
    ];
    const script = `ip address flush dev nodes; ip address add ${subnet}.2/24 dev nodes
      chroot ${this.#image} dnsmasq ${options.join(' ')} & cat; kill $!; wait`;
    const router = run('nsenter', [...this.#inside('-m', '-n', '-p'), 'sh', '-c', script], true);
    const stop = () => {
      router.child.stdin?.end();
      return router.ended;
    };
    this.#t.teardown(() => void stop().catch(() => {}));
    await router.errorLine(/DHCP, static leases/);
    return stop;
  }

  /** Boots a node and waits for SSH. It keeps its disk when it restarts as another kind. */
  async start(node: TestNode, kind: NodeKind = 'container'): Promise<void> {
    const script = fileURLToPath(new URL('node.sh', import.meta.url));
    const key = readFileSync(`${this.sshKey}.pub`, 'utf8').trim();
    await this.#boot(node, [script, kind, this.#image, this.name, node.name, node.address, key]);
  }

  /** Boots an emulated arm64 board from a flashed card, and waits for SSH. */
  async startBoard(node: TestNode, card: string): Promise<void> {
    const script = fileURLToPath(new URL('../board/board.sh', import.meta.url));
    // Each refused login costs the board seconds, and sshd blocks a client after repeated failures.
    await this.#boot(node, [script, card, node.name], 5_000);
  }

  async #boot(node: TestNode, command: readonly string[], pauseMs = 0): Promise<void> {
    const running = run('nsenter', [...this.#inside('-m', '-n', '-p'), 'sh', ...command], false);
    this.#running.set(node.name, running);
    this.#t.teardown(() => void running.ended.catch(() => {}));
    await eventually(
      async () => {
        if (running.hasEnded) throw new Error(`${node.name} did not start`);
        return (await this.ssh(node, 'true')).code === 0 || sleep(pauseMs, false);
      },
      `${node.name} answers ssh`,
      // Three kernels of their own take 25 to 90 s on a quiet machine.
      10 * WAIT_TIMEOUT_MS,
    ).catch((error: Error) => {
      throw new Error(`${error.message}: ${running.stderr}${running.stdout}`);
    });
  }

  /** Kills all processes of the node at once. */
  async cutPower(node: TestNode): Promise<void> {
    const script = `/run/nodes/${node.name}/cut-power`;
    const { code, stderr } = await answerOf('nsenter', [...this.#inside('-m', '-p'), 'sh', script]);
    if (code !== 0) throw new Error(`${node.name} has no power already: ${stderr}`);
    await this.#running.get(node.name)?.ended;
    this.#running.delete(node.name);
  }

  /** Shuts the node down in order, and waits until it is off. */
  async powerOff(node: TestNode): Promise<void> {
    // The shutdown may end the connection before the command has returned.
    await this.ssh(node, 'systemctl poweroff', WAIT_TIMEOUT_MS);
    await this.#running.get(node.name)?.ended;
    this.#running.delete(node.name);
  }

  /** Switches the node's port on the switch on or off. */
  setLink(node: TestNode, state: 'up' | 'down'): void {
    execFileSync('nsenter', [...this.#inside('-n'), 'ip', 'link', 'set', node.name, state]);
  }

  /** Cuts the power of all these nodes at once, and starts them again as another kind. */
  async restartAs(nodes: readonly TestNode[], kind: NodeKind): Promise<void> {
    await Promise.all(nodes.map((node) => this.cutPower(node)));
    await Promise.all(nodes.map((node) => this.start(node, kind)));
  }

  /** Erases the disk of a node that is off. Its next boot is that of a new SD card. */
  async wipe(node: TestNode): Promise<void> {
    await this.#inWorld('umount --recursive --lazy $1/root; rm -rf $1', `/run/nodes/${node.name}`);
  }

  /** Copies one node's files to another, as when an owner clones an SD card. Both have booted before, and are off. */
  async copyDisk(from: TestNode, to: TestNode): Promise<void> {
    // The overlay records a deleted file as a character device.
    const copy = `cd /run/nodes && find ${from.name}/upper -mindepth 1 ! -type c -printf '%P\\n' |
      tar -c --numeric-owner --no-recursion -C ${from.name}/root -T - | tar -x --numeric-owner -C ${to.name}/root`;
    await this.#inWorld(copy);
  }

  /** Archives the disks of all nodes, which are off, with the controller's folder of keys. */
  async saveDisks(archive: string, keys: string): Promise<void> {
    await this.#inWorld(`cd /run; cp -a "$2" keys; ${TAR} -cf "$1" nodes/*/upper keys`, archive, keys);
  }

  /** Restores such an archive before any node has booted. */
  async loadDisks(archive: string, keys: string): Promise<void> {
    await this.#inWorld(`cd /run; ${TAR} -xf "$1"; mv keys "$2"`, archive, keys);
  }

  /** Returns the PID of a process in the node's network namespace, which outlasts the node's reboots. */
  async enterNetwork(node: TestNode): Promise<number> {
    const command = ['nsenter', `--net=/run/netns/${node.name}`, 'sh', '-c', 'echo $$; exec cat'];
    const running = run('nsenter', [...this.#inside('-m'), ...command], true);
    this.#t.teardown(() => void running.child.stdin?.end());
    return Number(await running.line(/^\d+$/));
  }

  /** Options for a non-interactive login. */
  get sshOptions(): string[] {
    return sshOptions(this.sshKey, this.knownHosts);
  }

  /** Runs a line of shell on a node, as root. */
  async ssh(node: TestNode, line: string, timeoutMs?: number): Promise<Answer> {
    const command = asRoot(line).replace(/^sudo /, this.#sudoPrefix || 'sudo ');
    return answerOf('ssh', [...this.sshOptions, `pi@${node.address}`, command], timeoutMs);
  }

  /** The same, but throws if the line fails. */
  async on(node: TestNode, line: string, timeoutMs?: number): Promise<string> {
    const { code, stdout, stderr } = await this.ssh(node, line, timeoutMs);
    if (code !== 0) throw new Error(`on ${node.name}, "${line}" ended with ${code}: ${stdout}${stderr}`);
    return stdout;
  }

  async #inWorld(script: string, ...args: readonly string[]): Promise<void> {
    const command = [...this.#inside('-m', '-n', '-p'), 'sh', '-ec', script, 'sh', ...args];
    const { code, stderr } = await answerOf('nsenter', command, 10 * WAIT_TIMEOUT_MS);
    if (code !== 0) throw new Error(`in ${this.name}, "${script}" ended with ${code}: ${stderr}`);
  }

  #inside(...namespaces: string[]): string[] {
    return ['-t', String(this.#first), ...namespaces, '--'];
  }
}

/** Starts a program in its own process group, so that Ctrl-C does not interrupt its cleanup. */
function run(program: string, args: readonly string[], stdin: boolean): Running {
  const options = { detached: true, env: cleanEnvironment() };
  const command = program.endsWith('.sh') ? ['sh', program] : [program];
  const [name, ...rest] = [...command, ...args] as [string, ...string[]];
  return new Running(spawn(name, rest, { ...options, stdio: [stdin ? 'pipe' : 'ignore', 'pipe', 'pipe'] }));
}
