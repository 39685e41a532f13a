/**
 * Checks the lab's history after each fault, whether it was injected or caused manually. The checker runs in a child
 * process while the clients continue.
 *
 * Invariants: a violation is reported only if a second check, of a longer history, confirms it. Once reported, it is
 * never retracted.
 */

import { setPriority } from 'node:os';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import type { ClusterView, ScenarioView } from '../../agent/api.ts';
import { spawnSelf } from '../../host/process/self.ts';
import { NO_VIOLATIONS } from '../chaos/summary.ts';
import type { History } from '../clients/history.ts';
import { withoutOwnSettings } from '../local/child.ts';

/** Delay between the last fault and the check, which lets requests sent during the fault complete. */
const CHECK_DELAY_MS = 2_000;
/** The checker runs at a lower priority than the clients. */
const NICE = 10;

export interface CheckResult {
  readonly verdict: 'linearizable' | 'not-linearizable' | 'unknown';
  readonly operations: number;
  readonly why: readonly string[];
}

/** Resolves to null if the check was stopped. */
type Checker = () => Promise<CheckResult | null>;

export async function checkSoFar(
  history: History,
  entry: string | null,
  signal: AbortSignal,
): Promise<CheckResult | null> {
  const child = spawnSelf(entry, ['check', '-', '--json'], {
    stdio: ['pipe', 'pipe', 'ignore'],
    env: withoutOwnSettings(),
    // A terminal's Ctrl-C must reach the lab first.
    detached: true,
    signal,
  });
  // An aborted check has no verdict. A check that crashed has the verdict `unknown`, so it cannot pass as a success.
  const noResult = (): CheckResult | null =>
    signal.aborted ? null : { verdict: 'unknown', operations: history.lines, why: [] };
  child.on('error', () => {});
  if (child.pid === undefined || child.stdin === null || child.stdout === null) return noResult();
  try {
    setPriority(child.pid, NICE);
    const [output] = await Promise.all([
      text(child.stdout),
      pipeline(Readable.from(history.streamSoFar()), child.stdin),
    ]);
    return JSON.parse(output) as CheckResult;
  } catch {
    return noResult();
  }
}

export class Audit {
  readonly #checker: Checker;
  readonly #emit: (result: CheckResult, message: string) => void;
  #isCheckDue = false;
  #lastFaultAtMs = Number.NEGATIVE_INFINITY;
  #observedAtMs = Number.NEGATIVE_INFINITY;
  /** The leader and the unresponsive servers at the last observation. Null until the cluster is first healthy. */
  #clusterState: string | null = null;
  #runningCheck: Promise<void> | null = null;
  #lastResult: CheckResult | null = null;

  constructor(checker: Checker, emit: (result: CheckResult, message: string) => void) {
    this.#checker = checker;
    this.#emit = emit;
  }

  /**
   * Whether the history is still needed: a check is `due` or running (`checking`), or it found a violation (`failed`).
   */
  get state(): 'settled' | 'due' | 'checking' | 'failed' {
    if (this.#runningCheck !== null) return 'checking';
    if (this.#lastResult?.verdict === 'not-linearizable') return 'failed';
    return this.#isCheckDue ? 'due' : 'settled';
  }

  /**
   * Records the current state of the cluster. A user may kill a server manually, so a leader change, an outage or a
   * recovery also counts as a fault. `isScenarioRunning` postpones the check while a chaos scenario runs.
   */
  observe(
    { faults, leader, nodes }: Pick<ClusterView, 'faults' | 'leader' | 'nodes'>,
    isScenarioRunning: boolean,
    nowMs: number,
  ): void {
    const unresponsive = nodes.filter(({ role }) => role === 'unknown').map(({ id }) => id);
    const clusterState = [leader, ...unresponsive].join(' ');
    // The checker itself can stall a slow machine. Counting that as a fault would trigger checks forever.
    const isChanged =
      this.#clusterState !== null && clusterState !== this.#clusterState && this.#runningCheck === null;
    const hasFault = faults.length > 0 || isChanged;
    if ((leader !== null && unresponsive.length === 0) || this.#clusterState !== null)
      this.#clusterState = clusterState;
    if (hasFault) {
      this.#isCheckDue = true;
      if (this.#lastResult?.verdict !== 'not-linearizable') this.#lastResult = null;
    }
    if (hasFault || leader === null || isScenarioRunning) this.#lastFaultAtMs = nowMs;
    this.#observedAtMs = nowMs;
  }

  /** Records a fault outside the cluster, such as a paused client. */
  recordClientFault(nowMs: number): void {
    this.#isCheckDue = true;
    if (this.#lastResult?.verdict !== 'not-linearizable') this.#lastResult = null;
    this.#lastFaultAtMs = nowMs;
  }

  /** Runs a check if one is due, and resolves when it is done. */
  async checkIfDue(): Promise<void> {
    // A fault counts as ended only once that was observed: the agent may be down, or the machine suspended.
    const isDue = this.#isCheckDue && this.#observedAtMs - this.#lastFaultAtMs >= CHECK_DELAY_MS;
    if (isDue && this.#runningCheck === null) await this.#check();
  }

  /** Runs any outstanding check, even during a fault. Call this after the clients have stopped. */
  async finish(): Promise<void> {
    await this.#runningCheck;
    if (this.#isCheckDue) await this.#check();
  }

  #check(): Promise<void> {
    if (this.#lastResult?.verdict === 'not-linearizable') return Promise.resolve();
    this.#isCheckDue = false;
    this.#runningCheck = this.#runCheck().finally(() => {
      this.#runningCheck = null;
    });
    return this.#runningCheck;
  }

  async #runCheck(): Promise<void> {
    const first = await this.#checker();
    const result = first?.verdict === 'not-linearizable' ? await this.#checker() : first;
    if (result === null) return;
    // If another fault started in the meantime, this result is already outdated.
    if (!this.#isCheckDue || result.verdict === 'not-linearizable') this.#lastResult = result;
    this.#emit(result, describeResult(result));
  }

  /** Returns the status for the console. `work` describes the workload. */
  report(work: string): Pick<ScenarioView, 'state' | 'text' | 'violations'> {
    if (this.#lastResult !== null) {
      const states = { linearizable: 'passed', 'not-linearizable': 'failed', unknown: 'unknown' } as const;
      const { verdict } = this.#lastResult;
      const violations = verdict === 'not-linearizable' ? 1 : 0;
      return { state: states[verdict], text: describeResult(this.#lastResult), violations };
    }
    const checkStatus =
      this.#runningCheck !== null
        ? 'checking the history'
        : this.#isCheckDue
          ? 'the history will be checked when the fault ends'
          : 'the history is checked after each fault';
    return { state: 'running', text: `${work}; ${checkStatus}`, violations: 0 };
  }
}

function describeResult({ verdict, operations, why }: CheckResult): string {
  switch (verdict) {
    case 'linearizable':
      return `${NO_VIOLATIONS} (${operations} operations checked)`;
    case 'not-linearizable':
      return `a guarantee was violated, the history is not linearizable: ${why.join(' ')}`;
    case 'unknown':
      return `the checker could not determine whether ${operations} operations are linearizable`;
  }
}
