/** The interfaces between the replica and the components around it: the event loop, the service and snapshots. */

import type { Reason } from '../../base/codes.ts';
import type { Configuration } from '../../raft/configuration.ts';
import type { LogSnapshot } from '../../raft/log.ts';
import type { Command, Effects } from '../../state-machine/commands.ts';
import type { Machine } from '../../state-machine/machine.ts';
import type { SessionAges } from '../../wire/peer-messages.ts';
import type { ConfirmCallback } from './confirmations.ts';

/** What the service reads from the replica. Implemented by `Replica`. */
export interface ReplicatedState {
  /** Do not cache the state machine: installing a snapshot replaces the whole object. */
  readonly machine: Machine;
  readonly appliedIndex: number;
  /** The index of the Raft log's last entry. */
  readonly lastIndex: number;
  readonly term: number;
  /** The committed cluster version. */
  readonly version: number;
  /** The event loop's longest recent lag. */
  readonly lagMs: number;
  /** Whether a majority has replied so recently that it cannot have elected another leader. */
  readonly hasRecentQuorum: boolean;
  /** True once the server is shutting down and admits no more commands. */
  readonly isStopping: boolean;
  /**
   * Confirms leadership with a majority (ReadIndex). Calls back with the index that must be applied before a
   * linearizable read, or with null if this server is not the leader.
   */
  confirm(done: ConfirmCallback): void;
  /** A client waits for a read, which counts as load. */
  recordRead(): void;
}

/** The command's index in the Raft log, or the reason why the leader refused it. */
export type ProposalResult = { readonly index: number } | { readonly refused: Reason };

/** Implemented by `Proposals`, and by `ServiceProposer`, which flushes the deferred releases first. */
export interface Proposer {
  /** Appends a command to the leader's log. If it grows the state, a majority must have free disk space. */
  propose(command: Command): ProposalResult;
}

/** Synchronous notifications from the replica. Implemented by `Service`. */
export interface ReplicaListener {
  /** This server is the leader and may serve. It has applied the first entry of its term at `index`. */
  onLeading(index: number): void;
  /** This leader has learned how long each session had been idle under its predecessors. */
  onInherited(sessions: readonly SessionAges[]): void;
  /** A snapshot has replaced the applied state. */
  onReplaced(): void;
  onApplied(index: number, term: number, command: Command, effects: Effects): void;
  /** A no-op or configuration entry was applied. */
  onNonCommandApplied(): void;
  /** Raft has processed a message, a timer or a durable write, so the leader may have changed. */
  onStepped(): void;
  /** This server is about to transfer leadership or shut down: the last chance to propose a command. */
  onLeaving(): void;
}

/** The server's event loop. Implemented by `Server`. */
export interface EventLoop {
  /** Schedules a turn of the loop. */
  schedule(): void;
  /** Processes the received messages and Raft's output now. */
  turn(): void;
}

/** A decoded snapshot from the leader. */
export interface LeaderSnapshot extends LogSnapshot {
  readonly machine: Machine;
}

/** What `Snapshots` needs from the replica. Implemented by `Replica`. */
export interface SnapshotHost extends Pick<ReplicatedState, 'machine' | 'appliedIndex'> {
  /** Persists, sends and applies until Raft has no more work. */
  processReady(): void;
  /** The total size of the values written by entries applied since the process started. */
  readonly valueBytesWritten: number;
  /** True after shutdown or a fatal error. The replica then neither runs Raft nor writes to the disk. */
  readonly hasEnded: boolean;
  /** Whether this release supports the configuration's cluster version. If not, reports a fatal error. */
  supports(configuration: Configuration): boolean;
  /** Replaces the applied state with the leader's snapshot, which must be durable. */
  replace(snapshot: LeaderSnapshot): void;
  /** Drops the state machine's large tables, to free memory for the leader's snapshot. */
  dropTables(): void;
}

/** Records what sessions do, for the next leader. Implemented by `Activity`. */
export interface ActivityRecorder {
  /** Call this before requesting the confirmation of a renewal, so that the confirming heartbeat round reports it. */
  recordRenewal(session: number): void;
  recordContact(session: number): void;
}

/** What `Activity` needs from the replica. Implemented by `Replica`. */
export interface ActivityHost extends Pick<ReplicatedState, 'machine' | 'appliedIndex'> {
  inherit(sessions: readonly SessionAges[]): void;
}
