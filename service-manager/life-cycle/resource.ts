/** What the life cycle needs of the parts of a service: its folder, its address, and its command or container. */

import type { Client, LockHandle } from '../../core/index.ts';
import type { Cause, State, Stop } from './machine.ts';
import type { Impediment } from './start-decision.ts';

/** One service on one node. */
export interface Site {
  readonly client: Client;
  /** The lock's name. */
  readonly name: string;
  /** This node's name in reports. */
  readonly node: string;
  readonly ttlMs: number;
  warn(text: string): void;
  /** Like `warn`, but --quiet omits it. */
  notice(text: string): void;
  /** Receives an error that only a bug explains. The life cycle continues, because the service may depend on that. */
  onDefect(error: unknown): void;
}

/** The time for which a program and an address may run. In a rescue it is no lock's, and has no fencing token. */
export interface Lease
  extends Pick<LockHandle, 'name' | 'ttlMs' | 'signal' | 'deadline' | 'remainingMs' | 'held' | 'onRenewed'> {
  readonly token: number | null;
}

/** The time from a grant to its release, or one run in a rescue. */
export interface Term<Lock extends Lease = LockHandle> {
  readonly lock: Lock;
  /** Stops the service. It does nothing once the term is over. */
  end(cause: Cause): void;
}

export const notReady = (detail: string | null): Impediment | null =>
  detail === null ? null : { kind: 'not-ready', detail };

/** The methods are in the order of their calls. Each `signal` is aborted when the state of that call ends. */
export interface Participant {
  /** Begins a campaign. A rejection ends the process. */
  standBy?(signal: AbortSignal): Promise<void>;
  /** Polled during a campaign, and never on the holder. A rejection ends the process. */
  check?(): Promise<Impediment | null>;
  /** Called whenever the node has entered the lock's queue, which may be in a new session. */
  onQueued?(signal: AbortSignal): void;
  /** Runs after the grant, for all participants at once and beside the admission. Nothing has started yet. */
  prepare?(term: Term, signal: AbortSignal): Promise<void>;
  /** Runs before the release, in reverse order. It must not reject. */
  finish?(term: Term, stop: Stop): Promise<void>;
  /** Takes the place of `finish` after a run without the lock. */
  finishRescue?(term: Term<Lease>, stop: Stop): Promise<void>;
  /** Runs before the process ends. It must not reject. */
  leave?(): Promise<void>;
  /** Like `onChange`, but before any participant's. */
  beforeChange?(state: State): void;
  /** Called after every transition. */
  onChange?(state: State): void;
}

/** Resources start in order, and stop in reverse. */
export interface Resource extends Participant {
  /** Whether its stop is the final save. Only that stop may reject, and it is then repeated. */
  readonly savesOnStop?: boolean;
  /** Whether it runs in the state `stopped` too, or only then. By default it does not. */
  readonly whileStopped?: 'too' | 'only';
  /** Takes the place of `prepare` and `start` in a rescue, and needs no cluster. No final save follows. */
  rescue?(term: Term<Lease>, signal: AbortSignal): Promise<void>;
  /** Unless this rejects, `stop` follows. */
  start(term: Term, signal: AbortSignal): Promise<void>;
  stop(stop: Stop, signal: AbortSignal): Promise<void>;
}
