/**
 * The lab's own clients, which work for as long as the lab runs, and the verdicts on what they were told.
 *
 * Each verdict covers the whole history, so a longer history takes longer to check. Now and then the clients
 * therefore begin a new history, with names that were never used before. If an operation on the old names is late,
 * it has no effect on the new ones.
 *
 * Invariants: `historyFile` is the history that the clients write now. The one before stands beside it, and older
 * ones are gone. A history that shows a broken promise stays.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { BrambleError } from 'bramble';
import type { ScenarioView } from '../../agent/api.ts';
import type { Names } from '../../sim/index.ts';
import { History, outcomeOf, setAside } from '../clients/history.ts';
import { isWritten } from '../clients/tally.ts';
import { makeLogs, removeAll, Workload } from '../clients/workload.ts';
import type { Lab } from '../local/with-lab.ts';
import { Audit, judgeSoFar } from './audit.ts';
import { HolderPause } from './holder-pause.ts';

const CLIENTS = 6;
/** The pause between two rounds of a client. It is long, because a lab may run for days beside other work. */
const PAUSE_MS = [50, 250] as const;
const TITLE = 'lab client';
const WHAT = `${CLIENTS} clients lock, append, read and change keys`;
/**
 * The clients leave a history with this many lines if no verdict on it is to come. It is the work of twenty
 * minutes, and the checker judges it in a few seconds.
 */
const LINES_ENOUGH = 100_000;
/** While faults never end, no verdict comes. With this many lines, the clients leave the history without one. */
const LINES_MAX = 1_000_000;
/** The names of all locks, logs and keys of the lab's own clients begin with this. */
const PREFIX = 'lab-';
/** How often the lab tells the agents, and so the console, how the work goes. */
const REPORT_MS = 1_000;
/** How often the lab prints how the work goes. */
const TELL_MS = 10_000;
/** The clients have this long to finish what they have begun. */
const GOODBYE_MS_MAX = 5_000;
/**
 * The limit for each request that prepares a new history. The clients work on meanwhile, but the lab reports
 * nothing.
 */
const PREPARE_MS_MAX = 3_000;

/** Where the work is shown. */
export interface Board {
  audit: Audit | null;
  /** Call this when a write of the clients was acknowledged. */
  wrote(): void;
  /** Resolves to the lock whose holder is to be paused, or to null. */
  report(work: Omit<ScenarioView, 'name' | 'recoveredAfterMs' | 'standstill'>): Promise<string | null>;
}

export interface WorkOptions {
  readonly lab: Pick<Lab, 'access' | 'historyFile' | 'entry'> & {
    readonly printer: Pick<Lab['printer'], 'say'>;
  };
  readonly board: Board;
  readonly stop: AbortSignal;
  /** Ends the last check, too, which may follow `stop`. */
  readonly hurry?: AbortSignal;
  readonly linesEnough?: number;
}

/**
 * Names for the lab's own clients alone. What a person writes in the lab is not in the history. If a client found
 * it under one of its own names, it would look like a broken promise.
 */
function namesOf(history: number): Names {
  const name = (what: string): string => `${PREFIX}${history}-${what}`;
  return {
    locks: {
      [name('files')]: ['file_0', 'file_1', 'file_2', 'file_3'].map(name),
      [name('ledger')]: [name('ledger')],
    },
    keys: ['colour', 'count', 'owner'].map(name),
  };
}

/** Resolves when the work was stopped and the clients have ended. */
export async function work(options: WorkOptions): Promise<void> {
  await new Work(options).run();
}

class Work {
  readonly #options: WorkOptions;
  readonly #counts = { ok: 0, refused: 0, unknown: 0 };
  readonly #audit: Audit;
  readonly #holderPause: HolderPause;
  #history: History;
  /** The number of the present history, from 1. */
  #number = 1;
  #told = { operations: 0, atMs: performance.now() };

  constructor(options: WorkOptions) {
    this.#options = options;
    const { lab, stop, hurry = stop, board } = options;
    this.#history = this.#begin();
    this.#audit = new Audit(
      () => judgeSoFar(this.#history, lab.entry, hurry),
      ({ verdict }, words) => {
        const where = verdict === 'linearizable' ? '' : `; bramble check ${lab.historyFile} shows more`;
        lab.printer.say('verdict', `checked: ${words}${where}`, { verdict });
      },
    );
    board.audit = this.#audit;
    this.#holderPause = new HolderPause({
      access: lab.access,
      entry: lab.entry,
      signal: stop,
      name: `${TITLE} ${CLIENTS + 1}`,
      onChange: () => {
        this.#audit.disturbed(performance.now());
        void this.#report();
      },
      onFailure: ({ message }) => lab.printer.say('workload', `no holder could be paused: ${message}`),
    });
  }

  async run(): Promise<void> {
    const { lab, stop } = this.#options;
    while (!stop.aborted) {
      await this.#untilReady();
      if (stop.aborted) break;
      if (this.#number === 1) lab.printer.say('workload', WHAT);
      await this.#fill();
      if (stop.aborted) break;
      if (this.#audit.standing === 'failed') return this.#rest();
      this.#leave();
    }
    await this.#history.close();
    await this.#lastWord();
  }

  /** If the lab was stopped during a fault or before its verdict, that verdict comes now. */
  async #lastWord(): Promise<void> {
    const { lab, stop, hurry = stop } = this.#options;
    if (hurry.aborted || !['owed', 'judging'].includes(this.#audit.standing)) return;
    lab.printer.say('checking', 'checking what the clients were told; Ctrl-C again ends the lab without it');
    await this.#audit.finish();
  }

  #begin(): History {
    return new History(this.#options.lab.historyFile, (line) => {
      if (line.op !== 'lost') this.#counts[outcomeOf(line)]++;
      if (isWritten(line)) this.#options.board.wrote();
    });
  }

  /** Waits until the logs of the new history exist. A person may already have broken the cluster by then. */
  async #untilReady(): Promise<void> {
    const { lab, stop } = this.#options;
    for (let tries = 1; !stop.aborted; tries++) {
      const problem = await this.#prepare(this.#number);
      if (problem === null) return;
      if (tries === 1) lab.printer.say('workload', `the clients wait: ${problem.message}`);
      await pause(REPORT_MS, stop);
    }
  }

  /**
   * Makes the logs of a history, and deletes what an earlier lab or the history before the last has left. Resolves
   * to null, or to the error that prevented it.
   */
  async #prepare(number: number): Promise<BrambleError | null> {
    const { access } = this.#options.lab;
    try {
      if (number === 1) await removeAll(access, PREFIX, PREPARE_MS_MAX);
      await makeLogs(access, namesOf(number), PREPARE_MS_MAX);
      if (number > 2) await removeAll(access, `${PREFIX}${number - 2}-`, PREPARE_MS_MAX);
      return null;
    } catch (error) {
      if (error instanceof BrambleError) return error;
      throw error;
    }
  }

  /** Lets the clients work until they are to leave their history, or the lab ends. */
  async #fill(): Promise<void> {
    const { lab, stop } = this.#options;
    const over = new AbortController();
    const workload = new Workload({
      access: lab.access,
      history: this.#history,
      names: namesOf(this.#number),
      clients: CLIENTS,
      title: TITLE,
      pauseMs: PAUSE_MS,
      signal: AbortSignal.any([stop, over.signal]),
    });
    workload.start();
    while (!stop.aborted) {
      await pause(REPORT_MS, stop);
      if (stop.aborted) break;
      void this.#audit.turn();
      await this.#report();
      this.#tell();
      if (!this.#isEnough() || this.#holderPause.isUnderWay) continue;
      if (this.#history.lines >= LINES_MAX) break;
      // If the cluster fails while the next logs are made, the clients continue with this history.
      if ((await this.#prepare(this.#number + 1)) === null && this.#isEnough()) break;
    }
    over.abort();
    // The clients may wait for an answer that never comes.
    const given = new AbortController();
    await Promise.race([workload.ended(), pause(GOODBYE_MS_MAX, given.signal)]);
    given.abort();
    await this.#holderPause.over();
    await this.#history.close();
  }

  /** Reports how the work goes, and pauses a holder if a person has asked for that. */
  async #report(): Promise<void> {
    const { locks } = namesOf(this.#number);
    const { paused, isUnderWay } = this.#holderPause;
    const lock = await this.#options.board.report({
      ...this.#audit.report(WHAT),
      operations: { ...this.#counts },
      // One at a time: the others must be there to take the lock.
      pausable: isUnderWay ? [] : Object.keys(locks),
      ...(paused === null ? {} : { paused }),
    });
    const [log] = locks[lock ?? ''] ?? [];
    if (lock !== null && log !== undefined) this.#holderPause.begin({ lock, log, history: this.#history });
  }

  #isEnough(): boolean {
    const { linesEnough = LINES_ENOUGH } = this.#options;
    const { lines } = this.#history;
    const { standing } = this.#audit;
    if (standing === 'judging') return false;
    return lines >= (standing === 'settled' ? linesEnough : LINES_MAX);
  }

  #leave(): void {
    const { historyFile, printer } = this.#options.lab;
    const before = setAside(historyFile);
    this.#history = this.#begin();
    this.#number++;
    // A fault that is not over will get its verdict on the new history alone.
    const doubt = this.#audit.standing === 'owed' ? ', not checked since the last fault began' : '';
    const text = `the clients begin a new history, so that it is quickly checked; the one before is ${before}${doubt}`;
    printer.say('history', text, { before });
  }

  #tell(): void {
    const { ok, refused, unknown } = this.#counts;
    const nowMs = performance.now();
    const tookMs = nowMs - this.#told.atMs;
    if (tookMs < TELL_MS) return;
    const operations = ok + refused + unknown;
    const perSecond = Math.round(((operations - this.#told.operations) / tookMs) * 1_000);
    this.#told = { operations, atMs: nowMs };
    const doubts = unknown === 0 ? '' : `, ${unknown} with unknown outcome`;
    const text = `${perSecond} operations a second; ${operations} so far, ${refused} refused${doubts}`;
    this.#options.lab.printer.say('rate', text, { operations, refused, unknown, perSecond });
  }

  /** The history that shows a broken promise is full. The clients have stopped, and the verdict stays visible. */
  async #rest(): Promise<void> {
    const { lab, stop, board } = this.#options;
    lab.printer.say('workload', 'the history is full: the clients have stopped, the cluster goes on');
    while (!stop.aborted) {
      await board.report({ ...this.#audit.report(WHAT), operations: { ...this.#counts } });
      await pause(REPORT_MS, stop);
    }
  }
}

async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal }).catch(() => {});
}
