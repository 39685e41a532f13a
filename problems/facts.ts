/** All that the problems derive from. Agents exchange these types as JSON. An absent field is unknown, and no problem. */

import type { OtherServer } from '../core/base/other-cluster.ts';
import type { ClusterBackups } from '../service-manager/status/backups.ts';
import type { Advice, Unit } from '../service-manager/status/facts.ts';
import type { Verdict } from '../service-manager/status/verdicts.ts';
import type { Code } from './table.ts';

/** What a server measures of the datagrams from one peer. */
export interface LinkFacts {
  readonly peer: string;
  /** The time since the last datagram, or since the server's start if none has arrived. */
  readonly silentMs: number;
  /** True while the peer's datagrams fail authentication. */
  readonly hasOtherKey?: boolean;
  /** An agent reports the lowest value of the last seconds here, and the highest in `peakRoundTripMs`. */
  readonly roundTripMs?: number;
  readonly peakRoundTripMs?: number;
  /** The lost share in 20 s if it took several bursts, and in the last minute. Only an agent knows them. */
  readonly loss?: number;
  readonly minuteLoss?: number;
  /** True if the loss began so long ago that the node's other links would show it too. */
  readonly hasLossLasted?: boolean;
}

/** What one status of a server says. */
export interface ServerFacts {
  readonly leader: string | null;
  readonly term: number;
  readonly links: readonly LinkFacts[];
  /** Only of a leader: the members that do not acknowledge its messages. */
  readonly unreachable?: readonly string[];
  readonly isNotServing?: boolean;
  readonly isDiskReadOnly?: boolean;
  /** `low`: it refuses appends. `full`: it refuses all writes. */
  readonly space?: 'low' | 'full';
  /** The age of the disk operation in flight. An agent adds the stall that it directly follows. */
  readonly diskStalledMs?: number;
  readonly loopLagMs?: number;
  readonly tables?: readonly { readonly table: string; readonly used: number; readonly limit: number }[];
}

/** What only a node's agent knows, because it takes a memory or a look at the machine. */
export interface AgentFacts {
  /** Unclean exits of the server in the last hour, without and with a reboot. */
  readonly crashes?: number;
  readonly reboots?: number;
  /** Known even while the server does not run. */
  readonly isDiskReadOnly?: boolean;
  /** The syncs over LIMITS.disk.slowMs in 30 s, and the mean of the recent ones. */
  readonly slowSyncs?: number;
  readonly syncMs?: number;
  /** The p99 of 5 minutes, if more than two syncs took over 300 ms. */
  readonly syncP99Ms?: number;
  /** True if the server leads, and its requests finish only after the clients' default timeout. */
  readonly areWritesLate?: boolean;
  /** The share of the requests that repeat an answered one, if that happens steadily. */
  readonly repeatedShare?: number;
  /** In 15 minutes. */
  readonly leaderChanges?: number;
  /** In 5 minutes. */
  readonly internalErrors?: number;
  readonly socketDropsPerSecond?: number;
  readonly hasUnderVoltage?: boolean;
  /** Only of a small board. 86 °C is usual in a laptop. */
  readonly celsius?: number;
  readonly isGatewayDown?: boolean;
}

/** `silent`: it does not respond. `unknown`: nobody has tried, as an agent without `--agents`. */
export type Unheard = 'silent' | 'unknown';

export interface NodeFacts {
  readonly id: string;
  readonly isVoter: boolean;
  readonly server: ServerFacts | Unheard;
  readonly agent: AgentFacts | Unheard;
  /** True if its server has not responded to the command that collected these facts. */
  readonly isSilentToClient?: boolean;
  /** Its units, if they are known. */
  readonly units?: readonly Unit[];
  /** The entries that were committed 10 s ago, and that it has not applied. */
  readonly lagEntries?: number;
  /** How far its clock is ahead of most others, and for how long it has been over LIMITS.clock.apartMs. */
  readonly clock?: { readonly aheadMs: number; readonly forMs: number };
}

/** A row of `status`, with its texts if the caller may read them. */
export interface ServiceFacts extends Verdict {
  readonly problems?: readonly string[];
  readonly remedy?: string;
  /** For how long an agent has seen it in the state `starting`. */
  readonly startingMs?: number;
}

export interface FaultFacts {
  readonly node: string;
  readonly kind: string;
  /** As the label of `bramble_fault_expires_seconds`. */
  readonly peer: string;
  readonly expiresInMs: number;
}

export interface MonitoringFacts {
  readonly state: 'watching' | 'blind' | 'down';
  /** What PromQL has decided from node_exporter. */
  readonly found: readonly { readonly code: Code; readonly node: string }[];
}

export interface Facts {
  readonly cluster: string;
  readonly leader: string | null;
  /** For how long the leader has been unable to commit its entries. */
  readonly writeStallMs?: number;
  readonly nodes: readonly NodeFacts[];
  readonly services?: readonly ServiceFacts[];
  /** The locks whose folders are not saved. A worse state of the service would hide that. */
  readonly unsavedFolders?: readonly string[];
  readonly backups?: ClusterBackups;
  readonly otherServers?: readonly OtherServer[];
  readonly faults?: readonly FaultFacts[];
  /** Absent without `--prometheus`. */
  readonly monitoring?: MonitoringFacts;
  /** Only a command knows these two: the injected faults in words, and the TTL that a lock needs from its machine. */
  readonly injected?: Advice;
  readonly slowFailover?: Advice;
}
