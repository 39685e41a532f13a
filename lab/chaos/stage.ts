/**
 * The API that scenarios use to inject faults through the agents, wait for them to end, and wait for recovery.
 *
 * Invariants: all of a scenario's faults are cleared when it ends, for any reason. Stopping the run aborts every wait.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'bramble';
import type { FaultKind, FaultRequest } from '../../agent/api.ts';
import { describeStall } from '../../agent/cluster/stall-text.ts';
import { describeFault } from '../../agent/faults/describe.ts';
import { humanDuration } from '../../host/parsing/durations.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { type Prng, RecordedClient } from '../../sim/index.ts';
import { type Access, connectTo } from '../clients/access.ts';
import type { History } from '../clients/history.ts';
import type { Tally } from '../clients/tally.ts';
import type { Emit, Watcher } from '../clients/watch.ts';
import { type Agents, isRefusal } from './agents.ts';
import type { EventLog, FaultSpan } from './event-log.ts';
import { pauseHolder } from './late-holder.ts';

/** The cluster must recover within this time after its faults end. */
const RECOVERY_TIMEOUT_MS = 60_000;
/** How long a run waits for a healthy cluster before its first fault. A new cluster may still be starting. */
const READY_TIMEOUT_MS = 20_000;
/** The TTL of a fault that lasts until the scenario clears it. It outlasts two waits for recovery. */
const LASTING_SECONDS = 180;
const POLL_INTERVAL_MS = 50;
const REQUEST_TIMEOUT_MS = 20_000;
const DROP_RESPONSES_MS = 600;

export interface StageOptions {
  readonly access: Access;
  readonly entry: string | null;
  readonly agents: Agents;
  /** The ids of all servers. */
  readonly nodes: readonly string[];
  readonly client: Client;
  readonly history: History;
  readonly watcher: Watcher;
  readonly tally: Tally;
  readonly eventLog: EventLog;
  readonly random: Prng;
  readonly durationMs: number;
  /** Prefix of the run's lock, log and key names. */
  readonly prefix: string;
  readonly emit: Emit;
  readonly signal: AbortSignal;
}

/** The cluster did not recover after all faults had ended. */
export class Stalled extends Error {
  override readonly name = 'Stalled';
}

export type TimedFault = FaultRequest & { readonly node: string; readonly ttlSeconds: number };

interface ActiveFault {
  readonly id: string;
  readonly node: string;
  /** The latest time at which the fault expires, even if the run notices later. */
  readonly expiresAtMs: number;
  readonly span: FaultSpan;
}

export class Stage {
  /** Violations that the scenario observed directly. The history is checked separately. */
  readonly problems: string[] = [];
  readonly #options: StageOptions;
  readonly #endMs: number;
  readonly #injectionsInFlight = new Set<Promise<unknown>>();
  #activeFaults: readonly ActiveFault[] = [];
  /** The ids of ended faults from which the cluster has not yet recovered. */
  readonly #ended: string[] = [];
  readonly #injectedKinds = new Set<FaultKind>();
  /** The kind and the error code of each refusal that the run has reported. */
  readonly #reportedRefusals = new Set<string>();
  #nameCounter = 0;

  constructor(options: StageOptions) {
    this.#options = options;
    this.#endMs = options.tally.now() + options.durationMs;
  }

  get random(): Prng {
    return this.#options.random;
  }

  get nodes(): readonly string[] {
    return this.#options.nodes;
  }

  get hasTimeLeft(): boolean {
    return this.#options.tally.now() < this.#endMs;
  }

  /** Returns all nodes except `node`, in random order. */
  otherNodes(node: string): string[] {
    return this.nodes
      .filter((other) => other !== node)
      .map((other) => ({ other, at: this.random.fraction() }))
      .sort((a, b) => a.at - b.at)
      .map(({ other }) => other);
  }

  async leader(): Promise<string> {
    const { watcher, signal } = this.#options;
    while (watcher.leader === null) await sleep(POLL_INTERVAL_MS, undefined, { signal });
    return watcher.leader;
  }

  /** Resolves when the fault is active. */
  inject(request: TimedFault): Promise<void> {
    const injected = this.#inject(request).finally(() => this.#injectionsInFlight.delete(injected));
    this.#injectionsInFlight.add(injected);
    return injected;
  }

  /** For a scenario that can do without this fault. Resolves to false if the cluster refuses it, and reports why once. */
  async injectUnlessRefused(request: TimedFault): Promise<boolean> {
    const { eventLog, emit } = this.#options;
    const { kind } = request;
    try {
      await this.inject(request);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      const refusal = `${kind} ${error.code}`;
      if (!this.#reportedRefusals.has(refusal))
        emit('left-out', `left out: ${error.message}`, { fault: request, code: error.code });
      this.#reportedRefusals.add(refusal);
      if (!this.#injectedKinds.has(kind)) eventLog.leftOut = [...new Set([...eventLog.leftOut, kind])];
      return false;
    }
    this.#injectedKinds.add(kind);
    eventLog.leftOut = eventLog.leftOut.filter((other) => other !== kind);
    return true;
  }

  async #inject(request: TimedFault): Promise<void> {
    const { agents, signal, tally, eventLog, emit } = this.#options;
    signal.throwIfAborted();
    const fromMs = tally.now();
    const { id, hand: backend, node, kind } = await agents.inject(request);
    const what = describeFault({ ...request, kind });
    // Log only after the injection, because the agent may refuse the fault.
    emit('fault', `${what}, for ${humanDuration(request.ttlSeconds * 1_000)}`, {
      fault: request,
    });
    const expiresAtMs = tally.now() + request.ttlSeconds * 1_000;
    const span: FaultSpan = { what, node, hand: backend, fromMs, toMs: null, stillMs: null };
    this.#activeFaults = [...this.#activeFaults, { id, node, expiresAtMs, span }];
    eventLog.faults.push(span);
  }

  /** Resolves when all injected faults have ended. */
  async waitUntilEnded(): Promise<void> {
    const { agents, signal, tally } = this.#options;
    await Promise.all(this.#activeFaults.map((fault) => agents.waitUntilEnded(fault, signal)));
    signal.throwIfAborted();
    for (const { span, expiresAtMs } of this.#activeFaults) span.toMs = Math.min(expiresAtMs, tally.now());
    this.#ended.push(...this.#activeFaults.map(({ id }) => id));
    this.#activeFaults = [];
  }

  /** Clears all faults, including those still being injected. */
  async clear(): Promise<void> {
    const { agents, tally } = this.#options;
    await Promise.allSettled(this.#injectionsInFlight);
    const activeFaults = this.#activeFaults;
    this.#activeFaults = [];
    await Promise.all(activeFaults.map((fault) => agents.clear(fault)));
    for (const { span } of activeFaults) span.toMs ??= tally.now();
    this.#ended.push(...activeFaults.map(({ id }) => id));
  }

  /**
   * Waits until all nodes but `killed` respond, there is a leader, and a write is acknowledged. Resolves to null, or to
   * the condition that is still unmet after `withinMs`.
   */
  async #waitUntilHealthy(withinMs: number, killed?: string): Promise<string | null> {
    const { watcher, signal, tally } = this.#options;
    const sinceMs = performance.now();
    let write: 'none' | 'awaited' | 'acknowledged' = 'none';
    const unmetCondition = (): string | null => {
      if (watcher.leader === null || watcher.leader === killed) return 'there is no leader';
      const unresponsive = watcher.unconfirmed(sinceMs).filter((node) => node !== killed);
      if (unresponsive.length > 0) return `${unresponsive.join(', ')} not responding`;
      if (write === 'none') {
        write = 'awaited';
        void tally.nextWrite().then(() => {
          write = 'acknowledged';
        });
      }
      return write === 'acknowledged' ? null : 'no write is acknowledged';
    };
    for (;;) {
      const unmet = unmetCondition();
      if (unmet === null || performance.now() - sinceMs > withinMs) return unmet;
      await sleep(POLL_INTERVAL_MS, undefined, { signal });
    }
  }

  /** Waits for a healthy cluster: the run shows the effect of its faults only if nothing was wrong before. */
  async begin(): Promise<void> {
    const unmetCondition = await this.#waitUntilHealthy(READY_TIMEOUT_MS);
    if (unmetCondition !== null)
      throw new CommandError(`Cannot start the scenario: ${unmetCondition}`, EXIT.unreachable);
  }

  /** Resolves when the cluster is as healthy as before the faults. */
  async waitUntilRecovered(): Promise<void> {
    const { tally, eventLog, emit } = this.#options;
    const unmetCondition = await this.#waitUntilHealthy(RECOVERY_TIMEOUT_MS);
    if (unmetCondition !== null) {
      throw new Stalled(`${humanDuration(RECOVERY_TIMEOUT_MS)} after the faults ended, ${unmetCondition}`);
    }
    const recoveredFrom = eventLog.faults.filter(({ stillMs, toMs }) => stillMs === null && toMs !== null);
    if (recoveredFrom.length === 0) return;
    for (const span of recoveredFrom) span.stillMs = tally.longestStall(span.fromMs, span.toMs as number);
    const longestStallMs = Math.max(...recoveredFrom.map(({ stillMs }) => stillMs as number));
    const ended = this.#ended.splice(0);
    if (ended.length > 0) {
      const what = recoveredFrom.map((span) => span.what).join(', ');
      eventLog.standstill = { ms: Math.round(longestStallMs), faults: ended, what };
    }
    emit('over', `recovered; meanwhile ${describeStall(longestStallMs)}`);
  }

  /** Injects one fault, and waits until it has ended and the cluster has recovered. */
  async runFault(request: TimedFault): Promise<void> {
    await this.inject(request);
    await this.waitUntilEnded();
    await this.waitUntilRecovered();
  }

  /** Kills the leader under these faults. They last, and it stays down, until the others acknowledge a write. */
  async killLeaderUnder(faults: readonly Omit<TimedFault, 'ttlSeconds'>[]): Promise<void> {
    if (this.nodes.length < 3) {
      const message = `Cannot start the scenario: it needs at least 3 servers, and the cluster has ${this.nodes.length}`;
      throw new CommandError(message, EXIT.refused);
    }
    const waitUntilServing = async (since: string, killed?: string): Promise<void> => {
      const unmet = await this.#waitUntilHealthy(RECOVERY_TIMEOUT_MS, killed);
      if (unmet !== null) throw new Stalled(`${humanDuration(RECOVERY_TIMEOUT_MS)} after ${since}, ${unmet}`);
    };
    await Promise.all(faults.map((fault) => this.inject({ ...fault, ttlSeconds: LASTING_SECONDS })));
    await waitUntilServing('the faults began');
    const node = await this.leader();
    await this.inject({ kind: 'kill', node, ttlSeconds: LASTING_SECONDS });
    await waitUntilServing(`${node} was killed`, node);
    this.#options.emit('serving', `writes are acknowledged without ${node}; clearing the faults`);
    await this.clear();
    await this.waitUntilRecovered();
  }

  async idle(durationMs: number): Promise<void> {
    await sleep(durationMs, undefined, { signal: this.#options.signal });
  }

  async transferLeadership(): Promise<void> {
    this.#options.emit('transfer', `${this.#options.watcher.leader} transfers leadership`);
    await this.#options.client.members.transferLeader();
  }

  /** Pauses a lock's holder for longer than its lease. */
  async pauseHolder(): Promise<void> {
    const { client, prefix, signal } = this.#options;
    const lock = `${prefix}late-${++this.#nameCounter}`;
    await client.logs.create(lock, { guard: lock });
    let recordFaultEnd = (): void => {};
    const violation = await Promise.race([
      pauseHolder({
        ...this.#options,
        lock,
        log: lock,
        onPaused: () => {
          recordFaultEnd = this.#recordClientFault('the holder of a lock paused', 'process');
        },
        onResumed: () => recordFaultEnd(),
      }),
      aborted(signal).then(() => null),
    ]);
    signal.throwIfAborted();
    if (violation !== null) this.problems.push(violation);
  }

  /** Records a client-side fault for the report. Call the returned function when the fault ends. */
  #recordClientFault(what: string, backend: FaultSpan['hand']): () => void {
    const { tally, eventLog } = this.#options;
    const span: FaultSpan = {
      what,
      node: null,
      hand: backend,
      fromMs: tally.now(),
      toMs: null,
      stillMs: null,
    };
    eventLog.faults.push(span);
    return () => {
      span.toMs = tally.now();
      span.stillMs = tally.longestStall(span.fromMs, span.toMs);
    };
  }

  /** Drops the responses to a client's append, so that the client retransmits it. */
  async loseReplies(): Promise<void> {
    const { access, history, prefix, emit, signal } = this.#options;
    let isDropping = false;
    let droppedCount = 0;
    const loseArriving = (): boolean => {
      if (isDropping) droppedCount++;
      return isDropping;
    };
    const client = await connectTo(access, REQUEST_TIMEOUT_MS, { loseArriving });
    const recorded = new RecordedClient(client, history);
    const log = `${prefix}lost-${++this.#nameCounter}`;
    await client.logs.create(log);
    try {
      for (let record = 1; record <= 3; record++) {
        isDropping = true;
        const recordFaultEnd = this.#recordClientFault('responses to a client dropped', 'client');
        const data = `record ${record}, retransmitted\n`;
        const appended = recorded.append(log, data);
        // If the run is stopped meanwhile, nothing awaits this promise, and its rejection must not end the process.
        appended.catch(() => {});
        await sleep(DROP_RESPONSES_MS, undefined, { signal }).finally(() => {
          isDropping = false;
          recordFaultEnd();
        });
        const { offset } = await appended;
        emit(
          'retried',
          `${droppedCount} responses to an append were lost; after retries, the record is at offset ${offset}`,
        );
        droppedCount = 0;
      }
      await recorded.read(log, { from: 0, limit: 100 });
    } finally {
      await client.close();
    }
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    else signal.addEventListener('abort', () => resolve(), { once: true });
  });
}
