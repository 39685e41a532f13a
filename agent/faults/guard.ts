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
import type { GuardAnswer, GuardedFault, GuardQuestion } from './guard-protocol.ts';
import { NftHand } from './nft.ts';
import { bootId, hold, isGone, isStopped, letGo, signal, whenStopped, writeNote } from './process.ts';
import { RoutedHand } from './routing-injector.ts';
import { isSame } from './server-process.ts';
import type { NetworkFault } from './tc-device.ts';

const STATE_FILE = 'guard.json';
/** Retry interval for a fault that could not be reverted. Until then the fault is reported as overdue. */
const RETRY_MS = 1_000;
/** Minimum interval between route lookups for active faults. */
const ROUTES_MS = 1_000;
/**
 * An exiting guard stops retrying after this many attempts, because its agent is waiting. The next guard takes over
 * from the state file.
 */
const LAST_ATTEMPTS = 10;
const KERNEL_HANDS = ['tc', 'nft'] as const;
type KernelHand = (typeof KERNEL_HANDS)[number];

interface Count {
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
      void guard.answer(JSON.parse(line) as GuardQuestion).then((answer) => context.output.json(answer));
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
  #turn: Promise<unknown> = Promise.resolve();
  readonly #kernel = { tc: new RoutedHand(), nft: new NftHand() };
  readonly #packets = new Map<string, Count>();
  #routesAt = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Serializes operations, so that each sees the effects of the previous one. */
  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#turn.then(work);
    this.#turn = result.catch(() => {});
    return result;
  }

  answer(question: GuardQuestion): Promise<GuardAnswer> {
    return this.#inTurn(async () => {
      const { number } = question;
      let refused: string | null = null;
      if (question.type === 'add') refused = await this.#add(question.fault);
      if (question.type === 'list') await this.#followRoutes();
      if (question.type === 'end') await this.#end(({ id }) => id === question.id);
      const faults = await this.#observed();
      return { number, faults, ...(refused === null ? {} : { refused }) };
    });
  }

  async #add(fault: GuardedFault): Promise<string | null> {
    this.#faults = [...this.#faults, fault];
    await this.#save();
    this.#arm();
    try {
      await this.#apply(fault);
      return null;
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      // nft is atomic. A failed tc command has cleared its device, or tried to, so ending this fault reapplies the
      // others.
      if (fault.hand === 'tc') {
        await this.#end(({ id }) => id === fault.id);
        return reason;
      }
      this.#faults = this.#faults.filter(({ id }) => id !== fault.id);
      if (fault.kind === 'kill') await letGo(this.#directory);
      await this.#save();
      this.#arm();
      return reason;
    }
  }

  async #followRoutes(): Promise<void> {
    const now = nodeClock.now();
    if (now < this.#routesAt + ROUTES_MS) return;
    this.#routesAt = now;
    const keep = async (moved: readonly NetworkFault[]): Promise<void> => {
      this.#faults = this.#faults.map((fault) => moved.find(({ id }) => id === fault.id) ?? fault);
      await this.#save();
    };
    await this.#kernel.tc.follow(this.#of('tc'), keep).catch((error: Error) => {
      const next = { do: 'retrying' };
      this.#logger.log(
        'error',
        `Cannot move faults to the devices of their new routes: ${error.message}`,
        next,
      );
    });
  }

  async #end(isMeant: (fault: GuardedFault) => boolean): Promise<void> {
    const ended = this.#faults.filter(isMeant);
    if (ended.length === 0) return;
    this.#faults = this.#faults.filter((fault) => !isMeant(fault));
    const stuck = await this.#undo(ended);
    // Mark a fault that could not be reverted as overdue, even if it was cleared early, so that it is retried.
    const now = nodeClock.now();
    const overdue = stuck.map((fault) => ({ ...fault, endsAt: Math.min(fault.endsAt, now) }));
    this.#faults = [...this.#faults, ...overdue];
    for (const { id } of ended) this.#packets.delete(id);
    await this.#save();
    this.#arm(stuck.length === 0 ? 0 : RETRY_MS);
  }

  /** Reverts the faults, and returns those for which that failed. */
  async #undo(ended: readonly GuardedFault[]): Promise<GuardedFault[]> {
    const stuck: GuardedFault[] = [];
    const attempt = async (faults: readonly GuardedFault[], work: () => Promise<void>): Promise<void> => {
      try {
        if (faults.length > 0) await work();
      } catch (error) {
        stuck.push(...faults);
        const ids = faults.map(({ id }) => id).join(', ');
        this.#logger.log('error', `Cannot end ${ids}: ${(error as Error).message}`, {
          do: 'retrying',
        });
      }
    };
    for (const hand of KERNEL_HANDS) {
      await attempt(
        ended.filter((fault) => fault.hand === hand),
        () => this.#kernel[hand].apply(this.#of(hand)),
      );
    }
    for (const fault of ended) {
      const { target, kind } = fault;
      if (target.type !== 'process') continue;
      await attempt([fault], async () => {
        if (kind === 'kill') await letGo(this.#directory);
        else if (isSame(target)) signal(target.pid, 'SIGCONT');
      });
    }
    return stuck;
  }

  #arm(notBeforeMs = 0): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#faults.length === 0) return;
    const next = Math.min(...this.#faults.map(({ endsAt }) => endsAt));
    this.#timer = nodeClock.after(Math.max(notBeforeMs, next - nodeClock.now()), () => {
      const now = nodeClock.now();
      void this.#inTurn(() => this.#end(({ endsAt }) => endsAt <= now));
    });
  }

  #of(hand: KernelHand): NetworkFault[] {
    return this.#faults.filter((fault): fault is NetworkFault => fault.hand === hand);
  }

  async #apply(fault: GuardedFault): Promise<void> {
    const { kind, target, endsAt, hand } = fault;
    if (target.type === 'network') {
      const idle = hand === 'tc' ? this.#kernel.tc.idle(fault as NetworkFault) : null;
      if (idle !== null) throw new Error(idle);
      const by = hand === 'nft' ? 'nft' : 'tc';
      return this.#kernel[by].apply(this.#of(by));
    }
    const { pid } = target;
    if (kind === 'kill') await hold(this.#directory, endsAt);
    if (!isSame(target) || !signal(pid, kind === 'kill' ? 'SIGKILL' : 'SIGSTOP')) {
      throw new Error(`the server's process ${pid} no longer exists`);
    }
    if (kind === 'pause') await whenStopped(pid);
  }

  async #observed(): Promise<GuardAnswer['faults']> {
    const seen: (GuardedFault & { packets: number | null })[] = [];
    for (const hand of KERNEL_HANDS) {
      const faults = this.#of(hand);
      // A failed query, for example on an overloaded machine, must not end the faults.
      const counts = await this.#kernel[hand].packets(faults).catch(() => new Map<string, null>());
      // A partition that the kernel has expired has ended, regardless of the local deadline.
      const standing = faults.filter(({ id }) => hand === 'tc' || counts.get(id) !== null);
      seen.push(
        ...standing.map((fault) => {
          const idle = hand === 'tc' ? this.#kernel.tc.idle(fault) : null;
          const packets = this.#count(fault.id, counts.get(fault.id));
          return { ...fault, packets, ...(idle === null ? {} : { idle }) };
        }),
      );
    }
    for (const fault of this.#faults) {
      if (fault.target.type === 'network') continue;
      const { pid } = fault.target;
      // A pause has ended if another program resumed the process or a watchdog killed it.
      const isOver =
        fault.kind === 'pause' && (isGone(pid) || !isSame(fault.target) || (await isStopped(pid)) === false);
      if (!isOver) seen.push({ ...fault, packets: null });
    }
    return seen;
  }

  /** Returns a monotonic packet count. The kernel resets its counters whenever a related fault starts or ends. */
  #count(id: string, packets: number | null | undefined): number | null {
    if (packets === null || packets === undefined) return null;
    const known = this.#packets.get(id) ?? { before: 0, last: 0 };
    const before = packets < known.last ? known.before + known.last : known.before;
    this.#packets.set(id, { before, last: packets });
    return before + packets;
  }

  async #save(): Promise<void> {
    const path = join(this.#directory, STATE_FILE);
    if (this.#faults.length === 0) return rm(path, { force: true });
    await writeNote(path, { boot: await bootId(), faults: this.#faults });
  }

  async undoLeftovers(): Promise<void> {
    await this.#inTurn(async () => {
      const text = await readFile(join(this.#directory, STATE_FILE), 'utf8').catch(() => null);
      if (text === null) return;
      const state = parseState(text);
      // After a reboot no fault is left, and the old process ids belong to other processes.
      if (state?.boot === (await bootId())) this.#faults = state.faults;
      for (const { target } of this.#of('tc')) {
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
    for (let attempt = 1; attempt <= LAST_ATTEMPTS; attempt++) {
      await this.#inTurn(() => this.#end(() => true));
      if (this.#faults.length === 0) return;
      this.#timer?.cancel();
      await sleep(RETRY_MS);
      // The next agent may have reverted these faults already, in which case the state file is now its own.
      const written = parseState(await readFile(join(this.#directory, STATE_FILE), 'utf8').catch(() => ''));
      if (!this.#faults.some(({ id }) => written?.faults.some((one) => one.id === id))) return;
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
