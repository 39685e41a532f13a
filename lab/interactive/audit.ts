/**
 * The lab's own verdict on the faults that people cause, here or by hand. When the faults are over, the checker
 * judges everything that the clients were told so far. It runs in a process of its own, while the clients go on.
 *
 * Invariants: the lab reports a broken promise only if a second check, of a longer history, finds it too. It never
 * takes that report back.
 */

import { setPriority } from 'node:os';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import type { ClusterView, ScenarioView } from '../../agent/api.ts';
import { spawnSelf } from '../../core/cli/index.ts';
import { HARMLESS } from '../chaos/summary.ts';
import type { History } from '../clients/history.ts';
import { withoutOwnSettings } from '../local/child.ts';

/** Time after the last fault. By then the clients have the answers to what they asked during the fault. */
const SETTLED_MS = 2_000;
/** The checker runs at this lower priority, because the clients' work comes first. */
const NICE = 10;

export interface Judgement {
  readonly verdict: 'linearizable' | 'not-linearizable' | 'unknown';
  readonly operations: number;
  readonly why: readonly string[];
}

/** Resolves to null if the check was stopped. */
type Judge = () => Promise<Judgement | null>;

export async function judgeSoFar(
  history: History,
  entry: string | null,
  signal: AbortSignal,
): Promise<Judgement | null> {
  const child = spawnSelf(entry, ['check', '-', '--json'], {
    stdio: ['pipe', 'pipe', 'ignore'],
    env: withoutOwnSettings(),
    // A terminal's Ctrl-C must reach the lab first.
    detached: true,
    signal,
  });
  // A check that was stopped has no verdict. If it died for another reason, its verdict is unknown, so that it does
  // not pass for a good one.
  const nothing = (): Judgement | null =>
    signal.aborted ? null : { verdict: 'unknown', operations: history.lines, why: [] };
  child.on('error', () => {});
  if (child.pid === undefined || child.stdin === null || child.stdout === null) return nothing();
  try {
    setPriority(child.pid, NICE);
    const [said] = await Promise.all([
      text(child.stdout),
      pipeline(Readable.from(history.soFar()), child.stdin),
    ]);
    return JSON.parse(said) as Judgement;
  } catch {
    return nothing();
  }
}

export class Audit {
  readonly #judge: Judge;
  readonly #say: (judgement: Judgement, words: string) => void;
  #isOwed = false;
  #disturbedAtMs = Number.NEGATIVE_INFINITY;
  #seenAtMs = Number.NEGATIVE_INFINITY;
  /**
   * The leader and the silent servers at the last look; null until all servers answer and one leads for the first
   * time.
   */
  #seen: string | null = null;
  #judging: Promise<void> | null = null;
  #last: Judgement | null = null;

  constructor(judge: Judge, say: (judgement: Judgement, words: string) => void) {
    this.#judge = judge;
    this.#say = say;
  }

  /**
   * What the history is still needed for: a verdict that is to come, one that is being reached, or a failure to
   * show.
   */
  get standing(): 'settled' | 'owed' | 'judging' | 'failed' {
    if (this.#judging !== null) return 'judging';
    if (this.#last?.verdict === 'not-linearizable') return 'failed';
    return this.#isOwed ? 'owed' : 'settled';
  }

  /**
   * Takes in the present state of the cluster. A person may also kill a server by hand. So another leader, or a
   * server that falls silent or comes back, counts as a fault. `isElsewhere`: a scenario runs, which has a verdict
   * of its own.
   */
  see(
    { faults, leader, nodes }: Pick<ClusterView, 'faults' | 'leader' | 'nodes'>,
    isElsewhere: boolean,
    nowMs: number,
  ): void {
    const silent = nodes.filter(({ role }) => role === 'unknown').map(({ id }) => id);
    const seen = [leader, ...silent].join(' ');
    // The checker itself may hold up a weak machine. If that counted as a fault, the checks would never end.
    const isChanged = this.#seen !== null && seen !== this.#seen && this.#judging === null;
    const isHurt = faults.length > 0 || isChanged;
    if ((leader !== null && silent.length === 0) || this.#seen !== null) this.#seen = seen;
    if (isHurt) {
      this.#isOwed = true;
      if (this.#last?.verdict !== 'not-linearizable') this.#last = null;
    }
    if (isHurt || leader === null || isElsewhere) this.#disturbedAtMs = nowMs;
    this.#seenAtMs = nowMs;
  }

  /** Something else than the cluster suffered, such as a client. */
  disturbed(nowMs: number): void {
    this.#isOwed = true;
    if (this.#last?.verdict !== 'not-linearizable') this.#last = null;
    this.#disturbedAtMs = nowMs;
  }

  /** Checks the history if that is due; resolves when the check is done. */
  async turn(): Promise<void> {
    // A fault is over only if the lab saw it end: the agent may be away, or the machine was asleep.
    const isDue = this.#isOwed && this.#seenAtMs - this.#disturbedAtMs >= SETTLED_MS;
    if (isDue && this.#judging === null) await this.#check();
  }

  /** Reaches the verdict that is still to come, although the fault may last. The clients have ended. */
  async finish(): Promise<void> {
    await this.#judging;
    if (this.#isOwed) await this.#check();
  }

  #check(): Promise<void> {
    if (this.#last?.verdict === 'not-linearizable') return Promise.resolve();
    this.#isOwed = false;
    this.#judging = this.#reach().finally(() => {
      this.#judging = null;
    });
    return this.#judging;
  }

  async #reach(): Promise<void> {
    const first = await this.#judge();
    const judgement = first?.verdict === 'not-linearizable' ? await this.#judge() : first;
    if (judgement === null) return;
    // If a fault began meanwhile, its own verdict is still to come.
    if (!this.#isOwed || judgement.verdict === 'not-linearizable') this.#last = judgement;
    this.#say(judgement, wordsOf(judgement));
  }

  /** What the console shows beside the clients' counts. `work`: what the clients do. */
  report(work: string): Pick<ScenarioView, 'state' | 'text' | 'violations'> {
    if (this.#last !== null) {
      const states = { linearizable: 'passed', 'not-linearizable': 'failed', unknown: 'unknown' } as const;
      const { verdict } = this.#last;
      const violations = verdict === 'not-linearizable' ? 1 : 0;
      return { state: states[verdict], text: wordsOf(this.#last), violations };
    }
    const next =
      this.#judging !== null
        ? 'what they were told is being checked'
        : this.#isOwed
          ? 'what they are told will be checked when the fault is over'
          : 'after each fault, what they were told is checked';
    return { state: 'running', text: `${work}; ${next}`, violations: 0 };
  }
}

function wordsOf({ verdict, operations, why }: Judgement): string {
  switch (verdict) {
    case 'linearizable':
      return `${HARMLESS} (${operations} operations checked)`;
    case 'not-linearizable':
      return `a promise was broken, the answers are not linearizable: ${why.join(' ')}`;
    case 'unknown':
      return `the checker could not tell whether ${operations} answers fit together`;
  }
}
