/**
 * Records what a client asks and is told, as lines of a history. history.ts has the format, and reads them.
 *
 * Invariant: an operation's line has an end only if its outcome is known: a server has answered, or nothing was sent.
 */

import { BrambleError } from '../core/base/errors.ts';

export interface Asked {
  readonly client: number;
  readonly op: 'acquire' | 'release' | 'append' | 'read' | 'put' | 'get' | 'cas' | 'delete';
  readonly key: string;
  readonly arg: unknown;
}

export interface OperationLine extends Asked {
  readonly invokeNs: string;
  readonly completeNs: string | null;
  readonly result: unknown;
  readonly code: number | null;
  readonly definite: boolean;
}

export interface LostLine {
  readonly client: number;
  readonly op: 'lost';
  readonly key: string;
  readonly arg: { readonly token: number };
  readonly heldUntilNs: string;
}

/**
 * Numbers the clients of a history and makes its lines. A subclass has the clock and keeps the lines: the simulator in
 * memory, the lab in a file.
 */
export abstract class HistoryRecorder {
  #clients = 0;

  protected abstract nowNs(): string;
  /** Takes the line of an operation that begins. Returns a function that takes its final line. */
  protected abstract begin(begun: OperationLine): (ended: OperationLine) => void;
  protected abstract addLost(line: LostLine): void;

  newClient(): number {
    return ++this.#clients;
  }

  /**
   * Runs an operation and records its line. `result` turns the value from `run` into the line's result. Throws what the
   * operation throws.
   */
  async record<T>(asked: Asked, run: () => Promise<T>, result: (value: T) => unknown): Promise<T> {
    const line = {
      ...asked,
      invokeNs: this.nowNs(),
      completeNs: null,
      result: null,
      code: null,
      definite: false,
    };
    const end = this.begin(line);
    try {
      const value = await run();
      const completeNs = this.nowNs();
      end({ ...line, completeNs, result: result(value), code: 0, definite: true });
      return value;
    } catch (error) {
      // Without a code the client began nothing, and no server answered. The table of codes has 5 for that.
      const isKnown = error instanceof BrambleError && error.definite;
      end(isKnown ? { ...line, completeNs: this.nowNs(), code: error.code ?? 5, definite: true } : line);
      throw error;
    }
  }

  /** Records that a handle gave up its lock. Its holder relied on the lock until `heldUntilMs`. */
  lost(lost: {
    readonly client: number;
    readonly key: string;
    readonly token: number;
    readonly heldUntilMs: number;
  }): void {
    const { client, key, token, heldUntilMs } = lost;
    const heldUntilNs = String(Math.max(0, Math.floor(heldUntilMs * 1e6)));
    this.addLost({ client, op: 'lost', key, arg: { token }, heldUntilNs });
  }
}
