/**
 * The agent's client for its guard process. It starts the guard when a fault first needs it, and stops it some time
 * after the last fault, because faults tend to come in series and a Pi takes seconds to start the guard. If the guard
 * is killed, the agent immediately reverts its faults.
 */

import type { ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Clock, Logger, Timer } from 'bramble';
import { spawnSelf } from '../../host/process/self.ts';
import type { FaultView } from '../api.ts';
import { clearLeftovers } from './guard.ts';
import type {
  GuardedFault,
  GuardRequest,
  GuardResponse,
  PeerAddresses,
  RequestBody,
} from './guard-protocol.ts';

/** Retry interval for reverting leftover faults. */
const RETRY_MS = 1_000;
/** How long a guard without faults keeps running. */
const IDLE_TIMEOUT_MS = 60_000;

interface Guard {
  readonly child: ChildProcess;
  /** False until the guard's first response. */
  isReady: boolean;
  readonly pendingRequests: Map<
    number,
    { resolve(response: GuardResponse): void; reject(error: Error): void }
  >;
}

export interface GuardedInjectorOptions {
  /** The program's entry file, or null in a single-file binary. */
  readonly entry: string | null;
  /** The agent's data directory, as an absolute path. */
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the peers' current addresses, if they are known. */
  readonly addresses?: () => PeerAddresses | undefined;
}

export class GuardedInjector {
  readonly #options: GuardedInjectorOptions;
  #guard: Guard | null = null;
  #faults: GuardResponse['faults'] = [];
  #nextRequestNumber = 1;
  /** The number of `add` calls in flight. They keep the guard alive although it has no faults yet. */
  #addsInFlight = 0;
  #idleTimer: Timer | null = null;
  /** Resolves when a dead guard's faults are reverted. New faults wait for it, so that they are not reverted too. */
  #clearing: Promise<void> = Promise.resolve();
  #retryTimer: Timer | null = null;
  #isClosed = false;

  constructor(options: GuardedInjectorOptions) {
    this.#options = options;
  }

  /** Reverts the faults that a previous agent or guard left behind, retrying until none remain. */
  async clearLeftovers(): Promise<void> {
    const { directory, logger, clock } = this.#options;
    await clearLeftovers(directory).catch((error: Error) => {
      logger.log('error', `Cannot revert leftover faults: ${error.message}`, { do: 'retrying' });
      // The next agent reverts them at startup.
      if (this.#isClosed) return;
      this.#retryTimer = clock.after(RETRY_MS, () => {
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
    this.#addsInFlight++;
    this.#cancelIdleTimer();
    const response = await this.#clearing
      .then(() => this.#send({ type: 'list' }))
      .then(() => this.#send({ type: 'add', fault: { ...fault, endsAt: this.#options.clock.now() + ttlMs } }))
      .finally(() => {
        this.#addsInFlight--;
      });
    const active = response.faults.find(({ id }) => id === fault.id);
    if (response.refused !== undefined || active === undefined) {
      throw new Error(response.refused ?? 'the fault ended immediately');
    }
    return this.#view(active);
  }

  /** Resolves to null, or to the reason why the fault is still in effect. The guard then keeps retrying. */
  async end(id: string): Promise<string | null> {
    return this.#guard === null ? null : ((await this.#send({ type: 'end', id })).refused ?? null);
  }

  /**
   * Returns the guard's active faults. Does not wait for a guard that is still starting: it has no faults yet, and
   * waiting would stall the cluster view.
   */
  async list(): Promise<readonly FaultView[]> {
    if (this.#guard?.isReady !== true) return [];
    await this.#send({ type: 'list', addresses: this.#options.addresses?.() }).catch(() => {});
    return this.#faults.map((fault) => this.#view(fault));
  }

  #view({ target: _, endsAt, ...fault }: GuardResponse['faults'][number]): FaultView {
    return { ...fault, expiresInMs: Math.round(endsAt - this.#options.clock.now()) };
  }

  async #send(body: RequestBody): Promise<GuardResponse> {
    const guard = this.#guard ?? this.#start();
    const request: GuardRequest = { number: this.#nextRequestNumber++, ...body };
    const response = await new Promise<GuardResponse>((resolve, reject) => {
      guard.pendingRequests.set(request.number, { resolve, reject });
      guard.child.stdin?.write(`${JSON.stringify(request)}\n`);
    });
    this.#faults = response.faults;
    if (response.faults.length > 0 || this.#addsInFlight > 0) this.#cancelIdleTimer();
    else if (this.#guard === guard)
      this.#idleTimer ??= this.#options.clock.after(IDLE_TIMEOUT_MS, () => this.#release(guard));
    return response;
  }

  #cancelIdleTimer(): void {
    this.#idleTimer?.cancel();
    this.#idleTimer = null;
  }

  #start(): Guard {
    const { entry, directory, logger } = this.#options;
    // Detach the guard, so that Ctrl-C in a terminal reaches only the agent. The guard reacts to its pipe closing.
    const child = spawnSelf(entry, ['agent', 'guard', '--data', directory], {
      stdio: ['pipe', 'pipe', 'inherit'],
      detached: true,
    });
    const guard: Guard = { child, isReady: false, pendingRequests: new Map() };
    this.#guard = guard;
    child.stdin?.on('error', () => {});
    if (child.stdout !== null) {
      createInterface({ input: child.stdout }).on('line', (line) => {
        const response = JSON.parse(line) as GuardResponse;
        guard.isReady = true;
        guard.pendingRequests.get(response.number)?.resolve(response);
        guard.pendingRequests.delete(response.number);
      });
    }
    const onExit = (cause: string): void => {
      for (const { reject } of guard.pendingRequests.values())
        reject(new Error(`the guard exited (${cause})`));
      guard.pendingRequests.clear();
      if (this.#guard !== guard) return;
      this.#cancelIdleTimer();
      this.#guard = null;
      this.#faults = [];
      logger.log('error', 'the fault guard exited; reverting its faults', { how: cause });
      this.#clearing = this.clearLeftovers();
    };
    child.on('error', (error) => onExit(error.message));
    child.on('exit', (code, name) => onExit(name ?? `code ${code}`));
    return guard;
  }

  /** Closes the guard's pipe, which ends the guard. */
  #release(guard: Guard): void {
    this.#cancelIdleTimer();
    if (this.#guard === guard) this.#guard = null;
    guard.child.stdin?.end();
  }

  /** Resolves when the guard has reverted all faults and exited. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#retryTimer?.cancel();
    const guard = this.#guard;
    if (guard === null) return;
    const onExit = new Promise<void>((resolve) => guard.child.on('exit', () => resolve()));
    this.#release(guard);
    await onExit;
  }
}
