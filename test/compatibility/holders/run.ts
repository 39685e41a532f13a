// Runs the cases of table.ts with one build, in a network namespace that has a server and a cable to nowhere.

import { mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import type { ExecutionContext, TestFn } from 'ava';
import { FOLDER_BYTES_MAX } from '#service-manager/folder/format.ts';
import { childrenOf } from '../../support/process-table.ts';
import {
  ENTRY,
  eventually,
  type Running,
  shared,
  startProgram,
  type Teardown,
  temporaryFolder,
} from '../../support/processes.ts';
import type { RivalAction } from './rival.ts';
import { CASES, type Case, type Step } from './table.ts';

const SUBNET = '192.168.1';
const ENVIRONMENT = {
  PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
  BRAMBLE_INSECURE: '1',
  BRAMBLE_SERVERS: '127.0.0.1:7700',
};
/** The cases mostly wait, so several run at once. */
const LANES = 4;

interface Network {
  bramble(
    t: Teardown,
    args: readonly string[],
    folder: string,
    environment?: Record<string, string>,
  ): Running;
  rival(action: RivalAction, lock: string): Promise<boolean>;
  hasAddress(t: Teardown, address: string): Promise<boolean>;
}

async function openNetwork(scope: Teardown): Promise<Network> {
  const script = `ip link set lo up; ip link add eth0 up type veth peer name other; ip link set other up arp off
    ip address add ${SUBNET}.1/24 dev eth0; exec "$@"`;
  const serve = [
    process.execPath,
    ENTRY,
    'server',
    '--listen',
    '127.0.0.1',
    '--data',
    temporaryFolder(scope),
  ];
  const options = { environment: { ...ENVIRONMENT, BRAMBLE_PARENT_PIPE: '1' }, keepStdin: true };
  const server = startProgram(scope, 'unshare', ['--net', 'sh', '-ec', script, 'sh', ...serve], options);
  await server.line(/"listening"/);
  const inside = ['--target', String(server.pid), '--net'];
  const node = [...inside, process.execPath];
  const rival = startProgram(scope, 'nsenter', [...node, join(import.meta.dirname, 'rival.ts')], options);
  let requests = 0;
  return {
    bramble: (t, args, folder, more) =>
      startProgram(t, 'nsenter', [...node, ENTRY, ...args], {
        folder,
        environment: { ...ENVIRONMENT, ...more },
      }),
    async rival(action, lock) {
      const id = requests++;
      rival.child.stdin!.write(`${id} ${action} ${lock}\n`);
      return (await rival.line(new RegExp(`^${id} `))).endsWith('true');
    },
    hasAddress: async (t, address) =>
      (await startProgram(t, 'nsenter', [...inside, 'ip', 'address']).ended).stdout.includes(`${address}/`),
  };
}

const descendantsOf = (pid: number): number[] =>
  childrenOf(pid).flatMap((child) => [child.pid, ...descendantsOf(child.pid)]);

/** Whichever request comes first finds out that the lock is lost. */
const LOST_BY_WRITE = 'a write under it was refused';
const LOST_BY_RENEWAL = 'a renewal was refused, because its lease had expired or the lock was force-released';

class Trial {
  readonly #t: ExecutionContext;
  readonly #network: Network;
  readonly #case: Case;
  readonly #folder: string;
  readonly #name: string;
  readonly #lock: string;
  #holder!: Running;
  /** How often the steps have waited for each pattern. */
  readonly #waits = new Map<string, number>();

  constructor(t: ExecutionContext, network: Network, each: Case, index: number) {
    this.#t = t;
    this.#network = network;
    this.#case = each;
    this.#folder = temporaryFolder(t);
    const isAddress = each.run.startsWith('vip');
    this.#name = isAddress ? `${SUBNET}.${100 + index}` : `election${index}`;
    this.#lock = isAddress ? `vip-${this.#name}` : this.#name;
  }

  async run(): Promise<object> {
    const { given = [], steps = [], inUnit, run } = this.#case;
    mkdirSync(join(this.#folder, 'files'));
    writeFileSync(join(this.#folder, 'files/note'), 'first');
    for (const step of given) await this.#perform(step);
    const holder = this.#start(run, inUnit ? { BRAMBLE_UNIT: 'unit', RUNTIME_DIRECTORY: this.#folder } : {});
    this.#holder = holder;
    try {
      for (const step of steps) await this.#perform(step);
      await eventually(() => holder.hasEnded, 'bramble exits');
    } catch (error) {
      throw new Error(`${(error as Error).message}\nstdout: ${holder.stdout}\nstderr: ${holder.stderr}`);
    }
    const { code, signal } = await holder.ended;
    if (!given.includes('rival holds') && !steps.includes('preferred node starts')) {
      this.#t.false(await this.#network.rival('isHeld', this.#lock), 'the lock is released');
      this.#t.false(await this.#network.hasAddress(this.#t, this.#name), 'the address is removed');
    }
    // A client cannot tell a slow grant from a queue, so on a busy machine it also stands by for a free lock.
    const stderr = this.#lines(holder.stderr).filter(
      (line) => given.includes('rival holds') || line !== 'Standing by for NAME.',
    );
    return { exit: code ?? signal, stdout: this.#lines(holder.stdout), stderr };
  }

  #start(line: string, environment: Record<string, string> = {}): Running {
    const words: Record<string, string[]> = {
      CMD: ['python3', '-S', join(import.meta.dirname, 'command.py')],
      CHECK: ['test ! -e broken', '--check-interval=200ms', '--check-failures=1', '--check-timeout=30s'],
      // A regular save would race with the steps.
      DIR: ['files', '--save-interval=10m'],
    };
    const [command, ...rest] = line.split(' ').flatMap((word) => words[word] ?? word);
    // A busy machine must not cost the lock.
    const ttl = rest.includes('--ttl') ? [] : ['--ttl', '30s'];
    return this.#network.bramble(this.#t, [command!, this.#name, ...ttl, ...rest], this.#folder, environment);
  }

  #lines(text: string): string[] {
    return text
      .replaceAll(this.#name, 'NAME')
      .replaceAll(join(this.#folder, 'files'), 'DIR')
      .replace(/^\d+$|(?<=token |"token":)\d+/gm, 'TOKEN')
      .replace(/(?<=\(this is )[^)]+/, 'HOST')
      .replace(/\S+(?= ago)/g, 'TIME')
      .replace(LOST_BY_WRITE, LOST_BY_RENEWAL)
      .split('\n')
      .slice(0, -1)
      .filter((line) => !line.startsWith('State: '));
  }

  async #perform(step: Step): Promise<unknown> {
    if (step instanceof RegExp) return this.#waitFor(step);
    const { rival, bramble } = this.#network;
    const [broken, huge] = [join(this.#folder, 'broken'), join(this.#folder, 'files/huge')];
    switch (step) {
      case 'rival holds':
        return rival('hold', this.#lock);
      case 'lock is revoked':
        return rival('revoke', this.#lock);
      case 'is queued':
        return eventually(() => rival('isWanted', this.#lock), step);
      case 'lock is free':
        return eventually(async () => !(await rival('isHeld', this.#lock)), step);
      case 'lock is held':
        return this.#t.true(await rival('isHeld', this.#lock), step);
      case 'first files':
        return bramble(this.#t, ['folder', 'init', this.#name, 'files'], this.#folder).ended;
      case 'check fails':
        return writeFileSync(broken, '');
      case 'check passes':
        return rmSync(broken);
      case 'saves fail':
        writeFileSync(huge, '');
        return truncateSync(huge, FOLDER_BYTES_MAX + 1);
      case 'saves work':
        return rmSync(huge);
      case 'preferred node starts':
        return this.#start('elect --value v --prefer best --prefer-after 0s --client-name best').line(
          /^\d+$/,
        );
      case 'CMD exits':
        return process.kill(
          childrenOf(this.#holder.pid).find(({ command }) => /^python3/.test(command))!.pid,
          'SIGALRM',
        );
      default: {
        const signal = step.split(' ')[0] as NodeJS.Signals;
        return signal === step ? this.#holder.kill(signal) : this.#signalAll(signal);
      }
    }
  }

  /** The wrapper is the last, because it would forward a signal that the others do not have yet. */
  async #signalAll(signal: NodeJS.Signals): Promise<void> {
    const holder = this.#holder;
    const others = descendantsOf(holder.pid);
    for (const pid of others) {
      try {
        process.kill(pid, signal);
      } catch {
        // A short-lived helper has exited.
      }
    }
    holder.kill(signal);
    // Until the wrapper has a new group probe, it takes the next signal for one to all, too.
    const hasNewChild = () => childrenOf(holder.pid).some(({ pid }) => !others.includes(pid));
    await eventually(() => holder.hasEnded || hasNewChild(), 'the wrapper has handled the signal');
  }

  async #waitFor(pattern: RegExp): Promise<void> {
    const count = (this.#waits.get(pattern.source) ?? 0) + 1;
    this.#waits.set(pattern.source, count);
    const holder = this.#holder;
    const lines = () => [holder.stdout, holder.stderr].flatMap((text) => this.#lines(text));
    // After an early exit, the comparison with the table says more than a timeout would.
    await eventually(
      () => holder.hasEnded || lines().filter((line) => pattern.test(line)).length >= count,
      `a line ${pattern}`,
    );
  }
}

/** Declares one test for each case. */
export function testHolders(test: TestFn): void {
  const network = shared(test, openNetwork);
  const lanes: Promise<unknown>[] = Array.from({ length: LANES }, () => Promise.resolve());
  for (const [index, [title, each]] of Object.entries(CASES).entries())
    test(title, async (t) => {
      const result = lanes.shift()!.then(() => new Trial(t, network(), each, index).run());
      lanes.push(result.catch(() => {}));
      const { exit, stdout = [], stderr = [] } = each;
      t.deepEqual(await result, { exit, stdout, stderr });
    });
}
