/** Builds a server's status for `bramble status`, including the metrics that the agent exports. */

import { STALL_LIMIT_MS } from '../base/timeouts.ts';
import type { Member } from '../raft/configuration.ts';
import type { MemberStatus, ServerStatus } from '../wire/client-messages.ts';
import type { Replica } from './replica/replica.ts';
import type { ServerOptions } from './server-options.ts';
import { histogramMetrics, type MetricSample } from './telemetry.ts';

interface BriefStatusInput extends ServerOptions {
  readonly replica: Replica;
  readonly uptimeMs: number;
}

export interface StatusInput extends BriefStatusInput {
  /** Metrics from the server's other components. */
  readonly samples: readonly MetricSample[];
}

/** The upper bounds of the storage's fsync latency histogram (`syncBuckets`). Its last bucket is unbounded. */
const SYNC_BOUNDS_MS = [0.1, 0.3, 1, 3, 10, 30, 100, 300, 1_000, 3_000, 10_000];
const SPACE_STATES = ['ok', 'low', 'full'] as const;

/** Returns 'ok', or the worst problem in words. Programs read each from its metric (problems/ailments.ts). */
function health(input: StatusInput): string {
  if (input.replica.isStopping) return 'shutting down';
  if (input.samples.some(([name, value]) => name === 'disk_read_only' && value === 1))
    return 'disk read-only: this server cannot vote or store a write';
  if (input.replica.raft.leader === null) return 'no leader';
  const { obstacle } = input.replica.versionFloor;
  if (obstacle !== null) return `not serving: ${obstacle}`;
  if (input.storage.space === 'full') return 'disk full: nothing can be written; make room';
  if (input.storage.space === 'low') return 'disk nearly full: appends are refused; make room';
  if (input.storage.stalledMs > STALL_LIMIT_MS)
    return `disk stalled for ${Math.round(input.storage.stalledMs)} ms`;
  return 'ok';
}

function metrics(input: StatusInput): { name: string; value: number }[] {
  const { storage, endpoint, replica } = input;
  const { machine, raft } = replica;
  const { syncBuckets: counts, syncMsSum: sum } = storage.counters;
  const samples: MetricSample[] = [
    ...input.samples,
    ...replica.peers.metrics(),
    ...replica.repair.metrics(),
    ['election_timeout_ms', raft.electionTimeoutMs],
    ['lasting_sync_ms', raft.health.syncMs],
    ['cluster_version', raft.configuration.version],
    ['cluster_version_max', raft.versionMax],
    ...histogramMetrics('fsync_ms', SYNC_BOUNDS_MS, { counts, sum }),
    ['loop_lag_ms', replica.lagMs],
    ['disk_stalled_ms', storage.stalledMs],
    ['disk_space_state', SPACE_STATES.indexOf(storage.space)],
    ['snapshot_bytes', storage.counters.snapshotBytes],
    ['applied_index', replica.appliedIndex],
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
    ['term', raft.term],
    ['is_leader', raft.role === 'leader' ? 1 : 0],
    ['has_leader', raft.leader === null ? 0 : 1],
    ['datagrams_sent', endpoint.counters.datagramsSent],
    ['datagrams_received', endpoint.counters.datagramsReceived],
    ['network_bytes_sent', endpoint.counters.bytesSent],
    ['network_bytes_received', endpoint.counters.bytesReceived],
    ['fragments_resent', endpoint.counters.fragmentsResent],
  ];
  if (replica.isStopping) samples.push(['stopping', 1]);
  if (raft.leader !== null && replica.versionFloor.obstacle !== null) samples.push(['not_serving', 1]);
  if (replica.writeStallMs > STALL_LIMIT_MS) samples.push(['write_stall_ms', replica.writeStallMs]);
  // Reported as metrics because the fields of a status are fixed, and its metrics are not.
  for (const { table, used, limit } of machine.usage)
    samples.push([`table_used.${table}`, used], [`table_limit.${table}`, limit]);
  for (const [reason, count] of Object.entries(endpoint.counters.refused))
    samples.push([`datagrams_refused.${reason}`, count]);
  for (const [reason, count] of Object.entries(endpoint.counters.dropped))
    samples.push([`messages_dropped.${reason}`, count]);
  return samples.map(([name, value]) => ({ name, value }));
}

/** A leader knows the progress of every member. A follower knows only its own, and which member is the leader. */
function memberStatus(input: BriefStatusInput, member: Member): MemberStatus {
  const { raft, appliedIndex } = input.replica;
  const { node: id, address, voter } = member;
  if (id === input.node) {
    const role = raft.role === 'pre-candidate' ? 'candidate' : raft.role;
    const { commitIndex, durableIndex } = raft;
    return {
      id,
      address: input.address,
      role,
      voter,
      commitIndex,
      appliedIndex,
      durableIndex,
      reachable: true,
    };
  }
  const progress = raft.progress(id);
  const role =
    id === raft.leader ? 'leader' : voter ? (progress === null ? 'unknown' : 'follower') : 'learner';
  const durableIndex = progress?.matchIndex ?? 0;
  // This is an estimate: the follower learns the commit index with the next heartbeat at the latest.
  const commitIndex = Math.min(durableIndex, raft.commitIndex);
  const reachable =
    progress === null
      ? id === raft.leader
      : progress.repliedRound > 0 && raft.liveness(id, input.clock.now()) !== 'down';
  return { id, address, role, voter, commitIndex, appliedIndex: commitIndex, durableIndex, reachable };
}

export function buildStatus(input: StatusInput): ServerStatus {
  return { ...buildBriefStatus(input), health: health(input), metrics: metrics(input) };
}

/** A status without health and metrics, which fits one datagram. */
export function buildBriefStatus(input: BriefStatusInput): ServerStatus {
  const { raft } = input.replica;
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
    health: '',
    insecure: input.insecure,
    uptimeMs: input.uptimeMs,
    metrics: [],
  };
}
