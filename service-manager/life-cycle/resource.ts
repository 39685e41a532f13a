/** What the life cycle needs of the parts of a service: its folder, its address, and its command or container. */

import type { Client, LockHandle } from '../../core/index.ts';
import type { Cause, ImpededName, State, Stop } from './machine.ts';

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

/** Why a node stays out of the lock's queue. */
export interface Impediment {
  readonly name: ImpededName;
  readonly detail?: string;
  /** Whether the node still takes the lock if nobody else holds it or waits for it. */
  readonly mayTry: boolean;
  /** Whether the owner has chosen another node, so that this one has no use for the lock at all. */
  readonly binds?: boolean;
}

export const notReady = (detail: string | null): Impediment | null =>
  detail === null ? null : { name: 'not-ready', detail, mayTry: true };

/** The methods are in the order of their calls. Each `signal` is aborted when the state of that call ends. */
export interface Participant {
  /** Whether the owner has chosen this node, which then takes and keeps the lock although it is unhealthy or not next. */
  readonly insists?: boolean;
  /** Begins a campaign. A rejection ends the process. */
  standBy?(signal: AbortSignal): Promise<void>;
  /** Polled during a campaign, and never on the holder. A rejection ends the process. */
  check?(): Promise<Impediment | null>;
  /** Called whenever the node has entered the lock's queue, which may be in a new session. */
  onQueued?(signal: AbortSignal): void;
  /** Ends the new term if the owner has chosen another node. It runs beside `prepare`, which can await `admitted`. */
  admit?(term: Term, signal: AbortSignal): Promise<void>;
  /** Runs after the grant, for all participants at once, and may end the term before anything has started. */
  prepare?(term: Term, signal: AbortSignal, admitted: Promise<unknown>): Promise<void>;
  /** Runs before the release, in reverse order. It must not reject. */
  finish?(term: Term, stop: Stop): Promise<void>;
  /** Takes the place of `finish` after a run without the lock. */
  finishRescue?(term: Term<Lease>, stop: Stop): Promise<void>;
  /** Runs before the process ends. It must not reject. */
  leave?(): Promise<void>;
  /** Called after every transition. */
  onChange?(state: State): void;
}

/** Resources start in order, and stop in reverse. */
export interface Resource extends Participant {
  /** Whether its stop is the final save. Only that stop may reject, and it is then repeated. */
  readonly savesOnStop?: boolean;
  /** Whether the standbys wait for this node's final save. It then takes the lock for that, whatever impedes it. */
  readonly owesSave?: boolean;
  /** Whether it runs in the state `stopped` too, or only then. By default it does not. */
  readonly whileStopped?: 'too' | 'only';
  /** Takes the place of `prepare` and `start` in a rescue, and needs no cluster. No final save follows. */
  rescue?(term: Term<Lease>, signal: AbortSignal): Promise<void>;
  /** Unless this rejects, `stop` follows. */
  start(term: Term, signal: AbortSignal): Promise<void>;
  stop(stop: Stop, signal: AbortSignal): Promise<void>;
}
