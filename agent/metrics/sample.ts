/** Converts the agent's state to values for the metrics in table.ts. No IO. */

import type { ServerStatus } from 'bramble';
import type { Facts } from '../../problems/facts.ts';
import { LIMITS } from '../../problems/limits.ts';
import { faultTolerance } from '../../problems/rules/cluster.ts';
import { LEVEL_VALUES } from '../../problems/table.ts';
import { lockOf, titleOf } from '../../service-manager/records/names.ts';
import type { Unit } from '../../service-manager/status/facts.ts';
import type { Verdict } from '../../service-manager/status/verdicts.ts';
import type { ClusterView, ScenarioView } from '../api.ts';
import type { PiHealth } from '../collectors/pi.ts';
import type { RecipeMetrics } from '../collectors/recipe-metrics.ts';
import type { StatusMetrics } from '../collectors/status-metrics.ts';
import type { FaultValue } from './fault-values.ts';
import { problemValues } from './problem-values.ts';
import { METRICS, type Metric, type MetricName } from './table.ts';

export type Labels = Readonly<Record<string, string>>;

export interface Value {
  readonly labels: Labels;
  readonly value: number;
  /** Which part of a histogram this is. */
  readonly part?: 'bucket' | 'sum' | 'count';
}

export interface SampleInput {
  readonly isResponsive: boolean;
  /** The server's latest status. It is not exported while the server is unresponsive. */
  readonly status: ServerStatus | null;
  readonly numbers: StatusMetrics;
  readonly socketDrops: number | null;
  readonly faults: readonly FaultValue[];
  readonly scenario: ScenarioView | null;
  readonly pi: PiHealth;
  readonly isDiskReadOnly?: boolean;
  /** The gateway's metrics: null if it is unresponsive, absent if none is configured. */
  readonly gateway?: StatusMetrics | null;
  readonly units?: readonly Unit[];
  readonly recipes?: RecipeMetrics | null;
  readonly verdicts?: readonly Verdict[];
  readonly view?: Pick<ClusterView, 'backups' | 'otherServers'>;
  /** This node's name, and what the problems derive from. */
  readonly problems?: { readonly node: string; readonly facts: Facts };
}

export class Sample {
  readonly values = new Map<MetricName, Value[]>();

  /** A value of null is unknown, and is not exported. */
  put(name: MetricName, value: number | null, labels: Labels = {}): void {
    if (value === null) return;
    const values = this.values.get(name) ?? [];
    values.push({ labels, value });
    this.values.set(name, values);
  }

  /** Copies the server's buckets unchanged, because they are already cumulative. */
  putHistogram(name: MetricName, numbers: StatusMetrics, prefix: string): void {
    const count = numbers.get(`${prefix}.count`);
    if (count === null) return;
    const reported = numbers
      .withPrefix(`${prefix}.le.`)
      .map(([bound, value]) => [Number(bound) / 1_000, value] as const);
    const metric: Metric = METRICS[name];
    const buckets = (metric.buckets ?? []).map((bound): Value => {
      const value = reported.find(([upperBound]) => Math.abs(upperBound - bound) < 1e-9)?.[1] ?? 0;
      return { labels: { le: String(bound) }, value, part: 'bucket' };
    });
    this.values.set(name, [
      ...buckets,
      { labels: { le: '+Inf' }, value: count, part: 'bucket' },
      { labels: {}, value: (numbers.get(`${prefix}.sum`) ?? 0) / 1_000, part: 'sum' },
      { labels: {}, value: count, part: 'count' },
    ]);
  }
}

export function buildSample(input: SampleInput): Sample {
  const sample = new Sample();
  if (input.problems !== undefined) {
    const { facts, node } = input.problems;
    for (const { value, labels } of problemValues(facts, node)) sample.put('bramble_problem', value, labels);
    sample.put('bramble_fault_tolerance', faultTolerance(facts));
  }
  sample.put('bramble_server_up', input.isResponsive ? 1 : 0);
  if (input.isDiskReadOnly !== undefined) sample.put('bramble_disk_read_only', Number(input.isDiskReadOnly));
  if (input.isResponsive && input.status !== null) {
    putServer(sample, input.status, input.numbers);
    putPeers(sample, input.status, input.numbers);
    sample.put('bramble_socket_drops_total', input.socketDrops);
  }
  for (const { name, value, labels } of input.faults) sample.put(name, value, labels);
  putScenario(sample, input.scenario);
  putPi(sample, input.pi);
  if (input.gateway !== undefined) putGateway(sample, input.gateway);
  if (input.recipes) putRecipes(sample, input.recipes);
  for (const unit of input.units ?? []) if (unit.kind === 'address') putAddress(sample, unit);
  for (const { kind, name, rescue } of input.units ?? [])
    if (rescue)
      sample.put('bramble_service_rescue_start_timestamp_seconds', rescue.startedAt / 1_000, {
        kind,
        name,
      });
  for (const verdict of input.verdicts ?? []) putVerdict(sample, verdict);
  putTitles(sample, input);
  const { backups, otherServers = [] } = input.view ?? {};
  if (backups !== undefined) sample.put('bramble_backup_copies_ended', backups.haveCopiesEnded ? 1 : 0);
  for (const peer of new Set(otherServers.map(({ node }) => node)))
    sample.put('bramble_other_cluster_server', 1, { peer });
  return sample;
}

const ADDRESS_STATES = ['holder', 'standby', 'unhealthy', 'failed', 'stopped', 'unknown'] as const;

function putVerdict(
  sample: Sample,
  { level, alias: _, awaitsPrimary: __, crashes, failingDisks = [], stoppedMsAgo, ...labels }: Verdict,
): void {
  const { kind, name } = labels;
  sample.put('bramble_service_level', LEVEL_VALUES[level], labels);
  if (crashes !== undefined) sample.put('bramble_service_recent_crashes', crashes, { kind, name });
  if (stoppedMsAgo !== undefined)
    sample.put('bramble_service_stop_age_seconds', stoppedMsAgo / 1_000, { kind, name });
  for (const member of failingDisks) sample.put('bramble_service_disk_failing', 1, { kind, name, member });
}

/** Without a leader there are no verdicts, but this node still knows its own units. */
function putTitles(sample: Sample, { units = [], verdicts = [] }: SampleInput): void {
  const byLock = new Map<string, Labels>();
  for (const { kind, name, alias } of [...units, ...verdicts])
    if (alias !== undefined && (kind === 'address' || kind === 'election'))
      byLock.set(lockOf({ kind, name }), { kind, name, title: titleOf({ name, alias }) });
  for (const [lock, labels] of byLock) sample.put('bramble_service_info', 1, { ...labels, lock });
}

function putAddress(sample: Sample, { name: address, state, hasAddress, conflict, isPermanent }: Unit): void {
  sample.put('bramble_vip_conflict', conflict === undefined ? 0 : 1, { address });
  sample.put('bramble_vip_pinned', isPermanent && hasAddress ? 1 : 0, { address });
  sample.put('bramble_vip_held', hasAddress ? 1 : 0, { address });
  sample.put('bramble_vip_unhealthy', state === 'unhealthy' ? 1 : 0, { address });
  const current = hasAddress ? 'holder' : state === 'running' ? 'standby' : state;
  for (const each of ADDRESS_STATES)
    sample.put('bramble_vip_state', each === current ? 1 : 0, { address, state: each });
}

function putRecipes(sample: Sample, { consumers, jobs, folders, queues, omitted }: RecipeMetrics): void {
  for (const { name, savedMsAgo, isUnsaved } of folders) {
    sample.put('bramble_folder_save_age_seconds', savedMsAgo && savedMsAgo / 1_000, { name });
    sample.put('bramble_folder_unsaved', isUnsaved ? 1 : 0, { name });
  }
  for (const { log, name, lag } of consumers)
    sample.put('bramble_consumer_lag_records', lag, { log, consumer: name });
  for (const { name, lastSuccessAt, overdue } of jobs) {
    sample.put('bramble_job_last_success_timestamp_seconds', lastSuccessAt && lastSuccessAt / 1_000, {
      name,
    });
    sample.put('bramble_job_overdue', overdue ? 1 : 0, { name });
  }
  for (const { log, name, waiting, running, parked, workers } of queues) {
    for (const [state, count] of Object.entries({ waiting, running, parked }))
      sample.put('bramble_queue_jobs', count, { log, queue: name, state });
    sample.put('bramble_queue_workers', workers, { log, queue: name });
  }
  for (const [recipe, count] of Object.entries(omitted))
    sample.put('bramble_recipes_omitted', count, { recipe });
}

function putGateway(sample: Sample, numbers: StatusMetrics | null): void {
  sample.put('bramble_gateway_up', numbers === null ? 0 : 1);
  if (numbers === null) return;
  sample.put('bramble_gateway_connections', numbers.get('connections'));
  sample.put('bramble_gateway_streams', numbers.get('streams'));
  for (const outcome of ['ok', 'refused', 'unknown']) {
    sample.put('bramble_gateway_requests_total', numbers.get(`requests.${outcome}`), { outcome });
  }
  sample.put('bramble_gateway_readers_cut_total', numbers.get('readers_cut'));
  sample.put('bramble_gateway_connections_refused_total', numbers.get('connections_refused'));
}

const ROLES = ['leader', 'follower', 'candidate', 'learner'] as const;

/** Metrics that map to a single status metric of the server, with a unit conversion factor. */
const DIRECT_METRICS: readonly (readonly [MetricName, string, number])[] = [
  ['bramble_server_memory_bytes', 'memory_bytes', 1],
  ['bramble_server_loop_lag_seconds', 'loop_lag_ms', 0.001],
  ['bramble_leader_changes_total', 'leader_changes', 1],
  ['bramble_commit_index', 'commit_index', 1],
  ['bramble_applied_index', 'applied_index', 1],
  ['bramble_last_index', 'last_index', 1],
  ['bramble_snapshot_index', 'snapshot_index', 1],
  ['bramble_log_bytes', 'log_bytes', 1],
  ['bramble_snapshot_bytes', 'snapshot_bytes', 1],
  ['bramble_disk_stalled_seconds', 'disk_stalled_ms', 0.001],
  ['bramble_disk_written_bytes_total', 'disk_bytes_written', 1],
  ['bramble_disk_free_bytes', 'free_bytes', 1],
  ['bramble_disk_space_state', 'disk_space_state', 1],
  ['bramble_disk_check_age_seconds', 'disk_checked_ago_ms', 0.001],
  ['bramble_disk_damaged_records', 'damaged_records', 1],
  ['bramble_disk_repairs_total', 'disk_repairs', 1],
  ['bramble_sessions', 'sessions', 1],
  ['bramble_locks_held', 'grants', 1],
  ['bramble_lock_waiters', 'waiters', 1],
];

function putServer(sample: Sample, status: ServerStatus, numbers: StatusMetrics): void {
  const own = status.members.find(({ id }) => id === status.node);
  sample.put('bramble_server_info', 1, { version: status.version });
  sample.put('bramble_server_uptime_seconds', status.uptimeMs / 1_000);
  for (const role of ROLES) sample.put('bramble_server_role', own?.role === role ? 1 : 0, { role });
  sample.put('bramble_server_insecure', status.insecure ? 1 : 0);
  sample.put('bramble_term', status.term);
  sample.put('bramble_has_leader', status.leader === null ? 0 : 1);
  const voters = status.members.filter(({ voter }) => voter);
  sample.put('bramble_voters', voters.length);
  if (status.leader === status.node) {
    sample.put('bramble_voters_reachable', voters.filter(({ reachable }) => reachable).length);
  }
  for (const [name, number, factor] of DIRECT_METRICS) {
    const value = numbers.get(number);
    sample.put(name, value === null ? null : value * factor);
  }
  for (const [outcome, count] of numbers.withPrefix('proposals.')) {
    sample.put('bramble_proposals_total', count, { outcome });
  }
  for (const [table, used] of numbers.withPrefix('table_used.')) {
    sample.put('bramble_table_used', used, { table });
    sample.put('bramble_table_limit', numbers.get(`table_limit.${table}`), { table });
  }
  // The server omits counters that are still 0.
  sample.put('bramble_internal_errors_total', numbers.get('internal-errors') ?? 0);
  sample.put('bramble_lease_expiries_total', numbers.get('grant.expired') ?? 0);
  sample.put('bramble_late_appends_refused_total', numbers.get('append.refused') ?? 0);
  for (const state of ['answered', 'pending'])
    sample.put('bramble_repeated_requests_total', numbers.get(`repeated.${state}`) ?? 0, { state });
  sample.putHistogram('bramble_election_duration_seconds', numbers, 'election_ms');
  sample.putHistogram('bramble_request_duration_seconds', numbers, 'request_ms');
  sample.putHistogram('bramble_fsync_duration_seconds', numbers, 'fsync_ms');
  const refused = numbers.withPrefix('datagrams_refused.').reduce((sum, [, count]) => sum + count, 0);
  sample.put('bramble_datagrams_refused_total', refused);
  sample.put('bramble_socket_buffer_bytes', numbers.get('socket_buffer_in'), { direction: 'in' });
  sample.put('bramble_socket_buffer_bytes', numbers.get('socket_buffer_out'), { direction: 'out' });
}

const PEER_METRICS: readonly (readonly [MetricName, string])[] = [
  ['bramble_peer_datagram_bytes', 'peer_datagram_bytes'],
  ['bramble_peer_datagrams_sent_total', 'peer_sent'],
  ['bramble_peer_datagrams_received_total', 'peer_received'],
  ['bramble_peer_datagrams_lost_total', 'peer_lost'],
  ['bramble_peer_fragments_resent_total', 'peer_resent'],
  ['bramble_peer_datagrams_duplicated_total', 'peer_duplicated'],
  ['bramble_peer_datagrams_reordered_total', 'peer_reordered'],
];

function putPeers(sample: Sample, status: ServerStatus, numbers: StatusMetrics): void {
  for (const { id: peer } of status.members) {
    if (peer === status.node) continue;
    const silentMs = numbers.get(`peer_silent_ms.${peer}`);
    const reachable = silentMs !== null && silentMs < LIMITS.silence.heardMs;
    sample.put('bramble_peer_reachable', reachable ? 1 : 0, { peer });
    const roundTripMs = numbers.get(`peer_round_trip_ms.${peer}`);
    const roundTrip = reachable && roundTripMs !== null ? roundTripMs / 1_000 : null;
    sample.put('bramble_peer_round_trip_seconds', roundTrip, { peer });
    for (const [name, number] of PEER_METRICS) sample.put(name, numbers.get(`${number}.${peer}`), { peer });
  }
}

function putScenario(sample: Sample, scenario: ScenarioView | null): void {
  sample.put('bramble_scenario_running', scenario?.state === 'running' ? 1 : 0);
  if (scenario === null) return;
  for (const outcome of ['ok', 'refused', 'unknown'] as const) {
    // The label separates the lab's own clients from a scenario that runs beside them, since each counts from 0.
    const labels = { scenario: scenario.name, outcome };
    sample.put('bramble_scenario_operations_total', scenario.operations[outcome], labels);
  }
  sample.put('bramble_scenario_violations', scenario.violations);
  const { recoveredAfterMs } = scenario;
  sample.put(
    'bramble_scenario_recovery_seconds',
    recoveredAfterMs === null ? null : recoveredAfterMs / 1_000,
  );
}

function putPi(sample: Sample, { info, throttled }: PiHealth): void {
  if (info !== null) sample.put('bramble_pi_info', 1, { ...info });
  for (const { condition, now, times } of throttled) {
    sample.put('bramble_pi_throttled', now ? 1 : 0, { condition });
    sample.put('bramble_pi_throttled_total', times, { condition });
  }
}
