// Controls a load generator process. It stays up between rounds, so that V8 has already compiled its code.

import type { ChildProcess } from 'node:child_process';
import { stderrTail, stdoutLines, stop, withTimeout } from './processes.ts';
import type { RoundRequest, RoundResult } from './workloads.ts';

/** Called when the measured interval begins, and again when it ends. */
export type OnBoundary = () => void;

export class Generator {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;

  constructor(child: ChildProcess) {
    this.#child = child;
    this.#lines = stdoutLines(child)[Symbol.asyncIterator]();
  }

  run(round: RoundRequest, onBoundary: OnBoundary): Promise<RoundResult> {
    const { workload, seconds, warmUpSeconds } = round;
    this.#child.stdin?.write(`${JSON.stringify(round)}\n`);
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
