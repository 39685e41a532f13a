// Controls a load generator process. It stays up between rounds, so that V8 has already compiled its code.

import type { ChildProcess } from 'node:child_process';
import { stderrTail, stdoutLines, stop, withTimeout } from './processes.ts';
import type { RoundRequest, RoundResult } from './workloads.ts';

/** Called when the measured interval begins, and again when it ends. */
export type OnBoundary = () => void;

/** The first round of each kind of workload lets V8 optimize the code. Go needs only to fill its caches. */
const FIRST_WARM_UP_SECONDS = { node: 8, go: 1 } as const;

export class Generator {
  readonly #child: ChildProcess;
  readonly #firstWarmUpSeconds: number;
  readonly #lines: AsyncIterator<string>;
  readonly #warmKinds = new Set<string>();

  constructor(child: ChildProcess, runtime: 'node' | 'go') {
    this.#child = child;
    this.#firstWarmUpSeconds = FIRST_WARM_UP_SECONDS[runtime];
    this.#lines = stdoutLines(child)[Symbol.asyncIterator]();
  }

  run(round: Omit<RoundRequest, 'warmUpSeconds'>, onBoundary: OnBoundary): Promise<RoundResult> {
    const { workload, seconds } = round;
    const kind = [workload.type, workload.contended, workload.sizeBytes, round.gateway === null].join();
    // Very short rounds only test the harness, so their warm-up is short too.
    const warmUpSeconds = this.#warmKinds.has(kind)
      ? seconds / 8
      : Math.min(this.#firstWarmUpSeconds, 4 * seconds);
    this.#warmKinds.add(kind);
    this.#child.stdin?.write(`${JSON.stringify({ ...round, warmUpSeconds } satisfies RoundRequest)}\n`);
    const setUpSeconds = workload.records !== undefined ? 180 : 30;
    return withTimeout(setUpSeconds + warmUpSeconds + seconds, 'the round', this.#readResult(onBoundary));
  }

  async #readResult(onBoundary: OnBoundary): Promise<RoundResult> {
    for (;;) {
      const { value: line, done } = await this.#lines.next();
      if (done) throw new Error(`the load generator exited: ${stderrTail(this.#child)}`);
      if (line === 'begin' || line === 'end') onBoundary();
      else if (line.startsWith('{')) return JSON.parse(line) as RoundResult;
    }
  }

  /** Lets the process close its sessions, which would otherwise take half a minute to expire. */
  async close(): Promise<void> {
    this.#child.stdin?.end();
    await stop(this.#child, null);
  }

  kill(): Promise<void> {
    return stop(this.#child);
  }
}
