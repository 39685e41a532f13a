/**
 * The life cycle of a service on one node, which `elect` and `vip` share. It is pure: candidate.ts does the work of each
 * state, and reports the outcome as an event. docs/internals/service-life-cycle.md draws it.
 *
 * Invariants:
 * - Every path from `starting` to `released` passes through `stopping`, so the lock outlasts the resources.
 * - After a signal that stops the service, only the final save, another signal or the lease's end releases the lock.
 * - A hand-over, as to the preferred node or for `bramble move`, releases the lock only after a final save.
 *   A failing probe counts as one while the saves fail, because its cause may lie elsewhere. In a group, the final
 *   saves of the dependents must succeed too.
 * - `rescuing` is the only state in which the service runs without the lock, and no state with the lock leads to it.
 *
 * The timers that kill a service before its lease ends (job/job-guard.ts, container/fuse.ts) do not depend on it.
 */

import { unreachable } from '../../core/base/assert.ts';
import { STOP_SIGNALS } from '../../host/process/signals.ts';

/** The states in which a node stays out of the lock's queue. */
export type ImpededName = 'waiting' | 'unhealthy' | 'not-ready' | 'backing-off' | 'deferring';

/** Each reason for a stop, and whether the process ends afterwards instead of standing by. */
export const REASONS = {
  signal: { isFinal: true, text: 'bramble received a signal' },
  exited: { isFinal: true, text: 'the service exited' },
  orphaned: { isFinal: true, text: 'the bramble process that ran the service died' },
  error: { isFinal: true, text: 'an error occurred' },
  lease: { isFinal: true, text: 'the lease is ending' },
  unhealthy: { isFinal: false, text: 'the health check fails' },
  unresponsive: { isFinal: false, text: 'the probe kept failing' },
  'unresponsive-unsaved': { isFinal: false, text: 'the probe kept failing while the saves failed' },
  unproven: { isFinal: false, text: 'the probe has never passed here, and another node has yet to try' },
  disk: { isFinal: false, text: 'the folder’s disk has failed' },
  disconnected: { isFinal: false, text: 'the network interface is disconnected' },
  preferred: { isFinal: false, text: 'the preferred node is ready' },
  moved: { isFinal: false, text: 'bramble move has requested that' },
  forced: { isFinal: false, text: 'bramble move --from-last-save has requested that' },
  maintenance: { isFinal: false, text: 'a command needs the service stopped' },
  deferred: { isFinal: false, text: 'another node goes first' },
  'better-node': { isFinal: false, text: 'more of its dependents are ready on another node' },
  group: { isFinal: false, text: 'a dependent cannot run here, but can on another node' },
  'dependent-unsaved': { isFinal: false, text: 'the final save of a dependent has failed' },
  primary: { isFinal: false, text: 'the service that --with names stops, or does not run here' },
  'primary-moves': { isFinal: false, text: 'the service that --with names moves' },
  owner: { isFinal: false, text: 'bramble failover stop has requested that' },
  resumed: { isFinal: false, text: 'bramble failover start has requested that' },
  majority: { isFinal: false, text: 'a majority responds again, so the service restarts under its lock' },
  rival: { isFinal: false, text: 'another node has the service' },
} as const;

export interface Cause {
  readonly reason: keyof typeof REASONS;
  /** The service's exit code, or that of the error which kept it from starting. */
  readonly exitCode?: number;
  readonly error?: unknown;
}

export interface Stop extends Cause {
  readonly isFinal: boolean;
  /** Whether the service has run under this grant. */
  readonly hasRun: boolean;
  /** The first signal that asked this process to end, which may arrive during a stop for another reason. */
  readonly signal: NodeJS.Signals | null;
  /** Whether the node must resign even if the service ignores that signal. */
  readonly isUrged: boolean;
  /** Whether the final save was given up while the lock was still held. */
  readonly isAbandoned: boolean;
}

export interface Campaigning {
  readonly name: 'joining' | 'standby' | ImpededName;
  /** What impedes the node. A standby has it while it waits for its primary. */
  readonly detail?: string | undefined;
  readonly awaitedNode?: string | undefined;
}

interface Ending {
  /** `unsaved` is `saving` after the user has been told that the save fails, and that another signal gives it up. */
  readonly name: 'stopping' | 'saving' | 'unsaved' | 'released' | 'ended';
  readonly stop: Stop;
}

/** In `stopped`, the node keeps the lock and the address, and leaves the program and its files to the owner. */
type Serving = { readonly name: 'starting' | 'holding' | 'stopped' | 'rescuing'; readonly hasRun: boolean };

export type State = Campaigning | Serving | Ending;

export type Event =
  | { readonly type: 'campaigning'; readonly state: Campaigning }
  | { readonly type: 'signal'; readonly signal: NodeJS.Signals }
  | { readonly type: 'stop'; readonly cause: Cause }
  | { readonly type: 'stopped'; readonly mustSave: boolean }
  /** The owner has ordered a rescue and no majority responds; the new holder finds the service stopped on its node. */
  | { readonly type: 'rescue-due' | 'found-stopped' }
  /** `save-overdue` repeats once the final save has taken one TTL. */
  | { readonly type: 'granted' | 'started' | 'saved' | 'save-failed' | 'save-overdue' | 'released' };

export interface Traits {
  /** Whether there is a command or a container. It receives the signals that do not stop a service, such as SIGHUP. */
  readonly hasProgram: boolean;
  /** Whether the node campaigns again after it has lost a lock under which no program ran. */
  readonly outlastsLoss: boolean;
}

export const INITIAL: State = { name: 'joining' };
const RESTARTING: State = { name: 'starting', hasRun: true };
const STOPPED: State = { name: 'stopped', hasRun: false };

/** Returns the same object if the event changes nothing. */
export function step(state: State, event: Event, traits: Traits): State {
  switch (state.name) {
    case 'joining':
    case 'standby':
    case 'waiting':
    case 'unhealthy':
    case 'not-ready':
    case 'backing-off':
    case 'deferring':
      return whileCampaigning(state, event, traits);
    case 'starting':
    case 'holding':
    case 'stopped':
    case 'rescuing': {
      if (state.name === 'starting' && event.type === 'started') return { name: 'holding', hasRun: true };
      if (state.name === 'starting' && event.type === 'found-stopped') return STOPPED;
      const stop = beginStop(event, state.hasRun, traits);
      return stop === null ? state : { name: 'stopping', stop };
    }
    case 'stopping':
      if (event.type !== 'stopped') return amend(state, event, traits);
      if (state.stop.reason === 'dependent-unsaved' && !state.stop.isFinal) return RESTARTING;
      return event.mustSave ? { ...state, name: 'saving' } : afterStop(state.stop);
    case 'saving':
    case 'unsaved':
      return whileSaving(state, event, traits);
    case 'released':
      if (event.type === 'released') return state.stop.isFinal ? { ...state, name: 'ended' } : INITIAL;
      return event.type === 'signal' ? amend(state, event, traits) : state;
    case 'ended':
      return state;
    default:
      return unreachable(state);
  }
}

function whileCampaigning(state: Campaigning, event: Event, traits: Traits): State {
  if (event.type === 'granted') return { name: 'starting', hasRun: false };
  if (event.type === 'rescue-due') return { name: 'rescuing', hasRun: true };
  if (event.type === 'campaigning')
    return event.state.name === state.name && event.state.detail === state.detail ? state : event.state;
  const stop = beginStop(event, false, traits);
  return stop === null ? state : { name: 'ended', stop };
}

/** The service may work where it is, so such a stop must lose nothing. */
export const isHandOver = ({ reason }: Stop): boolean =>
  [
    'preferred',
    'moved',
    'unproven',
    'unresponsive-unsaved',
    'group',
    'primary-moves',
    'dependent-unsaved',
  ].includes(reason);

/** The node has only passed its grant on. */
export const isPassOn = ({ reason }: Stop): boolean => reason === 'deferred' || reason === 'better-node';

/** Whether this stop leads into the state `stopped` or out of it, within one term. */
export const keepsLock = ({ reason, isFinal }: Stop): boolean =>
  !isFinal && (reason === 'owner' || reason === 'resumed');

function afterStop(stop: Stop): State {
  if (!keepsLock(stop)) return { name: 'released', stop };
  return stop.reason === 'owner' ? STOPPED : { name: 'starting', hasRun: false };
}

const endsProcess = (signal: NodeJS.Signals, hasRun: boolean, { hasProgram }: Traits): boolean =>
  !(hasProgram && hasRun) || STOP_SIGNALS.includes(signal);

function beginStop(event: Event, hasRun: boolean, traits: Traits): Stop | null {
  const fresh = { hasRun, signal: null, isUrged: false, isAbandoned: false };
  if (event.type === 'signal' && endsProcess(event.signal, hasRun, traits))
    return { ...fresh, reason: 'signal', isFinal: true, signal: event.signal };
  if (event.type !== 'stop') return null;
  const { reason } = event.cause;
  const isOutlasted = reason === 'lease' && traits.outlastsLoss && !(traits.hasProgram && hasRun);
  return { ...fresh, ...event.cause, isFinal: REASONS[reason].isFinal && !isOutlasted };
}

/** Applies what happens during a stop. The first reason stays, unless the later one forbids what the first allows. */
function amend(state: Ending, event: Event, traits: Traits): State {
  const { stop } = state;
  const withStop = (changes: Partial<Stop>): State => ({ ...state, stop: { ...stop, ...changes } });
  if (event.type === 'signal' && stop.signal === null && endsProcess(event.signal, stop.hasRun, traits))
    return withStop({ signal: event.signal, isFinal: true });
  if (event.type !== 'stop' || event.cause.reason === 'lease') return state;
  const { cause } = event;
  const { isFinal } = REASONS[cause.reason];
  const hasLostAddress = keepsLock(stop) && (cause.reason === 'error' || cause.reason === 'disconnected');
  const mustKeepFiles =
    stop.reason === 'unresponsive' && cause.reason === 'unresponsive-unsaved' && !stop.isFinal;
  if (cause.reason === 'orphaned' || isHandOver(stop) || hasLostAddress || mustKeepFiles)
    return withStop({ ...cause, isFinal: stop.isFinal || isFinal });
  if (cause.reason === 'exited') return stop.isFinal ? state : withStop({ isFinal });
  return stop.reason === 'signal' && !stop.isUrged ? withStop({ isUrged: true }) : state;
}

function whileSaving(state: Ending, event: Event, traits: Traits): State {
  const { name, stop } = state;
  const abandoned: State = { name: 'released', stop: { ...stop, isAbandoned: true } };
  if (event.type === 'saved') return afterStop(stop);
  if (event.type === 'stop' && event.cause.reason === 'lease') return { name: 'released', stop };
  if (event.type === 'signal' && name === 'unsaved') return abandoned;
  if (event.type !== 'save-failed' && event.type !== 'save-overdue') return amend(state, event, traits);
  // The owner may be stopping the service in order to repair what keeps it from being saved.
  if (keepsLock(stop)) return event.type === 'save-failed' ? afterStop(stop) : state;
  if (!stop.hasRun) return abandoned;
  if (stop.signal !== null && stop.reason !== 'orphaned')
    return name === 'unsaved' ? state : { name: 'unsaved', stop };
  if (isHandOver(stop)) return event.type === 'save-failed' ? RESTARTING : state;
  if (['maintenance', 'disk', 'forced'].includes(stop.reason)) return abandoned;
  // Nobody has planned a move, so the service must not stay down for its save.
  return event.type === 'save-overdue' ? abandoned : state;
}

/** Why the node is in this state; null if the name says it all. */
export function explain(state: State): string | null {
  if ('hasRun' in state) return null;
  return 'stop' in state ? explainStop(state.stop) : (state.detail ?? null);
}

export function explainStop({ reason, signal, exitCode }: Stop): string {
  if (reason === 'signal') return `bramble received ${signal}`;
  return reason === 'exited' ? `${REASONS.exited.text} with ${exitCode}` : REASONS[reason].text;
}
