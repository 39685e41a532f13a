/**
 * The lab's continuous workload and the checks of its history.
 *
 * Each check covers the whole history, so its cost grows over time. The clients therefore rotate to a new history
 * periodically, with fresh lock, log and key names, which a delayed operation on the old names cannot affect.
 *
 * Invariants: `historyFile` is the current history. The previous one is kept beside it, and older ones are deleted. A
 * history with a violation is never rotated.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { BrambleError } from 'bramble';
import type { ScenarioView } from '../../agent/api.ts';
import type { Names } from '../../sim/index.ts';
import { History, outcomeOf, rotateHistory } from '../clients/history.ts';
import { isAcknowledgedWrite } from '../clients/tally.ts';
import { createLogs, removeAll, Workload } from '../clients/workload.ts';
import type { Lab } from '../local/with-lab.ts';
import { Audit, checkSoFar } from './audit.ts';
import { HolderPause } from './holder-pause.ts';

const CLIENT_COUNT = 6;
/** The pause between a client's operations. It is long, because a lab may run in the background for days. */
const THINK_TIME_MS = [50, 250] as const;
const CLIENT_NAME_PREFIX = 'lab client';
const WORKLOAD_DESCRIPTION = `${CLIENT_COUNT} clients lock, append, read and change keys`;
/**
 * The history is rotated at this size if no check is outstanding. That is about 20 minutes of work, which takes a few
 * seconds to check.
 */
const ROTATE_AT_LINES = 100_000;
/** Continuous faults postpone the check indefinitely. At this size, the history is rotated unchecked. */
const LINES_MAX = 1_000_000;
/** Prefix of all lock, log and key names of the lab's clients. */
const PREFIX = 'lab-';
/** How often the lab reports the workload's status to the agents, and thus to the console. */
const REPORT_INTERVAL_MS = 1_000;
/** How often the lab prints the throughput. */
const RATE_INTERVAL_MS = 10_000;
/** How long the clients may take to finish their operations in flight. */
const DRAIN_TIMEOUT_MS = 5_000;
/** Timeout of each request that prepares a new history. The clients continue meanwhile, but status reports pause. */
const PREPARE_TIMEOUT_MS = 3_000;

/** Receives the workload's status. */
export interface StatusBoard {
  audit: Audit | null;
  /** Called for each acknowledged write. */
  recordWrite(): void;
  /** Resolves to the lock whose holder is to be paused, or to null. */
  report(work: Omit<ScenarioView, 'name' | 'recoveredAfterMs' | 'standstill'>): Promise<string | null>;
}

export interface WorkOptions {
  readonly lab: Pick<Lab, 'access' | 'historyFile' | 'entry'> & {
    readonly printer: Pick<Lab['printer'], 'emit'>;
  };
  readonly board: StatusBoard;
  readonly stop: AbortSignal;
  /** Aborts the final check, which may still run after `stop`. */
  readonly hurry?: AbortSignal;
  readonly rotateAtLines?: number;
}

/**
 * Returns the lock, log and key names that the clients use while they record the history with this number. Users must
 * not write to these names: their writes are not in the history, and would look like violations.
 */
function namesOf(history: number): Names {
  const name = (suffix: string): string => `${PREFIX}${history}-${suffix}`;
  return {
    locks: {
      [name('files')]: ['file_0', 'file_1', 'file_2', 'file_3'].map(name),
      [name('ledger')]: [name('ledger')],
    },
    keys: ['colour', 'count', 'owner'].map(name),
  };
}

/** Resolves when the workload has been stopped and its clients have finished. */
export async function work(options: WorkOptions): Promise<void> {
  await new Work(options).run();
}

class Work {
  readonly #options: WorkOptions;
  readonly #counts = { ok: 0, refused: 0, unknown: 0 };
  readonly #audit: Audit;
  readonly #holderPause: HolderPause;
  #history: History;
  /** The number of the current history, starting at 1. */
  #historyNumber = 1;
  #lastRate = { operations: 0, atMs: performance.now() };

  constructor(options: WorkOptions) {
    this.#options = options;
    const { lab, stop, hurry: forceStop = stop, board } = options;
    this.#history = this.#openHistory();
    this.#audit = new Audit(
      () => checkSoFar(this.#history, lab.entry, forceStop),
      ({ verdict }, message) => {
        const hint = verdict === 'linearizable' ? '' : `; bramble check ${lab.historyFile} shows more`;
        lab.printer.emit('verdict', `checked: ${message}${hint}`, { verdict });
      },
    );
    board.audit = this.#audit;
    this.#holderPause = new HolderPause({
      access: lab.access,
      entry: lab.entry,
      signal: stop,
      name: `${CLIENT_NAME_PREFIX} ${CLIENT_COUNT + 1}`,
      onChange: () => {
        this.#audit.recordClientFault(performance.now());
        void this.#report();
      },
      onFailure: ({ message }) => lab.printer.emit('workload', `no holder could be paused: ${message}`),
    });
  }

  async run(): Promise<void> {
    const { lab, stop } = this.#options;
    while (!stop.aborted) {
      await this.#untilReady();
      if (stop.aborted) break;
      if (this.#historyNumber === 1) lab.printer.emit('workload', WORKLOAD_DESCRIPTION);
      await this.#runClients();
      if (stop.aborted) break;
      if (this.#audit.state === 'failed') return this.#holdVerdict();
      this.#rotate();
    }
    await this.#history.close();
    await this.#finalCheck();
  }

  /** Runs the outstanding check if the lab was stopped during a fault or before its verdict. */
  async #finalCheck(): Promise<void> {
    const { lab, stop, hurry: forceStop = stop } = this.#options;
    if (forceStop.aborted || !['due', 'checking'].includes(this.#audit.state)) return;
    lab.printer.emit('checking', 'checking the history; press Ctrl-C again to skip the check');
    await this.#audit.finish();
  }

  #openHistory(): History {
    return new History(this.#options.lab.historyFile, (line) => {
      if (line.op !== 'lost') this.#counts[outcomeOf(line)]++;
      if (isAcknowledgedWrite(line)) this.#options.board.recordWrite();
    });
  }

  /**
   * Retries the preparation of the current history until it succeeds. It can fail if a user has already injected a
   * fault.
   */
  async #untilReady(): Promise<void> {
    const { lab, stop } = this.#options;
    for (let tries = 1; !stop.aborted; tries++) {
      const problem = await this.#prepare(this.#historyNumber);
      if (problem === null) return;
      if (tries === 1) lab.printer.emit('workload', `the clients wait: ${problem.message}`);
      await pause(REPORT_INTERVAL_MS, stop);
    }
  }

  /**
   * Prepares the cluster for history number N: creates the logs that its clients append to, and deletes the logs and
   * keys of history N - 2. For history 1 it deletes those that an earlier lab left behind. Resolves to the error, or to
   * null on success.
   */
  async #prepare(historyNumber: number): Promise<BrambleError | null> {
    const { access } = this.#options.lab;
    try {
      if (historyNumber === 1) await removeAll(access, PREFIX, PREPARE_TIMEOUT_MS);
      await createLogs(access, namesOf(historyNumber), PREPARE_TIMEOUT_MS);
      if (historyNumber > 2) await removeAll(access, `${PREFIX}${historyNumber - 2}-`, PREPARE_TIMEOUT_MS);
      return null;
    } catch (error) {
      if (error instanceof BrambleError) return error;
      throw error;
    }
  }

  /** Runs the clients until the history is due for rotation or the lab stops. */
  async #runClients(): Promise<void> {
    const { lab, stop } = this.#options;
    const stopClients = new AbortController();
    const workload = new Workload({
      access: lab.access,
      history: this.#history,
      names: namesOf(this.#historyNumber),
      clients: CLIENT_COUNT,
      namePrefix: CLIENT_NAME_PREFIX,
      pauseMs: THINK_TIME_MS,
      seed: this.#historyNumber,
      signal: AbortSignal.any([stop, stopClients.signal]),
    });
    workload.start();
    while (!stop.aborted) {
      await pause(REPORT_INTERVAL_MS, stop);
      if (stop.aborted) break;
      void this.#audit.checkIfDue();
      await this.#report();
      this.#printRate();
      if (!this.#isRotationDue() || this.#holderPause.isInProgress) continue;
      if (this.#history.lines >= LINES_MAX) break;
      // If the cluster fails while the next logs are created, the clients continue with this history.
      if ((await this.#prepare(this.#historyNumber + 1)) === null && this.#isRotationDue()) break;
    }
    stopClients.abort();
    // The clients may be waiting for a response that never arrives.
    const drained = new AbortController();
    await Promise.race([workload.ended(), pause(DRAIN_TIMEOUT_MS, drained.signal)]);
    drained.abort();
    await this.#holderPause.waitUntilEnded();
    await this.#history.close();
  }

  /** Reports the workload's status, and pauses a holder if a user has requested it. */
  async #report(): Promise<void> {
    const { locks } = namesOf(this.#historyNumber);
    const { paused, isInProgress } = this.#holderPause;
    const lock = await this.#options.board.report({
      ...this.#audit.report(WORKLOAD_DESCRIPTION),
      operations: { ...this.#counts },
      // Pause one holder at a time, so that other clients can take over the lock.
      pausable: isInProgress ? [] : Object.keys(locks),
      ...(paused === null ? {} : { paused }),
    });
    const [log] = locks[lock ?? ''] ?? [];
    if (lock !== null && log !== undefined) this.#holderPause.begin({ lock, log, history: this.#history });
  }

  #isRotationDue(): boolean {
    const { rotateAtLines = ROTATE_AT_LINES } = this.#options;
    const { lines } = this.#history;
    const { state } = this.#audit;
    if (state === 'checking') return false;
    return lines >= (state === 'settled' ? rotateAtLines : LINES_MAX);
  }

  #rotate(): void {
    const { historyFile, printer } = this.#options.lab;
    const before = rotateHistory(historyFile);
    this.#history = this.#openHistory();
    this.#historyNumber++;
    // A fault that is still active will be checked against the new history only.
    const uncheckedNote = this.#audit.state === 'due' ? ', not checked since the last fault began' : '';
    const text = `started a new history to keep checks fast; the previous one is ${before}${uncheckedNote}`;
    printer.emit('history', text, { before });
  }

  #printRate(): void {
    const { ok, refused, unknown } = this.#counts;
    const nowMs = performance.now();
    const tookMs = nowMs - this.#lastRate.atMs;
    if (tookMs < RATE_INTERVAL_MS) return;
    const operations = ok + refused + unknown;
    const perSecond = Math.round(((operations - this.#lastRate.operations) / tookMs) * 1_000);
    this.#lastRate = { operations, atMs: nowMs };
    const unknownNote = unknown === 0 ? '' : `, ${unknown} with unknown outcome`;
    const text = `${perSecond} operations per second; ${operations} so far, ${refused} refused${unknownNote}`;
    this.#options.lab.printer.emit('rate', text, { operations, refused, unknown, perSecond });
  }

  /** Keeps the verdict visible after a history with a violation has filled up and the clients have stopped. */
  async #holdVerdict(): Promise<void> {
    const { lab, stop, board } = this.#options;
    lab.printer.emit('workload', 'the history is full: the clients have stopped, the cluster keeps running');
    while (!stop.aborted) {
      await board.report({ ...this.#audit.report(WORKLOAD_DESCRIPTION), operations: { ...this.#counts } });
      await pause(REPORT_INTERVAL_MS, stop);
    }
  }
}

async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => {});
}
