// Every PromQL expression of the dashboards and alerts. Each is defined once, so that a graph and its alert cannot
// diverge. Dashboards query the selected cluster or node; alerts query every cluster.
//
// Every result has the label `cluster`. Per-node results also have the label `node`.

import { RULES_LOADED } from '../agent/metrics/table.ts';
import { faultStates, injected } from './faults.ts';
import { RECORDED_SYMPTOM } from './metrics.ts';
import { cutsAmongFollowers, networkExpressions, reachabilityExpressions } from './network.ts';
import { type Promql, promqlFor, type Scope } from './promql.ts';
import { stallExpressions } from './stalls.ts';

export const CLUSTER_SCOPE: Scope = {
  matchers: 'cluster="$cluster"',
  window: '$__rate_interval',
  period: '$__range',
  interval: '$__interval',
};

export const NODE_SCOPE: Scope = { ...CLUSTER_SCOPE, matchers: 'cluster="$cluster",node="$node"' };

export const ALERT_SCOPE: Scope = { matchers: '', window: '5m', period: '15m', interval: '5s' };

const DISKS = 'device=~"mmcblk[0-9]+|sd[a-z]+|vd[a-z]+|nvme[0-9]+n[0-9]+"';
/** The file systems of the OS and of bramble's data. Others, such as a full media disk, are ignored. */
const OWN_DISKS = 'fstype=~"ext4|btrfs|xfs|f2fs",mountpoint=~"/|/var|/var/lib|/var/lib/bramble"';
/** The name of the timeline's row for the problems of no node. A node's name has no space. */
export const WHOLE_CLUSTER = 'whole cluster';
const ROLE_CODES = { leader: 4, follower: 3, candidate: 2, learner: 1 } as const;

/**
 * Adds an empty series for each missing node. Grafana assigns colours by position, so this keeps the other nodes'
 * colours stable.
 */
export function withMissingNodes({ matchers }: Scope, expression: string): string {
  const nodes = `max by (cluster, node) (up{${[matchers, 'job="bramble"'].filter(Boolean).join(',')}})`;
  return `${expression} or on (cluster, node) 0 * ${nodes} / 0`;
}

/** Expressions for what the rules produce: the firing alerts and the recorded symptoms. */
function alertExpressions(promql: Promql) {
  const { series, byCluster, byNode, highest, zero } = promql;
  const alerts = `max by (cluster, alertname, node) (${highest(series('ALERTS', 'alertstate="firing"'))})`;
  /** 0, or -1 if Prometheus does not evaluate the rules, so that no alert can fire. */
  const quiet = `(0 * ${byCluster('max', series(RULES_LOADED))} or ${zero} - 1)`;
  return {
    alerts,
    /** Each node's worst symptom since the previous point. While the rules record none, a single row is -1. */
    symptoms: `${byNode('max', highest(series(RECORDED_SYMPTOM)))} or on (cluster) label_replace(${zero} - 1, "node", "${WHOLE_CLUSTER}", "", "")`,
    /** Recorded as RULES_LOADED. */
    rulesLoaded: `${zero} + 1`,
    /**
     * The number of alerts that are firing now. A one-day graph would be too coarse to show one that has just started.
     */
    alertsNow: `${byCluster('count', series('ALERTS', 'alertstate="firing"'))} or ${quiet}`,
    /** Includes a row for the time in which no alert fires. */
    alertRows: `${alerts} or label_replace(${quiet} unless on (cluster) (${alerts}), "alertname", "No alert", "", "")`,
  };
}

const serversWithoutAgent = ({ series, byNode, byPeer }: Promql): string =>
  `${byNode('max', series('up', 'job="bramble"'))} == 0 and ${byPeer(series('bramble_peer_reachable'))} == 1`;

/** The number of voters, and how many of them are up. */
function quorumExpressions(promql: Promql) {
  const { series, byCluster, nodeUp, zero } = promql;
  /**
   * The number of voters according to servers that have a leader, because a removed server that is still running has a
   * stale configuration. Without a leader, any server's value is used. If no server responds, it is the number of
   * scrape targets.
   */
  const voters = `(${[
    byCluster(
      'max',
      `${series('bramble_voters')} and on (cluster, node) ${series('bramble_has_leader')} == 1`,
    ),
    byCluster('max', series('bramble_voters')),
    byCluster('count', series('up', 'job="bramble"')),
  ].join(' or ')})`;
  const majority = `(floor(${voters} / 2) + 1)`;
  const reachable = byCluster('max', series('bramble_voters_reachable'));
  const following = `${series('bramble_server_role', 'role="follower"')} == 1 and on (cluster, node) ${series('bramble_has_leader')} == 1`;
  /** Only the leader's agent reports the reachable voters. If it is down, the followers show that a quorum exists. */
  const estimated = `${byCluster('count', following)} + ${byCluster('count', serversWithoutAgent(promql))}`;
  const spare = `((${reachable} or ${estimated} or ${zero}) - ${majority})`;
  const counted = (nodes: string): string => `(${byCluster('count', nodes)} or ${zero})`;
  const { stalledDisks, writesStalled } = stallExpressions(promql);
  const cannotWrite = counted(
    `(${series('bramble_disk_read_only')} == 1 or on (cluster, node) ${stalledDisks}) and on (cluster, node) ${series('bramble_has_leader')} == 1 unless on (cluster, node) ${series('bramble_server_role', 'role="learner"')} == 1`,
  );
  const unreachable = `${voters} - ${reachable}`;
  const unheard = counted(
    `${series('bramble_peer_reachable')} == 0 and on (cluster, node) ${series('bramble_server_role', 'role="leader"')} == 1`,
  );
  /**
   * A voter that cannot store a new term never replies to that term's leader. The leader hears it, but already counts it
   * as unreachable, so it must not be subtracted twice.
   */
  const reachableButCannotWrite = `clamp_min(${cannotWrite} - (${unreachable} - ${unheard} > 0 or ${zero}), 0)`;
  /**
   * A new leader needs links to a majority. So cut links cost one failure once a majority of the voters has one, and a
   * second once one more voter than that has two. With seven or more voters, further ones are not counted.
   */
  const [firstCut, secondCut] = [0, 1].map(
    (cuts) => `(${counted(`${cutsAmongFollowers(promql)} > ${cuts}`)} >= bool ${majority} + ${cuts})`,
  );
  const tolerance = `-${writesStalled} or clamp_min(${spare} - ${reachableButCannotWrite} - ${firstCut} - ${secondCut}, -1)`;
  return {
    /** How many more voters can fail before quorum is lost; -1 if it is already lost. */
    tolerance,
    /**
     * How many more servers a quorum needs. There is no result while a leader reports a quorum, because agents can be
     * down while their servers work.
     */
    majorityMissing: `(${majority} - ${byCluster('sum', nodeUp)} > 0) unless on (cluster) (${spare} >= 0)`,
    voters,
    nodeUp,
  };
}

/** Leaders, roles and terms. */
function roleExpressions(promql: Promql) {
  const { series, byNode, highest, median, zero, period, interval } = promql;
  const leader = `${byNode('max', series('bramble_server_role', 'role="leader"'))} == 1`;
  /** 4 leader, 3 follower, 2 candidate, 1 learner, 0 down. */
  const role = byNode(
    'sum',
    [
      ...Object.entries(ROLE_CODES).map(
        ([name, code]) => `${code} * ${series('bramble_server_role', `role="${name}"`)}`,
      ),
      `0 * ${series('up', 'job="bramble"')}`,
    ].join(' or '),
  );
  const upThroughout = byNode('min', `min_over_time(${series('bramble_server_up')}[${interval}])`);
  const paused = byNode('max', highest(series('bramble_fault_expires_seconds', 'kind="pause"')));
  const withoutAgent = serversWithoutAgent(promql);
  return {
    /** 0 for each node whose agent is down, while other servers still hear its server. */
    withoutAgent,
    /** One series: the leader's, or 0 for a node called `none`. */
    leader: `${leader} or label_replace(${zero} unless on (cluster) (${leader}), "node", "none", "", "")`,
    /**
     * Like `role` above, but also 0 if the server was down at any time since the previous point. It is -1 during an
     * injected pause, and -2 if only the agent is down.
     */
    role: `0 * ${paused} - 1 or (${withoutAgent}) - 2 or ${role} * on (cluster, node) ${upThroughout} or ${role}`,
    /** The number of leaders per term, with the label `term`. */
    leadersInTerm: `count_values by (cluster) ("term", ${series('bramble_term')} and on (cluster, node) (${series('bramble_server_role', 'role="leader"')} == 1))`,
    term: byNode('max', series('bramble_term')),
    /** The median across nodes, because a node in a restart loop counts the same leader again after each start. */
    leaderChanges: median(`increase(${series('bramble_leader_changes_total')}[${period}])`),
  };
}

/** The log's progress, and the clients' requests and locks. */
function requestExpressions(promql: Promql) {
  const { series, rate, byCluster, byNode, quantile, highest, median, zero } = promql;
  const knowsLeader = `(${byCluster('max', series('bramble_has_leader'))} or ${zero})`;
  const requestP99 = quantile(0.99, 'cluster', 'bramble_request_duration_seconds_bucket');
  return {
    knowsLeader,
    /** The median across nodes, because a restarted node counts all entries again while it catches up. */
    commitRate: `${median(rate('bramble_commit_index'))} or ${byCluster('max', series('bramble_server_up'))} == 0`,
    /**
     * Entries committed ten seconds ago and not yet applied. Nodes are scraped at different times, so comparing current
     * values would always show some lag under load.
     */
    lag: `clamp_min(${byCluster('max', `${series('bramble_commit_index')} offset 10s`)} - on (cluster) group_right () ${byNode('max', series('bramble_applied_index'))}, 0)`,
    proposals: `sum by (cluster, outcome) (${rate('bramble_proposals_total')})`,
    requestMedian: quantile(0.5, 'cluster', 'bramble_request_duration_seconds_bucket'),
    requestP99,
    /**
     * -1 without a leader and -3 while writes have stalled, because earlier measurements are then misleading. -2 if there
     * were no requests.
     */
    requestP99Now: `-3 * ${stallExpressions(promql).writesStalled} or (${requestP99}) and on (cluster) ${knowsLeader} == 1 or (${knowsLeader} == 0) - 1 or (${byCluster('sum', rate('bramble_request_duration_seconds_count'))} == 0) - 2`,
    locksHeld: byCluster('max', series('bramble_locks_held')),
    lockWaiters: byCluster('max', highest(series('bramble_lock_waiters'))),
    sessions: byCluster('max', series('bramble_sessions')),
    leaseExpiries: byCluster('max', rate('bramble_lease_expiries_total')),
    lateAppendsRefused: byCluster('max', rate('bramble_late_appends_refused_total')),
    /** Retransmitted requests per second, with the label `state`. */
    repeatedRequests: `sum by (cluster, state) (${rate('bramble_repeated_requests_total')})`,
  };
}

/** Errors that a client cannot avoid: full tables and server bugs. */
function limitExpressions(promql: Promql) {
  const { series, byNode, window } = promql;
  const share = `${series('bramble_table_used')} / ${series('bramble_table_limit')}`;
  return {
    /**
     * The used fraction of each table. Only servers with a leader count: the others may be partitioned or removed, with
     * stale tables.
     */
    tableUse: `max by (cluster, table) (${share} and on (cluster, node) ${series('bramble_has_leader')} == 1)`,
    internalErrors: byNode('sum', `increase(${series('bramble_internal_errors_total')}[${window}])`),
  };
}

/** fsync latency, free space and wear. */
function diskExpressions(promql: Promql) {
  const { series, rate, byCluster, byNode, quantile, window, period } = promql;
  const fsyncP99 = quantile(0.99, 'cluster, node', 'bramble_fsync_duration_seconds_bucket');
  const cardWrites = series('node_disk_written_bytes_total', 'device=~"mmcblk[0-9]+"');
  const cardRate = byNode('max', `rate(${cardWrites}[${period}])`);
  const diskState = byCluster('max', series('bramble_disk_space_state'));
  const { stalledDisks, slowDisks } = stallExpressions(promql);
  const diskReadOnly = `(${byNode('max', series('bramble_disk_read_only'))} == 1)`;
  const isMeasured = byCluster('max', rate('bramble_fsync_duration_seconds_bucket', 'le="+Inf"'));
  return {
    /** The worst of the cluster's disks: 4 stalled, 3 read-only, 2 full, 1 slow, 0 fine. */
    disks: `3 * ${byCluster('max', diskReadOnly)} or 4 * ${byCluster('group', stalledDisks)} or 0 * (${diskState} > 0) + 2 or ${byCluster('group', slowDisks)} or 0 * ${diskState} and ${isMeasured}`,
    diskReadOnly,
    fsyncP99,
    /** The number of fsyncs slower than 0.3 s. With few writes, a single one would dominate the p99. */
    fsyncsSlow: `${byNode('sum', `increase(${series('bramble_fsync_duration_seconds_bucket', 'le="+Inf"')}[${window}])`)} - ${byNode('sum', `increase(${series('bramble_fsync_duration_seconds_bucket', 'le="0.3"')}[${window}])`)}`,
    fsyncBuckets: `sum by (le) (increase(${series('bramble_fsync_duration_seconds_bucket')}[${window}]))`,
    diskStalled: byNode('max', series('bramble_disk_stalled_seconds')),
    diskFree: byNode('min', series('bramble_disk_free_bytes')),
    diskFull: byNode('max', series('bramble_disk_space_state')),
    /** The free fraction of the node's fullest disk. */
    storageFree: byNode(
      'min',
      `${series('node_filesystem_avail_bytes', OWN_DISKS)} / ${series('node_filesystem_size_bytes', OWN_DISKS)}`,
    ),
    writtenPerDay: `sum by (cluster, node, device) (${rate('node_disk_written_bytes_total', DISKS)}) * 86400`,
    /**
     * Years until the SD card reaches its rated endurance, at the period's average write rate. -1 without an SD card,
     * since that rating says nothing about other disks, and -2 without writes.
     */
    cardLifeYears: `$endurance * 1e12 / (${cardRate} * 86400 * 365 > 0) or 0 * ${cardRate} - 2 or 0 * ${byNode('max', series('node_boot_time_seconds'))} - 1 unless ${byNode('max', cardWrites)}`,
  };
}

/** Boards, their power, processors, memory and clocks. */
function machineExpressions(promql: Promql) {
  const { series, rate, byNode, highest, window, period } = promql;
  const firmware = (condition: string): string =>
    byNode('max', highest(series('bramble_pi_throttled', `condition${condition}`)));
  return {
    /** 2 under-voltage, 1 throttled for another reason, 0 neither. */
    firmwareState: `2 * (${firmware('="under-voltage"')} == 1) or ${firmware('!="under-voltage"')}`,
    /**
     * One series per node, with the full display text in the label `board`. Grafana has no fallback for a missing name.
     */
    board: `label_join(max by (cluster, node, model, data) (${series('bramble_pi_info')}), "board", ", data on ", "model", "data") or on (cluster, node) ${[
      ['== 1', 'no Raspberry Pi'],
      ['== 0', 'unknown'],
    ]
      .map(
        ([comparison, text]) =>
          `label_replace(${byNode('max', series('up', 'job="bramble"'))} ${comparison}, "board", "${text}", "", "")`,
      )
      .join(' or ')}`,
    uptime: `time() - ${byNode('max', series('node_boot_time_seconds'))}`,
    serverUptime: byNode('max', series('bramble_server_uptime_seconds')),
    restarts: byNode('max', `resets(${series('bramble_server_uptime_seconds')}[${period}])`),
    temperature: byNode('max', series('node_thermal_zone_temp')),
    // Only small boards have this sensor. A laptop's sensors have other names, and 86 °C is usual there.
    boardTemperature: byNode('max', series('node_thermal_zone_temp', 'type="cpu-thermal"')),
    /** 1 while the firmware slows the CPU. */
    throttling: byNode('max', series('bramble_pi_throttled', 'condition!="under-voltage"')),
    frequency: byNode('avg', series('node_cpu_scaling_frequency_hertz')),
    throttled: `max by (cluster, node, condition) (${highest(series('bramble_pi_throttled'))})`,
    /** node_exporter shows this alarm as 0.001, so any value above 0 counts. */
    underVoltage: byNode(
      'max',
      `${series('bramble_pi_throttled', 'condition="under-voltage"')} or ceil(${series('node_hwmon_in_lcrit_alarm_volts')})`,
    ),
    /** The number of under-voltage events, including those that start and end between two scrapes. */
    underVoltageTimes: byNode(
      'sum',
      `increase(${series('bramble_pi_throttled_total', 'condition="under-voltage"')}[${window}])`,
    ),
    cpuUsed: `1 - ${byNode('avg', rate('node_cpu_seconds_total', 'mode="idle"'))}`,
    memoryUsed: `1 - ${byNode('max', series('node_memory_MemAvailable_bytes'))} / ${byNode('max', series('node_memory_MemTotal_bytes'))}`,
    serverMemory: byNode('max', series('bramble_server_memory_bytes')),
    pressureCpu: byNode('max', rate('node_pressure_cpu_waiting_seconds_total')),
    pressureIo: byNode('max', rate('node_pressure_io_waiting_seconds_total')),
    pressureMemory: byNode('max', rate('node_pressure_memory_waiting_seconds_total')),
    loopLag: byNode('max', highest(series('bramble_server_loop_lag_seconds'))),
    clockError: byNode('max', series('node_timex_maxerror_seconds')),
    clockSynchronised: byNode('max', series('node_timex_sync_status')),
  };
}

/** The HTTP gateways. */
function gatewayExpressions(promql: Promql) {
  const { series, rate, byNode } = promql;
  return {
    gatewayUp: byNode('max', series('bramble_gateway_up')),
    gatewayRequests: `sum by (cluster, node, outcome) (${rate('bramble_gateway_requests_total')})`,
    gatewayConnections: byNode('max', series('bramble_gateway_connections')),
    gatewayStreams: byNode('max', series('bramble_gateway_streams')),
  };
}

/** Injected faults, and the scenarios that inject them. */
function faultExpressions(promql: Promql) {
  const { series, rate, byCluster, highest, median, window, period, interval } = promql;
  /** 0 while an agent reports. Without any, nothing is known about faults. */
  const none = `0 * (${byCluster('max', series('up', 'job="bramble"'))} == 1)`;
  // A fault that was cleared before its first scrape appears as a new series of zeros.
  const recent = (selector: string): string =>
    `(${highest(selector)} > 0 or (${highest(selector)} unless ${selector} offset ${interval}) + 1)`;
  const fault = faultStates(promql, recent);
  const elections = (part: 'sum' | 'count'): string =>
    `increase(${series(`bramble_election_duration_seconds_${part}`)}[${window}])`;
  /** The median across nodes, because a partitioned node stays leaderless while the others have a leader. */
  const leaderless = `${median(elections('sum'))} / (${median(elections('count'))} > 0)`;
  const orNone = (faults: string): string =>
    `${faults} or label_replace(${none} unless on (cluster) (${faults}), "kind", "No fault", "", "")`;
  return {
    /** The label `link` says where a fault acts: `n1 ↔ all`, `n1 ← n2`, or `n1` if it acts on no link. */
    fault,
    /** Includes a row that is 0 while there is no fault. */
    faultRows: orNone(fault),
    /** Like `faultRows`, but without the faults that ended since the previous point. */
    faultsNow: orNone(faultStates(promql, (selector) => `(${selector} > 0)`)),
    faultExpires: `min by (cluster, node, kind, peer) (${series('bramble_fault_expires_seconds')})`,
    injectedDelay: injected(promql, 'delay_seconds'),
    injectedLoss: injected(promql, 'loss_ratio'),
    faultPackets: `sum by (cluster, kind) (${rate('bramble_fault_packets_total')})`,
    scenarioOperations: `sum by (cluster, outcome) (${rate('bramble_scenario_operations_total')})`,
    clientSuccess: `${byCluster('sum', rate('bramble_scenario_operations_total', 'outcome="ok"'))} / (${byCluster('sum', rate('bramble_scenario_operations_total'))} > 0)`,
    recovery: byCluster('max', series('bramble_scenario_recovery_seconds')),
    leaderless,
    /** The median over time. In a mean, one outage without a quorum would outweigh many elections. */
    leaderlessOverPeriod: `quantile_over_time(0.5, (${leaderless})[${period}:${interval}])`,
    violations: byCluster('max', series('bramble_scenario_violations')),
  };
}

/** Every gateway reports the consumers, queues and periodic jobs of the whole cluster. */
function recipeExpressions({ series }: Promql) {
  return {
    consumerLag: `max by (cluster, log, consumer) (${series('bramble_consumer_lag_records')})`,
    queueJobs: `max by (cluster, log, queue, state) (${series('bramble_queue_jobs')})`,
    queueWorkers: `max by (cluster, log, queue) (${series('bramble_queue_workers')})`,
    /** 1 only if all gateways report the job as overdue, because each compares with its own clock. */
    jobOverdue: `min by (cluster, name) (${series('bramble_job_overdue')})`,
    folderSaveAge: `min by (cluster, name) (${series('bramble_folder_save_age_seconds')})`,
    folderUnsaved: `min by (cluster, name) (${series('bramble_folder_unsaved')})`,
  };
}

/** Every agent reports the rows of `bramble status`. One without a gateway knows fewer problems, so the worst counts. */
function serviceExpressions({ series }: Promql) {
  const byHolder = (inner: string): string => `max by (cluster, kind, name, holder) (${inner})`;
  const held = byHolder(series('bramble_service_level', 'holder!=""'));
  const starting = series('bramble_service_level', 'state="starting"');
  const stopAge = `max by (cluster, kind, name) (${series('bramble_service_stop_age_seconds')})`;
  const rescueAge = `max by (cluster, kind, name, node) (time() - ${series('bramble_service_rescue_start_timestamp_seconds')})`;
  const rescued = byHolder(`label_join(0 * ${rescueAge} + 1, "holder", "", "node")`);
  const onlyStarting = `(${held} == 0 and ${byHolder(starting)})`;
  return {
    serviceLevel: (matchers = ''): string =>
      `max by (cluster, kind, name, state) (${series('bramble_service_level', matchers)})`,
    /** The level of its row. Without a problem, -1 while it starts, and -2 during a stop. */
    serviceHolder: `(${onlyStarting} - 1 or (${held} == 0 and on (cluster, kind, name) ${stopAge}) - 2 or ${held} or ${rescued})`,
    stopAge,
    rescueAge,
    serviceStarting: `group by (cluster, kind, name) (${starting})`,
    serviceStillStarting: `(${onlyStarting} and ${byHolder(`${starting} offset 30s`)} and ${byHolder(`${starting} offset 1m`)})`,
    serviceCrashes: `max by (cluster, kind, name) (${series('bramble_service_recent_crashes')})`,
    /** Its label `node` is the node with that disk. */
    serviceDiskFailing: `max by (cluster, kind, name, node) (label_join(max by (cluster, kind, name, member) (${series('bramble_service_disk_failing')}), "node", "", "member"))`,
    /** Adds the label `title`. `by` says how `inner` names a service: by `address`, by its lock in `name`, or by `kind` and `name`. */
    titled(inner: string, by: 'address' | 'lock' | 'row'): string {
      const label = by === 'address' ? 'address' : 'name';
      const keys = by === 'row' ? 'cluster, kind, name' : `cluster, ${label}`;
      const info = `label_join(${series('bramble_service_info')}, "${label}", "", "${by === 'lock' ? 'lock' : 'name'}")`;
      // The agents disagree while a change is rolled out, and a join needs a single match.
      const joined = `(${inner}) * on (${keys}) group_left (title) topk by (${keys}) (1, ${info})`;
      return `(${joined} or on (${keys}) label_join(${inner}, "title", "", "${label}"))`;
    },
    /** Gives a series about an address the labels of its row. */
    asAddressRow: (inner: string): string =>
      `label_replace(label_join(group by (cluster, address) (${inner}), "name", "", "address"), "kind", "address", "", "")`,
  };
}

/** Virtual addresses, from the nodes on which their units are enabled. */
function addressExpressions({ series }: Promql) {
  const byCandidate = (inner: string): string => `max by (cluster, address, node) (${inner})`;
  const held = byCandidate(series('bramble_vip_held'));
  const vipHolders = `sum by (cluster, address) (${series('bramble_vip_held')})`;
  const vipNodes = (state: string): string =>
    `(${byCandidate(series('bramble_vip_state', `state="${state}"`))} == 1)`;
  const vipLastResort = `(${held} == 1 and ${byCandidate(series('bramble_vip_unhealthy'))} == 1)`;
  const standbys = vipNodes('standby');
  return {
    vipHolders,
    vipNodes,
    vipLastResort,
    vipConflict: `${byCandidate(series('bramble_vip_conflict'))} == 1`,
    vipPinned: `${byCandidate(series('bramble_vip_pinned'))} == 1`,
    vipWithoutStandby: `${vipHolders} > 0 unless on (cluster, address) ${standbys}`,
    /**
     * 1 holder, or 7 as a last resort; 0 while no node holds the address; otherwise 2 standby, 3 unhealthy, 4 failed,
     * 5 stopped, 6 unknown.
     */
    vipRole: [
      `7 * ${vipLastResort}`,
      `${held} == 1`,
      `${held} and on (cluster, address) ${vipHolders} == 0`,
      ...[standbys, ...['unhealthy', 'failed', 'stopped'].map(vipNodes)].map(
        (nodes, at) => `${at + 2} * ${nodes}`,
      ),
      `${held} + 6`,
    ].join(' or '),
  };
}

/** Every node makes backups of the whole cluster, so the newest one counts. */
function backupExpressions({ series, byCluster }: Promql) {
  const backupAge = `time() - max by (cluster, location) (${series('bramble_backup_last_success_timestamp_seconds')})`;
  const backupAgeMax = byCluster('min', series('bramble_backup_max_age_seconds'));
  return {
    backupAge,
    backupAgeMax,
    copiesEnded: `${byCluster('max', series('bramble_backup_copies_ended'))} == 1`,
    /** A restore can leave such servers behind. */
    otherServers: `max by (cluster, peer) (${series('bramble_other_cluster_server')})`,
    backupTooOld: `${backupAge} > bool on (cluster) group_left () ${backupAgeMax}`,
  };
}

/** All expressions within one scope. */
export function expressions(scope: Scope) {
  const promql = promqlFor(scope);
  return {
    ...alertExpressions(promql),
    ...quorumExpressions(promql),
    ...roleExpressions(promql),
    ...requestExpressions(promql),
    ...limitExpressions(promql),
    ...reachabilityExpressions(promql),
    ...networkExpressions(promql),
    ...diskExpressions(promql),
    ...stallExpressions(promql),
    ...machineExpressions(promql),
    ...gatewayExpressions(promql),
    ...faultExpressions(promql),
    ...recipeExpressions(promql),
    ...addressExpressions(promql),
    ...serviceExpressions(promql),
    ...backupExpressions(promql),
  };
}
