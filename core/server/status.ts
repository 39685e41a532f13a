/** Builds a server's status for `bramble status`, including the metrics that the agent exports. */

import type { Member } from '../raft/configuration.ts';
import type { Raft } from '../raft/raft.ts';
import type { Machine } from '../state-machine/machine.ts';
import type { Storage } from '../storage/interface.ts';
import type { Endpoint } from '../transport/interface.ts';
import type { MemberStatus, ServerStatus } from '../wire/client-messages.ts';
import type { Counters } from './counters.ts';
import { histogramMetrics, type MetricSample } from './telemetry.ts';

export interface StatusInput {
  readonly node: string;
  readonly address: string;
  readonly version: string;
  readonly insecure: boolean;
  readonly uptimeMs: number;
  readonly now: number;
  readonly raft: Raft;
  readonly appliedIndex: number;
  readonly machine: Machine;
  readonly storage: Storage;
  readonly endpoint: Endpoint;
  readonly counters: Counters;
  readonly parkedReads: number;
  readonly leases: number;
  readonly leaderChanges: number;
  readonly stopping: boolean;
  readonly loopLagMs: number;
  /** Metrics from the server's other components. */
  readonly samples: readonly MetricSample[];
}

/** The upper bounds of the storage's fsync latency histogram (`syncBuckets`). Its last bucket is unbounded. */
const SYNC_BOUNDS_MS = [0.1, 0.3, 1, 3, 10, 30, 100, 300, 1_000, 3_000, 10_000];
const SPACE_STATES = ['ok', 'low', 'full'] as const;

/** Returns 'ok' or a description of the problem. */
function health(input: StatusInput): string {
  if (input.stopping) return 'shutting down';
  if (input.samples.some(([name, value]) => name === 'disk_read_only' && value === 1))
    return 'disk read-only: this server cannot vote or store a write';
  if (input.raft.leader === null) return 'no leader';
  if (input.storage.space === 'full') return 'disk full: nothing can be written; make room';
  if (input.storage.space === 'low') return 'disk nearly full: appends are refused; make room';
  if (input.storage.stalledMs > 1_000) return `disk stalled for ${Math.round(input.storage.stalledMs)} ms`;
  return 'ok';
}

function metrics(input: StatusInput): { name: string; value: number }[] {
  const { storage, endpoint, machine, raft } = input;
  const { syncBuckets: counts, syncMsSum: sum } = storage.counters;
  const samples: MetricSample[] = [
    ...input.samples,
    ...histogramMetrics('fsync_ms', SYNC_BOUNDS_MS, { counts, sum }),
    ['loop_lag_ms', input.loopLagMs],
    ['disk_stalled_ms', storage.stalledMs],
    ['disk_space_state', SPACE_STATES.indexOf(storage.space)],
    ['snapshot_bytes', storage.counters.snapshotBytes],
    ['applied_index', input.appliedIndex],
    ['commit_index', raft.commitIndex],
    ['last_index', raft.log.lastIndex],
    ['snapshot_index', raft.snapshotIndex],
    ['log_bytes', storage.logBytes],
    ['free_bytes', storage.freeBytes],
    ['unpersisted_bytes', storage.unpersistedBytes],
    ['disk_bytes_written', storage.counters.bytesWritten],
    ['disk_syncs', storage.counters.syncs],
    ['disk_sync_ms_max', storage.counters.syncMsMax],
    ['snapshots', storage.counters.snapshots],
    ['no_space', storage.counters.noSpace],
    ['sessions', machine.counts.sessions],
    ['grants', machine.counts.grants],
    ['waiters', machine.counts.waiters],
    ['tokens_issued', machine.tokensIssued],
    ['logs', machine.counts.logs],
    ['keys', machine.counts.keys],
    ['leases', input.leases],
    ['leader_changes', input.leaderChanges],
    ['term', raft.term],
    ['is_leader', raft.role === 'leader' ? 1 : 0],
    ['has_leader', raft.leader === null ? 0 : 1],
    ['parked_reads', input.parkedReads],
    ['datagrams_sent', endpoint.counters.datagramsSent],
    ['datagrams_received', endpoint.counters.datagramsReceived],
    ['network_bytes_sent', endpoint.counters.bytesSent],
    ['network_bytes_received', endpoint.counters.bytesReceived],
    ['fragments_resent', endpoint.counters.fragmentsResent],
  ];
  // Reported as metrics because older clients could not decode a new status field.
  for (const { table, used, limit } of machine.usage)
    samples.push([`table_used.${table}`, used], [`table_limit.${table}`, limit]);
  for (const [reason, count] of Object.entries(endpoint.counters.refused))
    samples.push([`datagrams_refused.${reason}`, count]);
  for (const [reason, count] of Object.entries(endpoint.counters.dropped))
    samples.push([`messages_dropped.${reason}`, count]);
  for (const { name, value } of input.counters.entries()) samples.push([name, value]);
  return samples.map(([name, value]) => ({ name, value }));
}

/** A leader knows the progress of every member. A follower knows only its own, and which member is the leader. */
function memberStatus(input: StatusInput, member: Member): MemberStatus {
  const { raft, now } = input;
  const { node: id, voter } = member;
  if (id === input.node) {
    const role = raft.role === 'pre-candidate' ? 'candidate' : raft.role;
    const indexes = {
      commitIndex: raft.commitIndex,
      appliedIndex: input.appliedIndex,
      durableIndex: raft.durableIndex,
    };
    return { id, address: input.address, role, voter, ...indexes, reachable: true };
  }
  const progress = raft.progress(id);
  const role =
    id === raft.leader ? 'leader' : voter ? (progress === null ? 'unknown' : 'follower') : 'learner';
  const durableIndex = progress?.matchIndex ?? 0;
  // This is an estimate: the follower learns the commit index with the next heartbeat at the latest.
  const commitIndex = Math.min(durableIndex, raft.commitIndex);
  const reachable =
    progress === null ? id === raft.leader : progress.repliedRound > 0 && raft.liveness(id, now) !== 'down';
  return {
    id,
    address: member.address,
    role,
    voter,
    commitIndex,
    appliedIndex: commitIndex,
    durableIndex,
    reachable,
  };
}

export function buildStatus(input: StatusInput): ServerStatus {
  const { raft } = input;
  const { configuration } = raft;
  const members = configuration.members.map((member) => memberStatus(input, member));
  return {
    node: input.node,
    version: input.version,
    cluster: configuration.clusterName,
    clusterId: configuration.clusterId,
    leader: raft.leader,
    term: raft.term,
    members,
    health: health(input),
    insecure: input.insecure,
    uptimeMs: input.uptimeMs,
    metrics: metrics(input),
  };
}
