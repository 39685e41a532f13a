/**
 * The agent's client for its guard process. It starts the guard when a fault first needs it, and stops it some time
 * after the last fault, because faults tend to come in series and a Pi takes seconds to start the guard. If the guard
 * is killed, the agent immediately reverts its faults.
 */

import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Clock, Logger, Timer } from 'bramble';
import { spawnSelf } from '../../core/cli/index.ts';
import type { FaultView } from '../api.ts';
import { clearLeftovers } from './guard.ts';
import type { GuardAnswer, GuardedFault, GuardQuestion } from './guard-protocol.ts';

type Ask =
  | { readonly type: 'add'; readonly fault: GuardedFault }
  | { readonly type: 'end'; readonly id: string }
  | { readonly type: 'list' };

/** Retry interval for reverting leftover faults. */
const RETRY_MS = 1_000;
/** How long a guard without faults keeps running. */
const KEPT_MS = 60_000;

interface Guard {
  readonly child: ChildProcess;
  /** False until the guard's first response. */
  isReady: boolean;
  readonly waiting: Map<number, { resolve(answer: GuardAnswer): void; reject(error: Error): void }>;
}

export interface GuardedHandOptions {
  /** The program's entry file, or null in a single-file binary. */
  readonly entry: string | null;
  /** An absolute path. */
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class GuardedHand {
  readonly #options: GuardedHandOptions;
  #guard: Guard | null = null;
  #faults: GuardAnswer['faults'] = [];
  #number = 1;
  /** The number of `add` calls in flight. They keep the guard alive although it has no faults yet. */
  #adding = 0;
  #leaving: Timer | null = null;
  /** Resolves when a dead guard's faults are reverted. New faults wait for it, so that they are not reverted too. */
  #clearing: Promise<void> = Promise.resolve();
  #retry: Timer | null = null;
  #isClosed = false;

  constructor(options: GuardedHandOptions) {
    this.#options = options;
  }

  /** Reverts the faults that a previous agent or guard left behind, retrying until none remain. */
  async clearLeftovers(): Promise<void> {
    const { directory, logger, clock } = this.#options;
    await clearLeftovers(directory).catch((error: Error) => {
      logger.log('error', `Cannot revert leftover faults: ${error.message}`, { do: 'retrying' });
      // The next agent reverts them at startup.
      if (this.#isClosed) return;
      this.#retry = clock.after(RETRY_MS, () => {
        // A guard that started in the meantime has reverted them, and owns any faults that are active now.
        if (this.#guard === null) this.#clearing = this.clearLeftovers();
      });
    });
  }

  /**
   * Resolves to the active fault, or rejects with the reason for the failure. The TTL starts once the guard is ready,
   * because its startup may take longer than a short fault.
   */
  async add(fault: Omit<GuardedFault, 'endsAt'>, ttlMs: number): Promise<FaultView> {
    this.#adding++;
    this.#stay();
    const answer = await this.#clearing
      .then(() => this.#ask({ type: 'list' }))
      .then(() => this.#ask({ type: 'add', fault: { ...fault, endsAt: this.#options.clock.now() + ttlMs } }))
      .finally(() => {
        this.#adding--;
      });
    const standing = answer.faults.find(({ id }) => id === fault.id);
    if (answer.refused !== undefined || standing === undefined) {
      throw new Error(answer.refused ?? 'the fault ended immediately');
    }
    return this.#view(standing);
  }

  async end(id: string): Promise<void> {
    if (this.#guard !== null) await this.#ask({ type: 'end', id });
  }

  /**
   * Does not wait for a guard that is still starting: it has no faults yet, and waiting would stall the cluster view.
   */
  async list(): Promise<readonly FaultView[]> {
    if (this.#guard?.isReady !== true) return [];
    await this.#ask({ type: 'list' }).catch(() => {});
    return this.#faults.map((fault) => this.#view(fault));
  }

  #view({ target: _, endsAt, ...fault }: GuardAnswer['faults'][number]): FaultView {
    return { ...fault, expiresInMs: Math.round(endsAt - this.#options.clock.now()) };
  }

  async #ask(ask: Ask): Promise<GuardAnswer> {
    const guard = this.#guard ?? this.#start();
    const question: GuardQuestion = { number: this.#number++, ...ask };
    const answer = await new Promise<GuardAnswer>((resolve, reject) => {
      guard.waiting.set(question.number, { resolve, reject });
      guard.child.stdin?.write(`${JSON.stringify(question)}\n`);
    });
    this.#faults = answer.faults;
    if (answer.faults.length > 0 || this.#adding > 0) this.#stay();
    else if (this.#guard === guard)
      this.#leaving ??= this.#options.clock.after(KEPT_MS, () => this.#release(guard));
    return answer;
  }

  /** Cancels the idle timeout. */
  #stay(): void {
    this.#leaving?.cancel();
    this.#leaving = null;
  }

  #start(): Guard {
    const { entry, directory, logger } = this.#options;
    // Detach the guard, so that Ctrl-C in a terminal reaches only the agent. The guard reacts to its pipe closing.
    const child = spawnSelf(entry, ['agent', 'guard', '--data', directory], {
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    });
    const guard: Guard = { child, isReady: false, waiting: new Map() };
    this.#guard = guard;
    child.stdin?.on('error', () => {});
    if (child.stdout !== null) {
      createInterface({ input: child.stdout }).on('line', (line) => {
        const answer = JSON.parse(line) as GuardAnswer;
        guard.isReady = true;
        guard.waiting.get(answer.number)?.resolve(answer);
        guard.waiting.delete(answer.number);
      });
    }
    const gone = (how: string): void => {
      for (const { reject } of guard.waiting.values()) reject(new Error(`the guard exited (${how})`));
      guard.waiting.clear();
      if (this.#guard !== guard) return;
      this.#stay();
      this.#guard = null;
      this.#faults = [];
      logger.log('error', 'the fault guard exited; reverting its faults', { how });
      this.#clearing = this.clearLeftovers();
    };
    child.on('error', (error) => gone(error.message));
    child.on('exit', (code, name) => gone(name ?? `code ${code}`));
    return guard;
  }

  /** Closes the guard's pipe, which ends the guard. */
  #release(guard: Guard): void {
    this.#stay();
    if (this.#guard === guard) this.#guard = null;
    guard.child.stdin?.end();
  }

  /** Resolves when the guard has reverted all faults and exited. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#retry?.cancel();
    const guard = this.#guard;
    if (guard === null) return;
    const gone = new Promise<void>((resolve) => guard.child.on('exit', () => resolve()));
    this.#release(guard);
    await gone;
  }
}
