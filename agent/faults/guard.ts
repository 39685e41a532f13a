/**
 * `bramble agent guard`: a separate process that reverts faults even if the agent dies. It injects faults with tc, nft
 * and signals. It reverts each fault at its deadline, and all faults when the agent's pipe closes. At startup it
 * reverts any faults that a previous guard left behind.
 *
 * Invariants: a fault and its deadline are written to the state file before the fault is applied, and removed only
 * after it is reverted. Requests are handled one at a time.
 */

import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger, Timer } from 'bramble';
import { type Context, createLogger, EXIT, fromFolder, makeUsable, nodeClock } from '../../core/cli/index.ts';
import type { GuardedFault, GuardRequest, GuardResponse } from './guard-protocol.ts';
import { NftInjector } from './nft.ts';
import {
  bootId,
  hasExited,
  hold,
  isStopped,
  releaseHold,
  signal,
  whenStopped,
  writeJsonFile,
} from './process.ts';
import { RoutingInjector } from './routing-injector.ts';
import { isSameProcess } from './server-process.ts';
import type { NetworkFault } from './tc-device.ts';

const STATE_FILE = 'guard.json';
/** Retry interval for a fault that could not be reverted. Until then the fault is reported as overdue. */
const RETRY_MS = 1_000;
/** Minimum interval between route lookups for active faults. */
const ROUTE_CHECK_INTERVAL_MS = 1_000;
/**
 * An exiting guard stops retrying after this many attempts, because its agent is waiting. The next guard takes over
 * from the state file.
 */
const EXIT_ATTEMPTS_MAX = 10;
const KERNEL_BACKENDS = ['tc', 'nft'] as const;
type KernelBackend = (typeof KERNEL_BACKENDS)[number];

interface PacketCount {
  /** The total before the kernel last reset its counter. */
  readonly before: number;
  readonly last: number;
}

export async function runGuard(context: Context): Promise<number> {
  const directory = fromFolder(context.folder, context.settings.text('data') as string);
  await makeUsable(directory);
  const guard = new Guard(directory);
  await guard.undoLeftovers();
  if (context.settings.switch('clear')) return EXIT.fine;
  context.outliveStdout();
  await new Promise<void>((resolve) => {
    for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(name, () => resolve());
    const lines = createInterface({ input: process.stdin });
    lines.on('line', (line) => {
      void guard.handle(JSON.parse(line) as GuardRequest).then((response) => context.output.json(response));
    });
    lines.on('close', () => resolve());
  });
  await guard.undoAll();
  return EXIT.fine;
}

/** Reverts any faults that a previous guard left behind. Called when an agent starts or stops. */
export async function clearLeftovers(directory: string): Promise<void> {
  await new Guard(directory).undoLeftovers();
}

class Guard {
  readonly #directory: string;
  readonly #logger: Logger = createLogger({ node: 'guard' });
  #faults: readonly GuardedFault[] = [];
  #timer: Timer | null = null;
  #queue: Promise<unknown> = Promise.resolve();
  readonly #kernel = { tc: new RoutingInjector(), nft: new NftInjector() };
  readonly #packets = new Map<string, PacketCount>();
  #routesCheckedAt = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Serializes operations, so that each sees the effects of the previous one. */
  #serialize<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => {});
    return result;
  }

  handle(request: GuardRequest): Promise<GuardResponse> {
    return this.#serialize(async () => {
      const { number } = request;
      let refused: string | null = null;
      if (request.type === 'add') refused = await this.#add(request.fault);
      if (request.type === 'list') await this.#followRoutes();
      if (request.type === 'end') await this.#end(({ id }) => id === request.id);
      const faults = await this.#listActive();
      return { number, faults, ...(refused === null ? {} : { refused }) };
    });
  }

  async #add(fault: GuardedFault): Promise<string | null> {
    this.#faults = [...this.#faults, fault];
    await this.#save();
    this.#scheduleExpiry();
    try {
      await this.#apply(fault);
      return null;
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      // A failed nft script changes nothing. After a failed tc command the device has been cleared, so the other tc
      // faults must be applied again, which ending this fault does.
      if (fault.hand === 'tc') {
        await this.#end(({ id }) => id === fault.id);
        return reason;
      }
      this.#faults = this.#faults.filter(({ id }) => id !== fault.id);
      if (fault.kind === 'kill') await releaseHold(this.#directory);
      await this.#save();
      this.#scheduleExpiry();
      return reason;
    }
  }

  async #followRoutes(): Promise<void> {
    const now = nodeClock.now();
    if (now < this.#routesCheckedAt + ROUTE_CHECK_INTERVAL_MS) return;
    this.#routesCheckedAt = now;
    const persist = async (moved: readonly NetworkFault[]): Promise<void> => {
      this.#faults = this.#faults.map((fault) => moved.find(({ id }) => id === fault.id) ?? fault);
      await this.#save();
    };
    await this.#kernel.tc.followRoutes(this.#faultsFor('tc'), persist).catch((error: Error) => {
      const next = { do: 'retrying' };
      this.#logger.log(
        'error',
        `Cannot move faults to the devices of their new routes: ${error.message}`,
        next,
      );
    });
  }

  async #end(matches: (fault: GuardedFault) => boolean): Promise<void> {
    const ended = this.#faults.filter(matches);
    if (ended.length === 0) return;
    this.#faults = this.#faults.filter((fault) => !matches(fault));
    const unreverted = await this.#undo(ended);
    // Mark a fault that could not be reverted as overdue, even if it was cleared early, so that it is retried.
    const now = nodeClock.now();
    const overdue = unreverted.map((fault) => ({ ...fault, endsAt: Math.min(fault.endsAt, now) }));
    this.#faults = [...this.#faults, ...overdue];
    for (const { id } of ended) this.#packets.delete(id);
    await this.#save();
    this.#scheduleExpiry(unreverted.length === 0 ? 0 : RETRY_MS);
  }

  /** Reverts the faults, and returns those for which that failed. */
  async #undo(ended: readonly GuardedFault[]): Promise<GuardedFault[]> {
    const unreverted: GuardedFault[] = [];
    const attempt = async (faults: readonly GuardedFault[], work: () => Promise<void>): Promise<void> => {
      try {
        if (faults.length > 0) await work();
      } catch (error) {
        unreverted.push(...faults);
        const ids = faults.map(({ id }) => id).join(', ');
        this.#logger.log('error', `Cannot end ${ids}: ${(error as Error).message}`, {
          do: 'retrying',
        });
      }
    };
    for (const backend of KERNEL_BACKENDS) {
      await attempt(
        ended.filter((fault) => fault.hand === backend),
        () => this.#kernel[backend].apply(this.#faultsFor(backend)),
      );
    }
    for (const fault of ended) {
      const { target, kind } = fault;
      if (target.type !== 'process') continue;
      await attempt([fault], async () => {
        if (kind === 'kill') await releaseHold(this.#directory);
        else if (isSameProcess(target)) signal(target.pid, 'SIGCONT');
      });
    }
    return unreverted;
  }

  #scheduleExpiry(notBeforeMs = 0): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#faults.length === 0) return;
    const next = Math.min(...this.#faults.map(({ endsAt }) => endsAt));
    this.#timer = nodeClock.after(Math.max(notBeforeMs, next - nodeClock.now()), () => {
      const now = nodeClock.now();
      void this.#serialize(() => this.#end(({ endsAt }) => endsAt <= now));
    });
  }

  #faultsFor(backend: KernelBackend): NetworkFault[] {
    return this.#faults.filter((fault): fault is NetworkFault => fault.hand === backend);
  }

  async #apply(fault: GuardedFault): Promise<void> {
    const { kind, target, endsAt } = fault;
    if (target.type === 'network') {
      const backend = fault.hand === 'nft' ? 'nft' : 'tc';
      const idle = fault.hand === 'tc' ? this.#kernel.tc.idleReason(fault as NetworkFault) : null;
      if (idle !== null) throw new Error(idle);
      return this.#kernel[backend].apply(this.#faultsFor(backend));
    }
    const { pid } = target;
    if (kind === 'kill') await hold(this.#directory, endsAt);
    if (!isSameProcess(target) || !signal(pid, kind === 'kill' ? 'SIGKILL' : 'SIGSTOP')) {
      throw new Error(`the server's process ${pid} no longer exists`);
    }
    if (kind === 'pause') await whenStopped(pid);
  }

  async #listActive(): Promise<GuardResponse['faults']> {
    const activeFaults: (GuardedFault & { packets: number | null })[] = [];
    for (const backend of KERNEL_BACKENDS) {
      const faults = this.#faultsFor(backend);
      // A failed query, for example on an overloaded machine, must not end the faults.
      const counts = await this.#kernel[backend].packets(faults).catch(() => new Map<string, null>());
      // A partition that the kernel has expired has ended, regardless of the local deadline.
      const active = faults.filter(({ id }) => backend === 'tc' || counts.get(id) !== null);
      activeFaults.push(
        ...active.map((fault) => {
          const idle = backend === 'tc' ? this.#kernel.tc.idleReason(fault) : null;
          const packets = this.#count(fault.id, counts.get(fault.id));
          return { ...fault, packets, ...(idle === null ? {} : { idle }) };
        }),
      );
    }
    for (const fault of this.#faults) {
      if (fault.target.type === 'network') continue;
      const { pid } = fault.target;
      // A pause has ended if another program resumed the process or a watchdog killed it.
      const hasEnded =
        fault.kind === 'pause' &&
        (hasExited(pid) || !isSameProcess(fault.target) || (await isStopped(pid)) === false);
      if (!hasEnded) activeFaults.push({ ...fault, packets: null });
    }
    return activeFaults;
  }

  /** Returns a monotonic packet count. The kernel resets its counters whenever a related fault starts or ends. */
  #count(id: string, packets: number | null | undefined): number | null {
    if (packets === null || packets === undefined) return null;
    const previous = this.#packets.get(id) ?? { before: 0, last: 0 };
    const before = packets < previous.last ? previous.before + previous.last : previous.before;
    this.#packets.set(id, { before, last: packets });
    return before + packets;
  }

  async #save(): Promise<void> {
    const path = join(this.#directory, STATE_FILE);
    if (this.#faults.length === 0) return rm(path, { force: true });
    await writeJsonFile(path, { boot: await bootId(), faults: this.#faults });
  }

  async undoLeftovers(): Promise<void> {
    await this.#serialize(async () => {
      const text = await readFile(join(this.#directory, STATE_FILE), 'utf8').catch(() => null);
      if (text === null) return;
      const state = parseState(text);
      // After a reboot no fault is left, and the old process ids belong to other processes.
      if (state?.boot === (await bootId())) this.#faults = state.faults;
      for (const { target } of this.#faultsFor('tc')) {
        for (const device of Object.values(target.devices)) this.#kernel.tc.inherit(device);
      }
      await this.#end(() => true);
      this.#timer?.cancel();
      if (this.#faults.length > 0)
        throw new Error(`${this.#faults.map(({ id }) => id).join(', ')} could not be reverted`);
      await this.#save();
    });
  }

  async undoAll(): Promise<void> {
    for (let attempt = 1; attempt <= EXIT_ATTEMPTS_MAX; attempt++) {
      await this.#serialize(() => this.#end(() => true));
      if (this.#faults.length === 0) return;
      this.#timer?.cancel();
      await sleep(RETRY_MS);
      // The next agent may have reverted these faults already, in which case the state file is now its own.
      const persistedState = parseState(
        await readFile(join(this.#directory, STATE_FILE), 'utf8').catch(() => ''),
      );
      if (!this.#faults.some(({ id }) => persistedState?.faults.some((fault) => fault.id === id))) return;
    }
  }
}

interface State {
  readonly boot: string;
  readonly faults: readonly GuardedFault[];
}

/** Returns null for an empty or torn file, which a power failure can leave. The faults did not survive it either. */
function parseState(text: string): State | null {
  try {
    const { boot, faults } = JSON.parse(text) as State;
    return { boot, faults: faults.map(withDevices) };
  } catch {
    return null;
  }
}

/** Earlier releases stored one device for all peers. Such a fault may still be active during an upgrade. */
function withDevices(fault: GuardedFault): GuardedFault {
  const target = fault.target as GuardedFault['target'] & { readonly device?: string };
  if (target.type === 'process' || target.device === undefined) return fault;
  const { device, peers } = target;
  return {
    ...fault,
    target: { ...target, devices: Object.fromEntries(Object.keys(peers).map((node) => [node, device])) },
  };
}
