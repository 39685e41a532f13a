/**
 * The protocol between the agent and its guard process: newline-delimited JSON, with requests on the guard's stdin and
 * responses on its stdout. A response carries the number of its request.
 *
 * Only the guard changes kernel state or signals other processes. It persists a fault's deadline before it applies the
 * fault. When the agent's end of the pipe closes, for any reason, the guard reverts all faults.
 */

import type { FaultView } from '../api.ts';

/** The server's process. */
export interface ProcessTarget {
  readonly type: 'process';
  readonly pid: number;
  /** The process's start time, which protects against PID reuse. Absent if the system does not report it. */
  readonly startTicks?: number;
}

export interface PeerAddresses {
  /** Each peer's `host:port`, by node. */
  readonly peers: Readonly<Record<string, string>>;
  /** Other addresses that a peer sends from, by node. The server's replies go there too. */
  readonly sources?: Readonly<Record<string, readonly string[]>>;
}

/** The traffic of this server's socket. It matches nothing else on the machine. */
export interface NetworkTarget extends PeerAddresses {
  readonly type: 'network';
  /** This server's own UDP port. */
  readonly port: number;
  /** This server's `host:port`, which tells its table and qdiscs from those of another cluster on the machine. */
  readonly owner: string;
  /**
   * The network device of the route to each peer, by node. Peers without a route are omitted. A fault for clients acts
   * on all these devices, and has the device with the server's address under the key CLIENTS.
   */
  readonly devices: Readonly<Record<string, string>>;
  /** The devices of earlier routes, which may still have the fault's qdiscs. */
  readonly formerDevices?: readonly string[];
  /** This server's `host:port`, for route lookups. Absent if the operator set the device, which is then fixed. */
  readonly own?: string;
}

export interface GuardedFault extends Omit<FaultView, 'expiresInMs' | 'packets'> {
  /** The fault's deadline on the machine's monotonic clock, which all its processes share. */
  readonly endsAt: number;
  readonly target: ProcessTarget | NetworkTarget;
}

export type NetworkFault = GuardedFault & { readonly target: NetworkTarget };
export type ProcessFault = GuardedFault & { readonly target: ProcessTarget };

export type RequestBody =
  | { readonly type: 'add'; readonly fault: GuardedFault }
  | { readonly type: 'end'; readonly id: string }
  /** Active network faults follow `addresses`, the peers as the server knows them now. */
  | { readonly type: 'list'; readonly addresses?: PeerAddresses | undefined };

export type GuardRequest = RequestBody & { readonly number: number };

export interface GuardResponse {
  readonly number: number;
  /** The faults that are active after the request. */
  readonly faults: readonly (GuardedFault & { readonly packets: number | null })[];
  /** Why the guard could not add or end the fault. */
  readonly refused?: string;
}
