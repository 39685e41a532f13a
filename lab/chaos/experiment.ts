/**
 * One run of a scenario: runs a workload, injects faults, and checks the resulting history.
 *
 * Invariant: the run's locks, logs and keys have unique names, because the checker assumes that they start empty.
 */

import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { BrambleError, type Client } from 'bramble';
import type { ScenarioView } from '../../agent/api.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { type Names, Prng } from '../../sim/index.ts';
import { type Access, connectTo } from '../clients/access.ts';
import { History } from '../clients/history.ts';
import { Tally } from '../clients/tally.ts';
import { checkHistoryFile } from '../clients/verify.ts';
import { type Emit, Watcher, watch } from '../clients/watch.ts';
import { createLogs, readAll, Workload } from '../clients/workload.ts';
import type { Agents } from './agents.ts';
import { EventLog } from './event-log.ts';
import type { Result } from './result.ts';
import type { Scenario } from './scenarios.ts';
import { Stage, Stalled } from './stage.ts';
import { NO_VIOLATIONS } from './summary.ts';

const CLIENT_COUNT = 8;
/** The range of the random pause between a client's operations. */
const THINK_TIME_MS = [20, 80] as const;
const REQUEST_TIMEOUT_MS = 20_000;
const CHECK_TIMEOUT_MS = 30_000;
const REPORT_INTERVAL_MS = 1_000;
/** Timeout for deleting the run's logs and keys. */
const CLEANUP_TIMEOUT_MS = 5_000;
/** A fault-free period before the first fault, as a baseline. */
const BASELINE_MS = 1_000;

export interface ExperimentOptions {
  readonly access: Access;
  readonly agents: Agents;
  /** The program's entry file, or null in a single-file binary. */
  readonly entry: string | null;
  readonly scenario: Scenario;
  readonly seed: number;
  readonly durationMs: number;
  readonly historyFile: string;
  /** Stops the run: it clears its faults and gives no verdict. */
  readonly signal: AbortSignal;
  readonly emit: Emit;
  /** Checks the servers' files at the end, if they are local. Returns a message for each problem. */
  readonly inspect?: (logs: readonly string[]) => Promise<readonly string[]>;
}

/** Resolves to null if the run was stopped. */
export async function experiment(options: ExperimentOptions): Promise<Result | null> {
  const client = await connectTo(options.access, REQUEST_TIMEOUT_MS);
  try {
    const { members } = await client.status();
    return await new Experiment(
      options,
      client,
      members.map(({ id }) => id),
    ).run();
  } catch (error) {
    if (options.signal.aborted) return null;
    throw error;
  } finally {
    await client.close();
  }
}

class Experiment {
  readonly #options: ExperimentOptions;
  readonly #client: Client;
  readonly #nodes: readonly string[];
  readonly #tally = new Tally();
  readonly #eventLog = new EventLog();
  readonly #prefix = `chaos-${randomBytes(4).toString('hex')}-`;
  #state: ScenarioView['state'] = 'running';
  #text = 'starting';

  constructor(options: ExperimentOptions, client: Client, nodes: readonly string[]) {
    this.#options = options;
    this.#client = client;
    this.#nodes = nodes;
  }

  async run(): Promise<Result> {
    const { access, historyFile, signal } = this.#options;
    const names = this.#names();
    const history = new History(historyFile, (line) => this.#tally.add(line));
    const background = new AbortController();
    const stop = (): void => background.abort();
    signal.addEventListener('abort', stop, { once: true });
    const watcher = new Watcher((event, text, fields) => this.#emit(event, text, fields));
    void watch({ access, watcher, signal: background.signal });
    const reporting = this.#reportPeriodically(background.signal);
    const stopWorkload = new AbortController();
    const workload = new Workload({
      access,
      history,
      names,
      clients: CLIENT_COUNT,
      namePrefix: 'chaos client',
      pauseMs: THINK_TIME_MS,
      seed: this.#options.seed,
      signal: AbortSignal.any([stopWorkload.signal, signal]),
    });
    try {
      await createLogs(access, names);
      workload.start();
      const problems = await this.#runRounds(history, watcher);
      this.#state = 'checking';
      this.#emit('checking', 'stopping the clients and reading the final state');
      stopWorkload.abort();
      await workload.ended();
      await readAll(this.#client, history, names);
      await history.close();
      signal.throwIfAborted();
      const result = await this.#verify(historyFile, names, problems);
      background.abort();
      await reporting;
      await this.#reportVerdict(result);
      return result;
    } finally {
      stopWorkload.abort();
      background.abort();
      signal.removeEventListener('abort', stop);
      await history.close();
      await Promise.race([this.#cleanUp(), sleep(CLEANUP_TIMEOUT_MS, undefined, { ref: false })]);
    }
  }

  #names(): Names {
    const name = (suffix: string): string => `${this.#prefix}${suffix}`;
    return {
      locks: { [name('a')]: [name('a1'), name('a2')], [name('b')]: [name('b1')] },
      keys: ['colour', 'count', 'owner', 'place', 'size', 'state'].map(name),
    };
  }

  /** Runs rounds of the scenario until the duration has elapsed. Resolves to the violations that it observed. */
  async #runRounds(history: History, watcher: Watcher): Promise<readonly string[]> {
    const { scenario, seed } = this.#options;
    const stage = new Stage({
      ...this.#options,
      nodes: this.#nodes,
      client: this.#client,
      history,
      watcher,
      prefix: this.#prefix,
      tally: this.#tally,
      eventLog: this.#eventLog,
      random: new Prng(seed),
      emit: (event, text, fields) => this.#emit(event, text, fields),
    });
    try {
      await stage.begin();
      await stage.idle(BASELINE_MS);
      do await scenario.round(stage);
      while (stage.hasTimeLeft);
      // A verdict without any fault would prove nothing.
      if (this.#eventLog.faults.length === 0)
        throw new CommandError('Cannot run the scenario: the cluster refused all its faults', EXIT.refused);
      return stage.problems;
    } catch (error) {
      // A violation ends the scenario and leads to a verdict. Any other error aborts the run without one.
      if (this.#options.signal.aborted || error instanceof CommandError) throw error;
      if (!(error instanceof BrambleError) && !(error instanceof Stalled)) throw error;
      return [...stage.problems, error.message];
    } finally {
      await stage.clear();
    }
  }

  async #verify(historyFile: string, names: Names, problems: readonly string[]): Promise<Result> {
    const { scenario, seed, inspect } = this.#options;
    const verdict = await checkHistoryFile(historyFile, CHECK_TIMEOUT_MS);
    const fileProblems = (await inspect?.(Object.values(names.locks).flat())) ?? [];
    const allProblems = [...problems, ...fileProblems];
    return {
      scenario,
      seed,
      verdict,
      nodes: this.#nodes,
      clients: CLIENT_COUNT,
      tally: this.#tally,
      eventLog: this.#eventLog,
      tookMs: this.#tally.now(),
      problems: allProblems,
      passed: allProblems.length === 0 && verdict.verdict === 'linearizable',
    };
  }

  /** Deletes the run's logs and keys, since others may use the cluster. */
  async #cleanUp(): Promise<void> {
    try {
      for (const { name } of await this.#client.logs.list()) {
        if (name.startsWith(this.#prefix)) await this.#client.logs.delete(name);
      }
      for await (const { key } of this.#client.kv.list(this.#prefix)) await this.#client.kv.delete(key);
    } catch (error) {
      if (!(error instanceof BrambleError)) throw error;
      this.#options.emit(
        'left',
        `cannot delete the logs and keys with prefix ${this.#prefix}: ${error.message}`,
      );
    }
  }

  #emit(event: string, text: string, fields: Readonly<Record<string, unknown>> = {}): void {
    this.#text = text;
    const node = typeof fields.node === 'string' ? fields.node : null;
    this.#eventLog.record(this.#tally.now(), event, text, node);
    this.#options.emit(event, text, fields);
  }

  async #report(violations: number): Promise<void> {
    const { standstill } = this.#eventLog;
    const stalls = this.#eventLog.faults.flatMap(({ stillMs }) => stillMs ?? []);
    await this.#options.agents.report({
      name: this.#options.scenario.name,
      state: this.#state,
      text: this.#text,
      operations: { ...this.#tally.counts },
      violations,
      recoveredAfterMs: stalls.at(-1) ?? null,
      ...(standstill === null ? {} : { standstill }),
    });
  }

  async #reportPeriodically(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#report(0);
      await sleep(REPORT_INTERVAL_MS, undefined, { signal }).catch(() => {});
    }
  }

  async #reportVerdict({ passed, verdict, problems }: Result): Promise<void> {
    const isInconclusive = verdict.verdict === 'unknown' && problems.length === 0;
    this.#state = passed ? 'passed' : isInconclusive ? 'unknown' : 'failed';
    this.#text = passed
      ? NO_VIOLATIONS
      : [verdict.verdict, ...verdict.why, ...problems].join('; ').slice(0, 500);
    await this.#report((verdict.verdict === 'not-linearizable' ? 1 : 0) + problems.length);
  }
}
