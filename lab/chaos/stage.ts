/**
 * The API that scenarios use to inject faults through the agents, wait for them to end, and wait for recovery.
 *
 * Invariants: all of a scenario's faults are cleared when it ends, for any reason. Stopping the run aborts every wait.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'bramble';
import type { FaultRequest } from '../../agent/api.ts';
import { stillWords } from '../../agent/cluster/stall-text.ts';
import { faultWords } from '../../agent/faults/describe.ts';
import { CommandError, EXIT, humanDuration } from '../../core/cli/index.ts';
import { type Prng, RecordedClient } from '../../sim/index.ts';
import { type Access, connectTo } from '../clients/access.ts';
import type { History } from '../clients/history.ts';
import type { Tally } from '../clients/tally.ts';
import type { Say, Watcher } from '../clients/watch.ts';
import type { Agents } from './agents.ts';
import type { Chronicle, FaultSpan } from './event-log.ts';
import { pauseHolder } from './late-holder.ts';

/** The cluster must recover within this time after its faults end. */
const BACK_MS_MAX = 60_000;
/** Allows for the startup of a newly bootstrapped cluster. */
const READY_MS_MAX = 20_000;
const LOOK_EVERY_MS = 50;
const ANSWER_MS_MAX = 20_000;
const DEAF_MS = 600;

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
  readonly chronicle: Chronicle;
  readonly random: Prng;
  readonly durationMs: number;
  /** Prefix of the run's lock, log and key names. */
  readonly prefix: string;
  readonly say: Say;
  readonly signal: AbortSignal;
}

/** The cluster did not recover after all faults had ended. */
export class Stalled extends Error {
  override readonly name = 'Stalled';
}

type Timed = FaultRequest & { readonly node: string; readonly ttlSeconds: number };

interface Standing {
  readonly id: string;
  readonly node: string;
  /** The latest time at which the fault expires, even if the run notices later. */
  readonly endsMs: number;
  readonly span: FaultSpan;
}

export class Stage {
  /** Violations that the scenario observed directly. The history is checked separately. */
  readonly problems: string[] = [];
  readonly #options: StageOptions;
  readonly #endMs: number;
  readonly #injecting = new Set<Promise<unknown>>();
  #standing: readonly Standing[] = [];
  /** The ids of ended faults from which the cluster has not yet recovered. */
  readonly #ended: string[] = [];
  #holders = 0;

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

  get goesOn(): boolean {
    return this.#options.tally.now() < this.#endMs;
  }

  /** All nodes but this one, in random order. */
  others(node: string): string[] {
    return this.nodes
      .filter((other) => other !== node)
      .map((other) => ({ other, at: this.random.fraction() }))
      .sort((a, b) => a.at - b.at)
      .map(({ other }) => other);
  }

  async leader(): Promise<string> {
    const { watcher, signal } = this.#options;
    while (watcher.leader === null) await sleep(LOOK_EVERY_MS, undefined, { signal });
    return watcher.leader;
  }

  /** Resolves when the fault is active. */
  inject(request: Timed): Promise<void> {
    const injected = this.#inject(request).finally(() => this.#injecting.delete(injected));
    this.#injecting.add(injected);
    return injected;
  }

  async #inject(request: Timed): Promise<void> {
    const { agents, signal, tally, chronicle, say } = this.#options;
    signal.throwIfAborted();
    const fromMs = tally.now();
    const { id, hand, node, kind } = await agents.inject(request);
    const what = faultWords({ ...request, kind });
    // Log only after the injection, because the agent may refuse the fault.
    say('fault', `${what}, for ${humanDuration(request.ttlSeconds * 1_000).replace('.0', '')}`, {
      fault: request,
    });
    const endsMs = tally.now() + request.ttlSeconds * 1_000;
    const span: FaultSpan = { what, node, hand, fromMs, toMs: null, stillMs: null };
    this.#standing = [...this.#standing, { id, node, endsMs, span }];
    chronicle.faults.push(span);
  }

  /** Resolves when all injected faults have ended. */
  async over(): Promise<void> {
    const { agents, signal, tally } = this.#options;
    await Promise.all(this.#standing.map((fault) => agents.over(fault, signal)));
    signal.throwIfAborted();
    for (const { span, endsMs } of this.#standing) span.toMs = Math.min(endsMs, tally.now());
    this.#ended.push(...this.#standing.map(({ id }) => id));
    this.#standing = [];
  }

  /** Clears all faults, including those still being injected. */
  async clear(): Promise<void> {
    const { agents, tally } = this.#options;
    await Promise.allSettled(this.#injecting);
    const standing = this.#standing;
    this.#standing = [];
    await Promise.all(standing.map((fault) => agents.clear(fault)));
    for (const { span } of standing) span.toMs ??= tally.now();
  }

  /**
   * Waits until all nodes respond, there is a leader, and a write is acknowledged. Resolves to null, or to the
   * condition that is still unmet after `withinMs`.
   */
  async #healthy(withinMs: number): Promise<string | null> {
    const { watcher, signal, tally } = this.#options;
    const sinceMs = performance.now();
    let write: 'none' | 'awaited' | 'acknowledged' = 'none';
    const missing = (): string | null => {
      if (watcher.leader === null) return 'there is no leader';
      const silent = watcher.awaited(sinceMs);
      if (silent.length > 0) return `${silent.join(', ')} not responding`;
      if (write === 'none') {
        write = 'awaited';
        void tally.nextWrite().then(() => {
          write = 'acknowledged';
        });
      }
      return write === 'acknowledged' ? null : 'no write is acknowledged';
    };
    for (;;) {
      const found = missing();
      if (found === null || performance.now() - sinceMs > withinMs) return found;
      await sleep(LOOK_EVERY_MS, undefined, { signal });
    }
  }

  /** Waits for a healthy cluster: the run shows the effect of its faults only if nothing was wrong before. */
  async begin(): Promise<void> {
    const missing = await this.#healthy(READY_MS_MAX);
    if (missing !== null) throw new CommandError(`Cannot start the scenario: ${missing}`, EXIT.unreachable);
  }

  /** Resolves when the cluster is as healthy as before the faults. */
  async recovered(): Promise<void> {
    const { tally, chronicle, say } = this.#options;
    const missing = await this.#healthy(BACK_MS_MAX);
    if (missing !== null) {
      throw new Stalled(`${humanDuration(BACK_MS_MAX)} after the faults ended, ${missing}`);
    }
    const survived = chronicle.faults.filter(({ stillMs, toMs }) => stillMs === null && toMs !== null);
    if (survived.length === 0) return;
    for (const span of survived) span.stillMs = tally.longestStill(span.fromMs, span.toMs as number);
    const longest = Math.max(...survived.map(({ stillMs }) => stillMs as number));
    const ended = this.#ended.splice(0);
    if (ended.length > 0) {
      const what = survived.map((span) => span.what).join(', ');
      chronicle.standstill = { ms: Math.round(longest), faults: ended, what };
    }
    say('over', `recovered; meanwhile ${stillWords(longest)}`);
  }

  /** Injects one fault, and waits until it has ended and the cluster has recovered. */
  async suffer(request: Timed): Promise<void> {
    await this.inject(request);
    await this.over();
    await this.recovered();
  }

  async calm(durationMs: number): Promise<void> {
    await sleep(durationMs, undefined, { signal: this.#options.signal });
  }

  async handOver(): Promise<void> {
    this.#options.say('transfer', `${this.#options.watcher.leader} transfers leadership`);
    await this.#options.client.members.transferLeader();
  }

  /** Pauses a lock's holder for longer than its lease. */
  async pauseHolder(): Promise<void> {
    const { client, prefix, signal } = this.#options;
    const lock = `${prefix}late-${++this.#holders}`;
    await client.logs.create(lock, { guard: lock });
    let over = (): void => {};
    const broken = await Promise.race([
      pauseHolder({
        ...this.#options,
        lock,
        log: lock,
        onPaused: () => {
          over = this.#befallClient('the holder of a lock paused', 'process');
        },
        onAwake: () => over(),
      }),
      aborted(signal).then(() => null),
    ]);
    signal.throwIfAborted();
    if (broken !== null) this.problems.push(broken);
  }

  /** Records a client-side fault for the report. Call the returned function when the fault ends. */
  #befallClient(what: string, hand: FaultSpan['hand']): () => void {
    const { tally, chronicle } = this.#options;
    const span: FaultSpan = { what, node: null, hand, fromMs: tally.now(), toMs: null, stillMs: null };
    chronicle.faults.push(span);
    return () => {
      span.toMs = tally.now();
      span.stillMs = tally.longestStill(span.fromMs, span.toMs);
    };
  }

  /** Drops the responses to a client's append, so that the client retransmits it. */
  async loseReplies(): Promise<void> {
    const { access, history, prefix, say, signal } = this.#options;
    let deaf = false;
    let lost = 0;
    const loseArriving = (): boolean => {
      if (deaf) lost++;
      return deaf;
    };
    const client = await connectTo(access, ANSWER_MS_MAX, { loseArriving });
    const recorded = new RecordedClient(client, history);
    const log = `${prefix}lost-${++this.#holders}`;
    await client.logs.create(log);
    try {
      for (let record = 1; record <= 3; record++) {
        deaf = true;
        const over = this.#befallClient('responses to a client dropped', 'client');
        const data = `record ${record}, retransmitted\n`;
        const appended = recorded.append(log, data);
        // If the run is stopped meanwhile, nothing awaits this promise, and its rejection must not end the process.
        appended.catch(() => {});
        await sleep(DEAF_MS, undefined, { signal }).finally(() => {
          deaf = false;
          over();
        });
        const { offset } = await appended;
        say(
          'retried',
          `${lost} responses to an append were lost; after retries, the record is at offset ${offset}`,
        );
        lost = 0;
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
