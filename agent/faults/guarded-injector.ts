/**
 * The agent's end of the pipe to its guard. It starts the guard with the first fault that needs one, and lets it go
 * a while after the last fault. One fault is mostly followed by another, and a Pi takes seconds to start the guard.
 * If a guard was killed, the agent undoes at once what it has left.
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

/** The agent tries again after this time to undo faults that are left. */
const RETRY_MS = 1_000;
/** The agent keeps a guard without faults for this long. */
const KEPT_MS = 60_000;

interface Guard {
  readonly child: ChildProcess;
  /** Whether the guard has answered; until then it is starting. */
  isReady: boolean;
  readonly waiting: Map<number, { resolve(answer: GuardAnswer): void; reject(error: Error): void }>;
}

export interface GuardedHandOptions {
  /** The program's own file; null in a single binary. */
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
  /** How many faults are being added: they need the guard, although it has no faults yet. */
  #adding = 0;
  #leaving: Timer | null = null;
  /**
   * Resolves when the faults of a dead guard are undone. A new fault waits for this, so that it is not undone with
   * them.
   */
  #clearing: Promise<void> = Promise.resolve();
  #retry: Timer | null = null;
  #isClosed = false;

  constructor(options: GuardedHandOptions) {
    this.#options = options;
  }

  /** Undoes what an earlier agent or guard has left, and tries again until nothing is left. */
  async clearLeftovers(): Promise<void> {
    const { directory, logger, clock } = this.#options;
    await clearLeftovers(directory).catch((error: Error) => {
      logger.log('error', `Earlier faults are still there: ${error.message}`, { do: 'it is tried again' });
      // The next agent undoes them when it starts.
      if (this.#isClosed) return;
      this.#retry = clock.after(RETRY_MS, () => {
        // A guard that has started since has undone them, and the faults now in force are its own.
        if (this.#guard === null) this.#clearing = this.clearLeftovers();
      });
    });
  }

  /**
   * Resolves to the fault as it is in force; rejects with the reason if it is not. The fault's time counts from
   * when the guard is ready, because a guard may take longer to start than a short fault lasts.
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
      throw new Error(answer.refused ?? 'it was over at once');
    }
    return this.#view(standing);
  }

  async end(id: string): Promise<void> {
    if (this.#guard !== null) await this.#ask({ type: 'end', id });
  }

  /**
   * Does not wait for a guard that is still starting. It has no faults yet, and the view of the cluster would stand
   * still.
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

  /** Keeps the guard, or forgets the timer of one that has already left. */
  #stay(): void {
    this.#leaving?.cancel();
    this.#leaving = null;
  }

  #start(): Guard {
    const { entry, directory, logger } = this.#options;
    // The guard has a session of its own, so that a terminal's Ctrl-C reaches only the agent. The guard acts when
    // its pipe closes.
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
      for (const { reject } of guard.waiting.values()) reject(new Error(`the guard has ended (${how})`));
      guard.waiting.clear();
      if (this.#guard !== guard) return;
      this.#stay();
      this.#guard = null;
      this.#faults = [];
      logger.log('error', 'the guard of the faults has ended; what it left is undone', { how });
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

  /** Resolves when the guard has undone everything and is gone. */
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
