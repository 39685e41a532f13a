/**
 * What is known about the things that a cluster keeps running. Three sources contribute: the locks, the recipes' keys,
 * and each node's systemd units. The console receives these types as JSON.
 */

import type { CandidateState, CrashFacts, FailureFacts, StateName } from '../records/life-cycles.ts';
import type { SetUpFacts } from '../records/parts.ts';

/** The instance of `bramble-vip@` or `bramble-failover@` that is enabled on a node. */
export interface Unit {
  readonly kind: 'address' | 'election';
  readonly name: string;
  /** The name of the unit or container that it runs. */
  readonly alias?: string | undefined;
  /** The value of --with, while its process runs. */
  readonly with?: string | undefined;
  /** `unhealthy`: it runs, but its health check fails. `unknown`: systemd did not respond. */
  readonly state: 'running' | 'unhealthy' | 'failed' | 'stopped' | 'unknown';
  /** Why it is unhealthy or has failed. It never has a program's output, because agents publish it without a token. */
  readonly reason: string | null;
  /** True if it runs, but systemd has restarted it several times, and last a moment ago. */
  readonly isRestarting?: boolean | undefined;
  /** Whether the node's kernel has the virtual address. */
  readonly hasAddress: boolean;
  /** The node's interface in the address's subnet, if it has one. */
  readonly device?: string | undefined;
  /** True if the address has no lifetime here, so bramble has not added it. */
  readonly isPermanent?: boolean | undefined;
  /** The MAC address of another machine that has the address while this node holds it. */
  readonly conflict?: string | undefined;
  /** True if an address without an alias has a folder or a command. Only root can see a command. */
  readonly hasService?: boolean | undefined;
  /** Present for as long as a rescue lasts on this node. `isRunning`: the service runs without its lock. */
  readonly rescue?: { readonly startedAt: number; readonly isRunning: boolean } | undefined;
}

/** A problem, and what the owner should do about it. A remedy's further lines are commands. */
export interface Advice {
  readonly text: string;
  readonly remedy: string;
}

/** An enabled instance of `bramble-work@` that has failed, or keeps restarting. */
export interface FailedWorker {
  readonly name: string;
  readonly reason: string;
}

export interface NodeFacts {
  readonly id: string;
  readonly address: string;
  readonly hostName?: string | undefined;
  /** True if nothing on the node responds. */
  readonly isDown: boolean;
  /** For how long it has been down, if an agent has seen it before. */
  readonly silentMs?: number | undefined;
  readonly units: readonly Unit[];
  /** The enabled instances of `bramble-work@`. Absent without a report of its agent. */
  readonly workers?: readonly string[] | undefined;
  readonly failedWorkers?: readonly FailedWorker[] | undefined;
}

/** A holder or waiter, with its client name and its `host:port` if the leader knows them. */
export interface Party {
  readonly client?: string | undefined;
  readonly address?: string | undefined;
}

export interface LockFacts {
  readonly name: string;
  /** Null if the lock is free or its lease has expired. */
  readonly holder:
    | (Party & { readonly token: number; readonly ttlMs?: number; readonly renewedMsAgo?: number })
    | null;
  /** How long the holder has had the lock. Only an agent knows that. */
  readonly age?: { readonly ms: number; readonly isLowerBound: boolean } | null | undefined;
  /** The head of the queue. */
  readonly waiters: readonly (Party & { readonly session?: number | undefined })[];
}

export interface JobFacts {
  readonly name: string;
  readonly node: string;
  readonly status: 'running' | 'succeeded' | 'failed' | 'lost';
  readonly exitCode: number | null;
  readonly startedMsAgo: number;
  readonly succeededMsAgo: number | null;
  /** Null if this machine does not know the job's time zone. */
  readonly nextPeriodInMs: number | null;
  readonly overdue: boolean;
  /** The time since the job became overdue; negative before that. */
  readonly dueMsAgo: number;
}

/** A folder that follows the holder of the lock `name`. */
export interface FolderFacts {
  readonly name: string;
  /** Null before the first save. An unchanged folder is not saved, so a high age alone is no problem. */
  readonly savedMsAgo: number | null;
  /** Why the holder's changes are not being saved. */
  readonly problem: string | null;
  /** As in SaveReport. */
  readonly isLost?: boolean | undefined;
  /** True if the problem is that the holder runs without --folder. */
  readonly isUnused?: true | undefined;
}

export interface CandidateFacts extends Omit<CandidateState, 'state'> {
  readonly state: StateName | 'unknown';
  /** The stored name of a state that only a later release knows. */
  readonly unknownState?: string | undefined;
  /** For the holder, the fencing token of the service's lock. */
  readonly token: number;
  /** Whether a standby downloads the folder for a planned move, or has done so. */
  readonly isPreparing?: true | undefined;
}

/** A node's last run, if its failure still matters. */
export interface SetbackFacts extends CrashFacts {
  /** The session in which the node last held the lock or waited for it. */
  readonly session?: number | undefined;
  /** Whether it is a failed start, since which the service has worked on no node. */
  readonly isLatest: boolean;
  /** Whether --prefer waits before it returns the service to this node. */
  readonly isHeldBack: boolean;
  /** Whether the service could not start or exited at its start, unless the owner has ended that report. */
  readonly cannotStart?: boolean | undefined;
}

/** Files without which the service has continued, although they were newer than a crash may lose. */
export interface NewerFilesFacts {
  readonly node: string;
  readonly path: string;
  /** The key that records them; null while the node runs, and deletes that key by itself. */
  readonly key: string | null;
  /** Whether they exceed the limits of a save. */
  readonly isTooLarge?: boolean | undefined;
}

export interface GroupFacts {
  /** The value of --with. A root has none. */
  readonly with?: string | undefined;
  readonly alias?: string | undefined;
  readonly nodes: readonly { readonly node: string; readonly isReady: boolean }[];
}

/** The life cycle of the service that runs under the lock `name`. */
export interface LifeCycleFacts {
  readonly name: string;
  readonly candidates: readonly CandidateFacts[];
  readonly failures: readonly FailureFacts[];
  readonly newerFiles: readonly NewerFilesFacts[];
  /** Present while it is a member of a group on any node. */
  readonly group?: GroupFacts | undefined;
  /** Present from `failover stop` until `failover start`. */
  readonly stop?:
    | { readonly node: string; readonly stoppedMsAgo: number; readonly path?: string | null }
    | undefined;
  /** Those of the last hour, the latest last. Both lists are absent if they would be empty. */
  readonly crashes?: readonly CrashFacts[] | undefined;
  readonly setbacks?: readonly SetbackFacts[] | undefined;
  /** True if it has a probe, and no holder has announced its term, as when the lock has gone to a dead standby. */
  readonly isUnannounced?: boolean | undefined;
}

/** Whether the position of a consumer or a queue is still in its log. */
type PositionState = 'ok' | 'trimmed' | 'log-replaced' | 'log-deleted';

export interface QueueFacts {
  readonly log: string;
  readonly name: string;
  readonly state: PositionState;
  readonly waiting: number;
  readonly running: number;
  readonly parked: number;
  readonly problem: 'too-many-delayed' | 'stalled' | null;
  readonly throttled?: boolean | undefined;
  readonly suspects: number;
  readonly workers: readonly {
    /** It may end with `@` and the name of the worker's machine. */
    readonly name: string;
    readonly jobs: readonly { readonly offset: number; readonly attempt: number }[];
  }[];
}

/** What needs the right to read keys. */
export interface RecipeFacts {
  /** `conflict` is as in Unit. */
  readonly elections: readonly {
    readonly name: string;
    readonly value: string | null;
    readonly conflict?: string;
  }[];
  readonly instances: readonly { readonly name: string; readonly address: string }[];
  readonly jobs: readonly JobFacts[];
  readonly consumers: readonly {
    readonly log: string;
    readonly name: string;
    readonly lock: string;
    readonly lag: number;
    readonly state: PositionState;
  }[];
  readonly folders: readonly FolderFacts[];
  readonly queues: readonly QueueFacts[];
  readonly lifeCycles: readonly LifeCycleFacts[];
  readonly setUps: readonly SetUpFacts[];
}

export const NO_RECIPES: RecipeFacts = {
  elections: [],
  instances: [],
  jobs: [],
  consumers: [],
  folders: [],
  queues: [],
  lifeCycles: [],
  setUps: [],
};

/** The locks that show who runs these recipes. */
export const locksOf = ({ elections, consumers, lifeCycles }: RecipeFacts): string[] => [
  ...[...elections, ...lifeCycles].map(({ name }) => name),
  ...consumers.map(({ lock }) => lock),
];

/** All that the rows are derived from. */
export interface Facts {
  readonly nodes: readonly NodeFacts[];
  /** Null if they cannot be read, as without a quorum. */
  readonly locks: readonly LockFacts[] | null;
  readonly recipes: RecipeFacts | null;
  /** Tells a lost majority from other reasons why the locks cannot be read. */
  readonly isLeaderless?: boolean;
  /** What could not be read in time, such as `the locks`. The rows may then be incomplete. */
  readonly missing?: readonly string[];
  /** Addresses that have had a holder. They count as in use if nothing is known about the nodes’ units. */
  readonly formerAddresses?: readonly string[];
  /** A playbook changes one node after another, so a node that differs or a worker that restarts changes no verdict. */
  readonly isRollout?: boolean;
  readonly formatSpan: (ms: number) => string;
}
