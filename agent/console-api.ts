/**
 * JSON types of the routes behind the console's Services, Nodes and Locks pages. Like the rest of the agent's API, they need no
 * credentials and contain no values or records.
 *
 * - `GET /api/services` returns a ServicesView.
 * - `GET /api/nodes` returns a NodesView.
 * - `GET /api/history` returns `{ "samples": TrendSample[] }`, one per second for 15 minutes, oldest first.
 * - `GET /api/locks` returns a LockPage. `?contains=` filters by lock or client name, and `?skip=` pages.
 * - `GET /api/sign-in` returns a SignInView.
 */

import type { LockFacts, NodeFacts } from '../service-manager/status/facts.ts';
import type { LockView, NodeVitals, WaiterView } from './api.ts';

export interface ServicesView {
  /** Absent until this node's server has joined a cluster. */
  readonly clusterId?: string | undefined;
  readonly nodes: readonly NodeFacts[];
  /** The locks of virtual addresses and failover units. Null without a leader. */
  readonly locks: readonly LockFacts[] | null;
}

export interface SignInView {
  /** Whether the console may send an API token outside a secure context. */
  readonly allowsHttp: boolean;
  /** The `host:port` at which the agent received this request, and to which an SSH tunnel can therefore lead. */
  readonly address: string;
}

export interface AlertView {
  readonly name: string;
  readonly severity: string;
  readonly summary: string;
}

export interface NodesView {
  /** By node id. A node is absent if its agent is unresponsive. */
  readonly vitals: Readonly<Record<string, NodeVitals>>;
  /** The size of all logs' records, which every server stores. Null if unknown. */
  readonly recordBytes: number | null;
  /** The firing alerts. Null without --prometheus. */
  readonly alerts: readonly AlertView[] | 'unreachable' | null;
  /** True if no alert fires, but Prometheus does not evaluate the rules for this cluster either. */
  readonly lacksRules?: true;
  readonly grafana: string | null;
}

export interface TrendSample {
  /** On the agent's monotonic clock, as in a TimedView. */
  readonly clockMs: number;
  readonly committedPerSecond: number | null;
  /** The leader's mean request latency. Null if it had no requests. */
  readonly requestMs: number | null;
  readonly leader: string | null;
  readonly commitIndex: number;
}

export interface LockAge {
  readonly ms: number;
  /** True if the agent did not observe the start of the grant or wait, which may therefore be older. */
  readonly isLowerBound: boolean;
}

export interface ListedLock extends LockView {
  /** `age` is null until the agent has seen its server follow a leader. */
  readonly holders: readonly (LockView['holders'][number] & { readonly age: LockAge | null })[];
  readonly queue: readonly (WaiterView & { readonly age: LockAge })[];
}

export const LOCKS_PER_PAGE = 50;

export interface LockPage {
  /** The number of locks that match. */
  readonly total: number;
  readonly locks: readonly ListedLock[];
}
