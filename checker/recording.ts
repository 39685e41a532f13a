/**
 * Records a client's requests and responses as history lines. history.ts defines and parses the format.
 *
 * Invariant: a line has a completion time only if the outcome is definite: a server responded, or nothing was sent.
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
 * Assigns client numbers and builds history lines. A subclass supplies the clock and stores the lines: the simulator in
 * memory, the lab in a file.
 */
export abstract class HistoryRecorder {
  #clients = 0;

  protected abstract nowNs(): string;
  /** Receives an operation's line at invocation. Returns a callback for its final line. */
  protected abstract begin(invocation: OperationLine): (completion: OperationLine) => void;
  protected abstract addLost(line: LostLine): void;

  newClient(): number {
    return ++this.#clients;
  }

  /**
   * Runs an operation and records its line. `result` converts the value of `run` into the line's result. Rethrows the
   * operation's error.
   */
  async record<T>(request: Asked, run: () => Promise<T>, result: (value: T) => unknown): Promise<T> {
    const line = {
      ...request,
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
      // A definite error without a code means that the client sent nothing. The history uses code 5 for that.
      const isDefinite = error instanceof BrambleError && error.definite;
      end(isDefinite ? { ...line, completeNs: this.nowNs(), code: error.code ?? 5, definite: true } : line);
      throw error;
    }
  }

  /** Records that a client lost a lock, on which it relied until `heldUntilMs`. */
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
