/**
 * JSON types of the agent's HTTP API, shared by the agent, the CLI, the lab and the console.
 *
 * - `GET /api/status` returns a ClusterView. With `?facts=1`, it first refreshes the facts, and includes them.
 * - `GET /api/events` streams server-sent events. `event: view` carries a ClusterView, every second and on every
 *   change. `event: happening` carries a TimelineEvent and its id, so a client that reconnects receives the events it
 *   missed. If the agent belongs to a lab, the stream starts with `event: lab`, which has the command that restarts the
 *   lab: `{ "again": "npm run lab" }`.
 * - `GET /api/faults` returns `{ "faults": FaultView[] }` for the cluster, or with `?here=1` for the local node.
 * - `DELETE /api/faults` clears the faults that `GET` lists.
 * - `GET /api/recording` returns a Recording of the cluster, or with `?here=1` of the local server.
 * - `POST /api/paused-holder` with `{ "lock": NAME }` makes the lab pause a holder of that lock until its lease has
 *   expired. The lock must be `pausable`.
 * - `POST /api/flipped-bit` with `{ "node": NAME }` damages a record of that server, in a lab only.
 * - console-api.ts and console/gateway-proxy.ts describe the routes behind the console's other pages.
 *
 * Times are relative (elapsed or remaining milliseconds), because the clocks of a browser and a node differ.
 */

import type { FaultKind } from '../core/base/fault-kinds.ts';
import type { OtherServer } from '../core/base/other-cluster.ts';
import type { BackupFacts, ClusterBackups } from '../problems/backups.ts';
import type { AgentFacts, Facts, ServerFacts } from '../problems/facts.ts';
import type { Problem } from '../problems/find.ts';
import type { FailedWorker, Unit } from '../service-manager/status/facts.ts';

export type { FaultKind };

/** The mechanism that injects a fault: tc or nft, the server's transport or disk layer, or a process signal. */
export type FaultBackend = 'tc' | 'nft' | 'transport' | 'disk' | 'process';

/** The body of `POST /api/faults`. The defaults of omitted fields depend on the interface and the fault kind. */
export interface FaultRequest {
  readonly kind: FaultKind;
  /** The target node. Defaults to the node of the agent that receives the request, or with `clients` to the leader. */
  readonly node?: string;
  /** If true, the fault acts on the datagrams that the server sends to its clients. Only `direction` out is possible. */
  readonly clients?: boolean;
  /** The other end of the link, or null for all peers. Network faults only. */
  readonly peer?: string | null;
  /** As seen from `node`. */
  readonly direction?: 'in' | 'out' | 'both';
  readonly ttlSeconds?: number;
  readonly delayMs?: number;
  readonly jitterMs?: number;
  readonly percent?: number;
  readonly kilobitsPerSecond?: number;
  /**
   * Cuts every link between a node of one side and a node of the other. Only for `partition`, and in place of `node`,
   * `peer` and `direction`.
   */
  readonly sides?: Sides;
}

export type Sides = readonly [readonly string[], readonly string[]];

/**
 * Groups the link cuts that partition the cluster into two sides. They start and end together, and `DELETE
 * /api/faults/ID` with this id clears them all.
 */
export interface Split {
  readonly id: string;
  readonly sides: Sides;
}

/** What the request said about a fault that tc injects in parts. */
export interface RequestedLink extends Pick<FaultView, 'node' | 'peer' | 'direction'> {
  /** The nodes that have a part. */
  readonly senders: readonly string[];
}

/**
 * An active fault. Lists show it as the agents observe it: tc injects a fault as one part with direction `out` on each
 * node that sends. The response to `POST` and the timeline show it as it was requested, with the id of the first part.
 */
export interface FaultView extends FaultRequest {
  readonly id: string;
  readonly node: string;
  /** With `clients`, this is "its clients". */
  readonly peer: string | null;
  readonly direction: 'in' | 'out' | 'both';
  /** The backend that injects the fault. */
  readonly hand: FaultBackend;
  /** Negative if the fault is still active after its deadline, which triggers an alert. */
  readonly expiresInMs: number;
  /** Datagrams that the fault has dropped, delayed or changed so far; null if they are not counted. */
  readonly packets: number | null;
  /** Why the fault currently has no effect. Absent while it is effective. */
  readonly idle?: string;
  /** Set with `idle` if the fault is still in effect towards these peers. */
  readonly affects?: readonly string[];
  /** For a tc fault that spans several nodes: the id of its first part, which clears all parts. Absent in that part. */
  readonly partOf?: string;
  /** In that first part: the ids of the others. */
  readonly parts?: readonly string[];
  /** In each part of such a fault. */
  readonly requested?: RequestedLink;
  /** Only in a fault that is shown as requested: what is wrong with each part that may have no effect. */
  readonly failedParts?: readonly string[];
  /** Set if this fault is one link of a two-sided partition. */
  readonly split?: Split;
}

export interface NodeView {
  readonly id: string;
  readonly address: string;
  /** The agent's base URL, if this agent knows one. */
  readonly agent: string | null;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner' | 'unknown';
  readonly voter: boolean;
  readonly term: number;
  readonly lastIndex: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly snapshotIndex: number;
  /** 'ok', or the problem that the server reports, in words. */
  readonly health: string;
  /** The code of that problem (problems/ailments.ts), which a later release may add to. Absent if there is none. */
  readonly ailment?: string | undefined;
  /** Present if the disk of the server's data has turned read-only, also after the server has exited. */
  readonly isDiskReadOnly?: boolean | undefined;
  /** Present while an operation of that disk has been in flight for over 10 s. */
  readonly isDiskStalled?: boolean | undefined;
  /** How many records and files the server has repaired on its disk. Absent if there are none. */
  readonly diskRepairs?: number | undefined;
  /**
   * Time since the server last responded to this agent, or null if it never has. The other fields are from that
   * response.
   */
  readonly heardMsAgo: number | null;
}

/** One direction of a link between two servers, as `from` measures it. */
export interface LinkView {
  readonly from: string;
  readonly to: string;
  readonly roundTripMs: number | null;
  /** Packet loss over the last few seconds, from 0 to 1, or null if nothing was sent. */
  readonly loss: number | null;
  readonly sentPerSecond: number;
  /** Whether `from` receives datagrams from `to`. */
  readonly reachable: boolean;
}

export interface LockView {
  readonly name: string;
  readonly mode: 'exclusive' | 'shared';
  readonly holders: readonly {
    readonly session: number;
    readonly token: number;
    /**
     * Remaining lease time on the leader's clock. Negative if the lease has expired but no client is waiting for the
     * lock.
     */
    readonly remainingMs: number;
    /** The holder's last known `host:port`. Absent if the holder has not contacted this leader. */
    readonly address?: string;
    /** The holder's client name, if it set one. Client-supplied, without control characters. */
    readonly client?: string;
    /** True while the lab has paused the holder's process. */
    readonly paused?: true;
  }[];
  readonly waiters: number;
  /** The head of the wait queue, in order. */
  readonly queue: readonly WaiterView[];
  /** True if the lab can pause a holder of this lock. */
  readonly pausable?: true;
}

/** How long the lab's client waits for a lock in order to be paused as its holder. */
export const HOLDER_WAIT_MS = 10_000;

/** A gap between writes of at most this length is not reported as a stall. */
export const STALL_MS_MIN = 300;

/** A ClusterView lists at most this many locks. */
export const VIEW_LOCKS_MAX = 100;

export interface WaiterView {
  readonly session: number;
  readonly mode: 'exclusive' | 'shared';
  readonly address?: string;
  readonly client?: string;
}

/** A client with a stale fencing token, and the lock's current holder. */
export interface StaleHolderView {
  readonly lock: string;
  readonly token: number;
  /** The stale holder's client name, if known. */
  readonly client?: string;
  /** Null if the lock is free. */
  readonly currentToken: number | null;
  readonly currentClient?: string;
  /** Occurrences for this client and lock since the agent's last poll. `token` belongs to the latest. */
  readonly times: number;
}

/** The write stall measured during one fault, or during several overlapping faults. */
export interface StallView {
  /** The longest time between two acknowledged writes. */
  readonly ms: number;
  /** The ids of the faults. */
  readonly faults: readonly string[];
  /** A human-readable description of the faults. */
  readonly what: string;
}

export interface PausedHolderView {
  readonly lock: string;
  readonly token: number;
  readonly client: string;
}

/** The response to `PUT /api/scenario`. */
export interface ScenarioResponse extends ScenarioView {
  /** The lock whose holder a user has requested to pause. Delivered once. */
  readonly pause?: string;
}

/** The state of a `bramble chaos` or `bramble lab` run, which the run reports with `PUT /api/scenario`. */
export interface ScenarioView {
  readonly name: string;
  readonly state: 'running' | 'checking' | 'passed' | 'failed' | 'unknown';
  /** A description of the current step or of the verdict. */
  readonly text: string;
  readonly operations: { readonly ok: number; readonly refused: number; readonly unknown: number };
  readonly violations: number;
  /** Time from the latest fault to the next acknowledged write, or null before the first fault. */
  readonly recoveredAfterMs: number | null;
  /** Time since the last acknowledged write. Present only while writes are stalled. */
  readonly stalledForMs?: number;
  /** The locks that the run's clients use. An agent can request that a holder of one of them be paused. */
  readonly pausable?: readonly string[];
  /** The currently paused holder. */
  readonly paused?: PausedHolderView;
  /** The stall caused by the most recently ended faults. Set once a write has been acknowledged after them. */
  readonly standstill?: StallView;
}

export interface ClusterView {
  /** The node of the agent that sends this view. */
  readonly node: string;
  readonly cluster: string;
  readonly leader: string | null;
  readonly term: number;
  /** Sorted by id. */
  readonly nodes: readonly NodeView[];
  readonly links: readonly LinkView[];
  /** The first 100 locks, by name, that have a holder or a waiter. */
  readonly locks: readonly LockView[];
  /**
   * Faults on all nodes with a known agent. If an agent stops responding, each fault in its last report is listed until
   * it expires.
   */
  readonly faults: readonly FaultView[];
  readonly scenario: ScenarioView | null;
  /** The leader's current commit rate in entries per second. Null or absent if unknown. */
  readonly committedPerSecond?: number | null;
  /** For how long the leader has been unable to commit its entries. Present only from 15 s on. */
  readonly writeStallMs?: number;
  /** Absent until this node's server has joined a cluster. */
  readonly clusterId?: string;
  /** The servers of a second cluster that any agent has found. Absent if there are none. */
  readonly otherServers?: readonly OtherServer[];
  /** Absent if no node is known to take automatic backups. */
  readonly backups?: ClusterBackups;
  /** Present if a node has units or a failed worker, which `GET /api/services` lists. */
  readonly hasUnits?: true;
  /** What is wrong, the worst first. Present in `GET /api/status` and in the events. */
  readonly problems?: readonly Problem[];
  /** What the problems derive from. Present only with `?facts=1`. */
  readonly facts?: Facts;
}

/** A view with the time at which the agent sent it. */
export interface TimedView extends ClusterView {
  /**
   * The agent's monotonic clock. It gives the interval between two views even if the client's machine was suspended.
   */
  readonly clockMs: number;
}

export type TimelineEventKind =
  | 'leader'
  | 'no-leader'
  | 'node-lost'
  | 'node-back'
  | 'fault'
  | 'healed'
  | 'lease-expired'
  | 'append-refused'
  | 'members'
  | 'repair'
  | 'standstill'
  | 'scenario'
  | 'verdict';

/** One entry of the cluster's event timeline. */
export interface TimelineEvent {
  readonly id: number;
  readonly kind: TimelineEventKind;
  /** The affected node, if any. */
  readonly node: string | null;
  readonly text: string;
  /** Only for `fault` and `healed`. */
  readonly fault?: FaultView;
  /** The client whose lease expired or whose write was refused. Only for `lease-expired` and `append-refused`. */
  readonly late?: StaleHolderView;
  /** Only for `standstill`. */
  readonly standstill?: StallView;
  readonly msAgo: number;
}

/**
 * The response to `GET /api/node`: one agent's own measurements. Each agent merges these reports into its ClusterView.
 * `?live=1` signals that a console is open, so the agent temporarily polls faster.
 */
export interface NodeReport {
  readonly node: NodeView;
  readonly cluster: string;
  readonly leader: string | null;
  readonly term: number;
  /** All members of the cluster, as this node's server knows them. */
  readonly members: readonly MemberView[];
  /** This node's own measurements of its links. */
  readonly links: readonly PeerReport[];
  /** Only the leader reports locks; null on all other nodes. */
  readonly locks: readonly LockView[] | null;
  readonly faults: readonly FaultView[];
  readonly scenario: ScenarioView | null;
  /** The age of `scenario`. */
  readonly scenarioMsAgo?: number;
  /** The number of expired leases, and of writes refused for a stale fencing token, since the server started. */
  readonly leaseExpiries: number;
  readonly lateAppendsRefused: number;
  /** Recent lock incidents, oldest first. */
  readonly incidents: readonly IncidentView[];
  /** The commit rate in entries per second if this server is the leader. Null until it has been measured. */
  readonly committedPerSecond?: number | null;
  /** Absent if the server has never responded. */
  readonly vitals?: NodeVitals;
  /** The names of the enabled units of workers. */
  readonly workers?: readonly string[] | undefined;
  readonly failedWorkers?: readonly FailedWorker[];
  /** The enabled units of virtual addresses and failover services, and the name under which they take locks. */
  readonly units?: readonly Unit[];
  readonly hostName?: string;
  /** Tells this server's cluster from one before or after a restore. Absent until the server has joined a cluster. */
  readonly origin?: { readonly clusterId: string; readonly tokensIssued: number };
  /** The servers of a second cluster that this agent has found. Absent if there are none. */
  readonly otherServers?: readonly OtherServer[];
  /** Only on a node with the Debian package. */
  readonly backup?: BackupFacts;
  /** What the problems derive from. `server` is absent while the server does not respond. */
  readonly facts?: { readonly agent: AgentFacts; readonly server?: ServerFacts };
  /** The node's wall clock in Unix milliseconds. */
  readonly wallClockMs?: number;
  /** Only while this node is steady: the nodes whose agents it will notify of a change, so that they may poll less. */
  readonly notifies?: readonly string[];
}

/** A node's resources. The server's figures are from its last response. */
export interface NodeVitals {
  readonly version: string;
  readonly uptimeMs: number;
  /** The size of the write-ahead log and the snapshot. */
  readonly stateBytes: number;
  readonly freeBytes: number | null;
  /** Mean latencies over the last seconds. Null if there was no fsync or request. */
  readonly fsyncMs: number | null;
  readonly requestMs: number | null;
  /** The processor's temperature. Null without a sensor. */
  readonly celsius: number | null;
  /** The firmware's current throttling conditions. Null unless the machine is a Raspberry Pi. */
  readonly throttled: readonly string[] | null;
  readonly limits: readonly { readonly table: string; readonly used: number; readonly limit: number }[];
}

export interface IncidentView extends Omit<StaleHolderView, 'times'> {
  /** Sequence number. It resets when the server restarts. */
  readonly number: number;
  readonly type: 'lease-expired' | 'write-refused';
}

export interface PeerReport {
  readonly peer: string;
  readonly roundTripMs: number | null;
  readonly sentPerSecond: number;
  /**
   * Packet loss from the peer to this node over the last few seconds, from 0 to 1. Null if no datagrams were expected,
   * or if none have arrived recently.
   */
  readonly lossInward: number | null;
  /** Whether this node received a datagram from the peer within the last second. */
  readonly hears: boolean;
}

export interface MemberView {
  readonly id: string;
  readonly address: string;
  readonly role: NodeView['role'];
  readonly voter: boolean;
  readonly commitIndex: number;
  readonly reachable: boolean;
}

/** The servers' Raft traces of the last few minutes. Omits servers whose agents are unresponsive. */
export interface Recording {
  readonly servers: readonly ServerRecording[];
}

/** All times are relative to `clockMs`, so they are negative. Lists are sorted oldest first. */
export interface ServerRecording {
  readonly node: string;
  /** When the recording was read, on the responding agent's monotonic clock. */
  readonly clockMs: number;
  /** The recording is complete between these times, except during `silences`. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** Empty if the server has not responded in that time. */
  readonly states: readonly RecordedState[];
  readonly series: readonly RecordedSeries[];
  /** Periods in which the server was unresponsive, each from its last response to its next one. */
  readonly silences: readonly RecordedSpan[];
  readonly faults: readonly (RecordedSpan & { readonly fault: FaultView })[];
}

export interface RecordedState {
  readonly atMs: number;
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner';
  readonly term: number;
  /** '' if the server knows no leader. */
  readonly leader: string;
  /** '' if the server has not voted in this term. */
  readonly votedFor: string;
}

/**
 * The messages of one type that a server sent to or received from one peer. It includes every election message, and at
 * most one heartbeat or entry per 40 ms.
 */
export interface RecordedSeries {
  readonly way: 'sent' | 'received';
  readonly peer: string;
  /** A message type from core/raft/messages.ts. */
  readonly message: string;
  /** Four numbers for each message: its time, and `term`, `first` and `last` as in core/wire/raft-trace.ts. */
  readonly notes: readonly number[];
}

export interface RecordedSpan {
  readonly fromMs: number;
  /** Null while the period is ongoing. */
  readonly untilMs: number | null;
}

export interface ApiError {
  readonly error: { readonly code: string; readonly message: string };
}
