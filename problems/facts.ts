/** All that the problems derive from. Agents exchange these types as JSON. An absent field is unknown, and no problem. */

import type { OtherServer } from '../core/base/other-cluster.ts';
import type { Advice, Unit } from '../service-manager/status/facts.ts';
import type { Verdict } from '../service-manager/status/verdicts.ts';
import type { ClusterBackups } from './backups.ts';
import type { Code } from './table.ts';

/** What a server measures of the datagrams from one peer. */
export interface LinkFacts {
  readonly peer: string;
  /** The time since the last datagram, or since the server's start if none has arrived. */
  readonly silentMs: number;
  /** True while the peer's datagrams fail authentication. */
  readonly hasOtherKey?: boolean | undefined;
  /** True if it has recently been silent for long enough to count as cut. */
  readonly wasCut?: boolean | undefined;
  /** The lowest value of the last seconds, which only an agent knows, and the highest. */
  readonly roundTripMs?: number | undefined;
  readonly peakRoundTripMs?: number | undefined;
  /** The highest value that has recently lasted for some seconds. Only an agent knows it. */
  readonly sustainedRoundTripMs?: number | undefined;
  /** The lost share in 20 s if it took several bursts, in 40 s, and in a minute. Only an agent knows them. */
  readonly loss?: number | undefined;
  readonly recentLoss?: number | undefined;
  readonly minuteLoss?: number | undefined;
  /** True if the loss began so long ago that the node's other links would show it too. */
  readonly hasLossLasted?: boolean | undefined;
}

export interface TableFacts {
  readonly table: string;
  readonly used: number;
  readonly limit: number;
  readonly unit: 'bytes' | 'entries';
}

/** The first records [from, to) of a log that no member has intact. `start` is the log's oldest record. */
export interface LostFacts {
  readonly log: string;
  readonly start: number;
  readonly from: number;
  readonly to: number;
}

/** What the checks of a server's disk have found. */
export interface DiskFacts {
  /** How many records and files are damaged, including the lost records. */
  readonly damaged: number;
  readonly lostRecords: number;
  readonly lost: readonly LostFacts[];
  /** How many records and files have ever been repaired on this disk. */
  readonly repairs: number;
  readonly repairedMsAgo?: number | undefined;
  readonly checkedMsAgo?: number | undefined;
}

/** What one status of a server says. */
export interface ServerFacts {
  readonly leader: string | null;
  readonly term: number;
  /** For how long it has run without an outage. */
  readonly upMs: number;
  readonly links: readonly LinkFacts[];
  /** Only of a leader: the members that do not acknowledge its messages. */
  readonly unreachable?: readonly string[] | undefined;
  readonly isNotServing?: boolean | undefined;
  readonly isDiskReadOnly?: boolean | undefined;
  /** `low`: it refuses appends. `full`: it refuses all writes. */
  readonly space?: 'low' | 'full' | undefined;
  /** The age of the disk operation in flight. An agent adds the stall that it directly follows. */
  readonly diskStalledMs?: number | undefined;
  /** Absent if the disk has never had damage. */
  readonly disk?: DiskFacts | undefined;
  /** Those that are more than half full. */
  readonly tables?: readonly TableFacts[] | undefined;
  /** The members of another cluster that call this server as one of theirs. */
  readonly otherCallers?: readonly OtherServer[] | undefined;
}

/** What only a node's agent knows, because it takes a memory or a look at the machine. */
export interface AgentFacts {
  /** Unclean exits of the server in the last hour, without and with a reboot. */
  readonly crashes?: number | undefined;
  readonly reboots?: number | undefined;
  /** Known even while the server does not run. */
  readonly isDiskReadOnly?: boolean | undefined;
  /** The lag of the server's event loop that most polls of 30 s have reached. */
  readonly loopLagMs?: number | undefined;
  /** True if the server has lately missed polls while its process got hardly any CPU time. */
  readonly isStarved?: boolean | undefined;
  /** The syncs over LIMITS.disk.slowMs in 30 s, and the mean of the recent ones. */
  readonly slowSyncs?: number | undefined;
  readonly syncMs?: number | undefined;
  /** The p99 of 5 minutes, if more than two syncs took over 300 ms. */
  readonly syncP99Ms?: number | undefined;
  /** True if the server leads, and its requests finish only after the clients' default timeout. */
  readonly areWritesLate?: boolean | undefined;
  /** The share of the requests that repeat an answered one, if that happens steadily. */
  readonly repeatedShare?: number | undefined;
  /** True if the server has lately refused datagrams under another key, as of a client. */
  readonly refusesStrangers?: boolean | undefined;
  /** In 15 minutes. */
  readonly leaderChanges?: number | undefined;
  /** In 5 minutes. */
  readonly internalErrors?: number | undefined;
  readonly socketDropsPerSecond?: number | undefined;
  readonly hasUnderVoltage?: boolean | undefined;
  /** Only of a small board. 86 °C is usual in a laptop. */
  readonly celsius?: number | undefined;
  readonly isGatewayDown?: boolean | undefined;
}

/** `silent`: it does not respond. `unknown`: nobody has tried, as an agent without `--agents`. */
export type Unheard = 'silent' | 'unknown';

export interface NodeFacts {
  readonly id: string;
  readonly isVoter: boolean;
  readonly server: ServerFacts | Unheard;
  readonly agent: AgentFacts | Unheard;
  /** True if its server has not responded to the command that collected these facts. */
  readonly isSilentToClient?: boolean | undefined;
  /** Its units, if they are known. */
  readonly units?: readonly Unit[] | undefined;
  /** The entries that were committed 10 s ago, and that it has not applied. */
  readonly lagEntries?: number | undefined;
  /** How far its clock is ahead of most others, and for how long it has been over LIMITS.clock.apartMs. */
  readonly clock?: { readonly aheadMs: number; readonly forMs: number } | undefined;
}

/** A row of `status`, with its texts if the caller may read them. */
export interface ServiceFacts extends Verdict {
  readonly problems?: readonly string[] | undefined;
  readonly remedy?: string | undefined;
  /** For how long an agent has seen it in the state `starting`. */
  readonly startingMs?: number | undefined;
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
  /** What PromQL has decided from node_exporter and Alertmanager. */
  readonly found: readonly {
    readonly code: Code;
    readonly node?: string | undefined;
    readonly kind?: string | undefined;
  }[];
}

export interface Facts {
  readonly cluster: string;
  readonly leader: string | null;
  /** True for the metric. Prometheus knows better than an agent whether a node with a silent agent is down. */
  readonly isForPrometheus?: boolean | undefined;
  /** For how long the leader has been unable to commit its entries. */
  readonly writeStallMs?: number | undefined;
  readonly nodes: readonly NodeFacts[];
  readonly services?: readonly ServiceFacts[] | undefined;
  /** The locks whose folders are not saved. A worse state of the service would hide that. */
  readonly unsavedFolders?: readonly string[] | undefined;
  readonly backups?: ClusterBackups | undefined;
  readonly otherServers?: readonly OtherServer[] | undefined;
  readonly faults?: readonly FaultFacts[] | undefined;
  /** Absent without `--prometheus`. */
  readonly monitoring?: MonitoringFacts | undefined;
  /** Only a command knows these two: the injected faults in words, and the TTL that a lock needs from its machine. */
  readonly injected?: Advice | undefined;
  readonly slowFailover?: Advice | undefined;
}
