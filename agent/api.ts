/**
 * The types of an agent's HTTP API, which speaks JSON. The agent, the command line, the lab and the console's page
 * share them.
 *
 * - `GET /api/status` answers with a ClusterView.
 * - `GET /api/events` sends server-sent events. An `event: view` carries a ClusterView, once a second and whenever
 *   something has changed. An `event: happening` carries a Happening, with its number as the event's id, so that a
 *   reader that reconnects gets what it missed. An `event: lab` comes first if the agent is part of a lab, with the
 *   command that starts the lab again: `{ "again": "npm run lab" }`.
 * - `GET /api/faults` answers `{ "faults": FaultView[] }` for the whole cluster, or with `?here=1` for the agent's
 *   own node.
 * - `DELETE /api/faults` ends the same faults that `GET` lists.
 * - `GET /api/recording` answers with a Recording of the whole cluster, or with `?here=1` of the agent's own server.
 * - `POST /api/paused-holder` with `{ "lock": NAME }` lets the lab pause a holder of that lock, for longer than its lease.
 *   It takes the locks that are `pausable`.
 *
 * Times are durations in milliseconds ("so long ago", "so long left"), because a browser's clock and a node's clock
 * differ.
 */

import type { FaultKind } from '../core/base/fault-kinds.ts';

export type { FaultKind };

/** What carries out a fault: the kernel's tc or nft, the server's own transport or disk, or a signal to its process. */
export type FaultHand = 'tc' | 'nft' | 'transport' | 'disk' | 'process';

/** The body of `POST /api/faults`. The interface and the kind decide the defaults of missing fields. */
export interface FaultRequest {
  readonly kind: FaultKind;
  /** The node where the fault acts; by default the node of the agent that gets the request. */
  readonly node?: string;
  /** The other end of the link; null: all peers. Only network faults have one. */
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
 * What the cuts between two sides have in common. They begin and end together, and `DELETE /api/faults/ID` with this
 * id ends them all.
 */
export interface Split {
  readonly id: string;
  readonly sides: Sides;
}

/**
 * A fault as the agent sees it in force, which may differ from the request. If tc carries out a fault in both
 * directions, each end of the link shows one fault with direction `out`. Ending the first one ends the others.
 */
export interface FaultView extends FaultRequest {
  readonly id: string;
  readonly node: string;
  readonly peer: string | null;
  readonly direction: 'in' | 'out' | 'both';
  readonly hand: FaultHand;
  /** Below 0: the fault is past its deadline and still in force; an alert reports that. */
  readonly expiresInMs: number;
  /** Datagrams that the fault has dropped, delayed or changed so far; null if they are not counted. */
  readonly packets: number | null;
  /** Why the fault does nothing at present; absent: it acts. */
  readonly idle?: string;
  /** Set if this is one of the cuts between two sides. */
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
  /** 'ok', or the problem in the server's own words. */
  readonly health: string;
  /** Time since the server last answered this agent; null: never. The other fields date from that answer. */
  readonly heardMsAgo: number | null;
}

/** One direction of a link between two servers, as `from` measures it. */
export interface LinkView {
  readonly from: string;
  readonly to: string;
  readonly roundTripMs: number | null;
  /** Share of the datagrams of the last seconds that were lost, 0 to 1; null if none were sent. */
  readonly loss: number | null;
  readonly sentPerSecond: number;
  /** Whether `from` hears `to`. */
  readonly reachable: boolean;
}

export interface LockView {
  readonly name: string;
  readonly mode: 'exclusive' | 'shared';
  readonly holders: readonly {
    readonly session: number;
    readonly token: number;
    /**
     * What is left of the lease on the leader's clock; below 0: the lease has run out, but no client waits for the
     * lock.
     */
    readonly remainingMs: number;
    /** The address from which the leader last heard the holder, `host:port`; absent if it has not heard the holder. */
    readonly address?: string;
    /** What the holder calls itself: text from a client, without control characters. Absent: it has not said. */
    readonly client?: string;
    /** True while the lab keeps the holder's process stopped. */
    readonly paused?: true;
  }[];
  readonly waiters: number;
  /** The first of those who wait, the next one first. Absent if the server is of an earlier release. */
  readonly queue?: readonly WaiterView[];
  /** True if the lab can pause a holder of this lock. */
  readonly pausable?: true;
}

export interface WaiterView {
  readonly session: number;
  readonly mode: 'exclusive' | 'shared';
  readonly address?: string;
  readonly client?: string;
}

/** A client whose token is out of date, and the holder that the lock has in its place. */
export interface LateView {
  readonly lock: string;
  readonly token: number;
  /** What the late client calls itself; absent if unknown. */
  readonly client?: string;
  /** Null: no client holds the lock. */
  readonly currentToken: number | null;
  readonly currentClient?: string;
  /** How often this happened to this client and lock since the agent's last look. `token` is the newest. */
  readonly times: number;
}

/** How long writes stood still around one or more faults that were in force together. */
export interface StandstillView {
  /** The longest time between two acknowledged writes. */
  readonly ms: number;
  /** The ids of the faults. */
  readonly faults: readonly string[];
  /** The faults in words. */
  readonly what: string;
}

export interface PausedHolderView {
  readonly lock: string;
  readonly token: number;
  readonly client: string;
}

/** The answer to `PUT /api/scenario`. */
export interface ScenarioAnswer extends ScenarioView {
  /** A person wants a holder of this lock to be paused. Told once. */
  readonly pause?: string;
}

/** The state of a `bramble chaos` or `bramble lab` run, which reports it by `PUT /api/scenario` with the token. */
export interface ScenarioView {
  readonly name: string;
  readonly state: 'running' | 'checking' | 'passed' | 'failed' | 'unknown';
  /** The present step or the verdict, in words. */
  readonly text: string;
  readonly operations: { readonly ok: number; readonly refused: number; readonly unknown: number };
  readonly violations: number;
  /** How long clients waited for the first acknowledged write after the latest fault; null: no fault yet. */
  readonly recoveredAfterMs: number | null;
  /** The locks of its own clients. It can pause a holder of each, if an agent asks for that. */
  readonly pausable?: readonly string[];
  /** The holder that it has paused. */
  readonly paused?: PausedHolderView;
  /** The last faults that are over, once a write was acknowledged after them. Absent: none yet. */
  readonly standstill?: StandstillView;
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
  /** The first hundred locks, by name, that are held or waited for. */
  readonly locks: readonly LockView[];
  /**
   * Faults of all nodes whose agents are known. If an agent stops answering, its last report counts until each
   * fault's time is over.
   */
  readonly faults: readonly FaultView[];
  readonly scenario: ScenarioView | null;
  /** How many entries the leader committed a second, just now. Null or absent: no agent knows. */
  readonly committedPerSecond?: number | null;
}

/** A view with the time at which the agent sent it. */
export interface ToldView extends ClusterView {
  /** The agent's monotonic clock. It tells the time between two views even if the reader's machine slept meanwhile. */
  readonly clockMs: number;
}

export type HappeningKind =
  | 'leader'
  | 'no-leader'
  | 'node-lost'
  | 'node-back'
  | 'fault'
  | 'healed'
  | 'lease-expired'
  | 'append-refused'
  | 'members'
  | 'standstill'
  | 'scenario'
  | 'verdict';

/** One line of the time line. */
export interface Happening {
  readonly id: number;
  readonly kind: HappeningKind;
  /** The node that this is about; null if it is about none. */
  readonly node: string | null;
  readonly text: string;
  /** The fault as it was in force; only for `fault` and `healed`. */
  readonly fault?: FaultView;
  /** Whose lease ran out, or whose write was refused; only for `lease-expired` and `append-refused`. */
  readonly late?: LateView;
  /** Only for `standstill`. */
  readonly standstill?: StandstillView;
  readonly msAgo: number;
}

/**
 * The answer to `GET /api/node`: what an agent measures itself. Each agent combines these reports into its
 * ClusterView. `?live=1` says that a person is watching; the agent then looks more often for a while.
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
  /** Null on every node but the leader, which alone knows the locks. */
  readonly locks: readonly LockView[] | null;
  readonly faults: readonly FaultView[];
  readonly scenario: ScenarioView | null;
  /** Counted since the server started. */
  readonly leaseExpiries: number;
  readonly lateAppendsRefused: number;
  /** Which clients were late, the latest last. Absent if the server is of an earlier release, which only counts them. */
  readonly incidents?: readonly IncidentView[];
  /** How many entries this server commits a second, if it leads; null if that is not known yet. */
  readonly committedPerSecond?: number | null;
}

export interface IncidentView extends Omit<LateView, 'times'> {
  /** Grows with each incident, and begins anew when the server does. */
  readonly number: number;
  readonly type: 'lease-expired' | 'write-refused';
}

export interface PeerReport {
  readonly peer: string;
  readonly roundTripMs: number | null;
  readonly sentPerSecond: number;
  /**
   * Share of the peer's datagrams that were lost on their way to this node in the last seconds, 0 to 1. Null if
   * none were expected, or if none have come for a while.
   */
  readonly lossInward: number | null;
  /** Whether this node heard the peer within the last second. */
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

/** What the servers did in Raft in the last minutes. It lacks servers whose agents are silent or of an earlier release. */
export interface Recording {
  readonly servers: readonly ServerRecording[];
}

/** All times count from `clockMs`, so they are negative. Each list has its oldest item first. */
export interface ServerRecording {
  readonly node: string;
  /** When the record was read, on the monotonic clock of the agent that answers. */
  readonly clockMs: number;
  /** The record is complete between these times, apart from its silences. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** Empty if the server is of an earlier release, which notes nothing. */
  readonly states: readonly RecordedState[];
  readonly series: readonly RecordedSeries[];
  /** When the server did not answer its agent: from its last answer to its next one. */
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
 * The messages of one type that a server sent to one peer, or received from it. It has every message of an election,
 * and at most one heartbeat or entry in 40 ms.
 */
export interface RecordedSeries {
  readonly way: 'sent' | 'received';
  readonly peer: string;
  /** A type of core/raft/messages.ts. */
  readonly message: string;
  /** Four numbers for each message: its time, and `term`, `first` and `last` as in core/wire/raft-trace.ts. */
  readonly notes: readonly number[];
}

export interface RecordedSpan {
  readonly fromMs: number;
  /** Null: it lasts. */
  readonly untilMs: number | null;
}

export interface ApiError {
  readonly error: { readonly code: string; readonly message: string };
}
