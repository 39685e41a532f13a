// The PromQL expressions of the dashboards' measurements. What counts as a problem is in problems.ts.
//
// Every result has the label `cluster`. Per-node results also have the label `node`.

import { RULES_LOADED } from '../agent/metrics/table.ts';
import { faultStates, injected } from './faults.ts';
import { RECORDED_SYMPTOM } from './metrics.ts';
import { networkExpressions } from './network.ts';
import { labelled, type Promql, promqlFor, type Scope } from './promql.ts';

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
export function withMissingNodes(scope: Scope, expression: string): string {
  const { byNode, agentUp } = promqlFor(scope);
  return `${expression} or on (cluster, node) 0 * ${byNode('max', agentUp)} / 0`;
}

/** Expressions for what the rules produce: the firing alerts and the recorded symptoms. */
function alertExpressions({ recorded, byCluster, byNode, zero }: Promql) {
  const alerts = `max by (cluster, alertname, node) (${recorded('ALERTS', 'alertname=~"Bramble.*",alertstate="firing"')})`;
  /** 0, or -1 if Prometheus does not evaluate the rules, so that no alert can fire. */
  const quiet = `(0 * ${byCluster('max', recorded(RULES_LOADED))} or ${zero} - 1)`;
  return {
    alerts,
    /** Each node's worst symptom since the previous point. While the rules record none, a single row is -1. */
    symptoms: `${byNode('max', recorded(RECORDED_SYMPTOM))} or on (cluster) ${labelled(`${zero} - 1`, { node: WHOLE_CLUSTER })}`,
    /** Includes a row for the time in which no alert fires. */
    alertRows: `${alerts} or on (cluster) ${labelled(quiet, { alertname: 'No alert' })}`,
  };
}

/** 0 for each node whose agent is down, while other servers still hear its server. */
const withoutAgent = ({ agentUpThroughout, lowest, byNode, byPeer }: Promql): string =>
  `(${byNode('max', agentUpThroughout)} == 0 and ${byPeer(lowest('bramble_peer_reachable'))} == 1)`;

/** How many voters are up, as far as Prometheus can count them. */
function quorumExpressions(promql: Promql) {
  const { series, agentUp, byCluster, nodeUp } = promql;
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
    byCluster('count', agentUp),
  ].join(' or ')})`;
  const majority = `(floor(${voters} / 2) + 1)`;
  const hasLeader = `${series('bramble_has_leader')} == 1`;
  return {
    /** How many voters more than a majority the leader reaches, or else how many run. */
    spareVoters: `(${byCluster('max', series('bramble_voters_reachable'))} or ${byCluster('count', `${nodeUp} == 1 or ${withoutAgent(promql)}`)}) - ${majority}`,
    /**
     * How many more servers a quorum needs. There is no result while a server has a leader, because agents can be down
     * while their servers work.
     */
    majorityMissing: `(${majority} - ${byCluster('sum', nodeUp)} > 0 unless on (cluster) ${hasLeader})`,
    nodeUp,
  };
}

/** Leaders, roles and terms. */
function roleExpressions(promql: Promql) {
  const { series, highest, lowest, agentUp, agentUpThroughout, byNode, zero } = promql;
  const leader = `${byNode('max', series('bramble_server_role', 'role="leader"'))} == 1`;
  /** 4 leader, 3 follower, 2 candidate, 1 learner, 0 down. */
  const role = byNode(
    'sum',
    [
      ...Object.entries(ROLE_CODES).map(
        ([name, code]) => `${code} * ${series('bramble_server_role', `role="${name}"`)}`,
      ),
      `0 * ${agentUp}`,
    ].join(' or '),
  );
  const serverDown = `${byNode('min', lowest('bramble_server_up'))} == 0`;
  const agentDown = `${byNode('max', agentUpThroughout)} == 0`;
  const paused = byNode('max', highest('bramble_fault_expires_seconds', 'kind="pause"'));
  return {
    withoutAgent: withoutAgent(promql),
    /** One series: the leader's, or 0 for a node called `none`. */
    leader: `${leader} or on (cluster) ${labelled(zero, { node: 'none' })}`,
    /**
     * Like `role` above, but also 0 if the server was down at any time since the previous point. It is -1 during an
     * injected pause, and -2 if only the agent is down.
     */
    role: `0 * ${paused} - 1 or ${serverDown} or ${withoutAgent(promql)} - 2 or ${agentDown} or ${role}`,
    /** The number of leaders per term, with the label `term`. */
    leadersInTerm: `count_values by (cluster) ("term", ${series('bramble_term')} and on (cluster, node) (${series('bramble_server_role', 'role="leader"')} == 1))`,
    term: byNode('max', series('bramble_term')),
  };
}

/** The log's progress, and the clients' requests and locks. */
function requestExpressions(promql: Promql) {
  const { raw, series, rate, byCluster, byNode, quantile, highest, median, zero } = promql;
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
    lag: `clamp_min(${byCluster('max', `${raw('bramble_commit_index')} offset 10s and ${series('bramble_commit_index')}`)} - on (cluster) group_right () ${byNode('max', series('bramble_applied_index'))}, 0)`,
    proposals: `sum by (cluster, outcome) (${rate('bramble_proposals_total')})`,
    requestMedian: quantile(0.5, 'cluster', 'bramble_request_duration_seconds_bucket'),
    requestP99,
    /** -1 without a leader, because earlier measurements are then misleading. -2 if there were no requests. */
    requestP99Now: `(${requestP99}) and on (cluster) ${knowsLeader} == 1 or (${knowsLeader} == 0) - 1 or (${byCluster('sum', rate('bramble_request_duration_seconds_count'))} == 0) - 2`,
    locksHeld: byCluster('max', series('bramble_locks_held')),
    lockWaiters: byCluster('max', highest('bramble_lock_waiters')),
    sessions: byCluster('max', series('bramble_sessions')),
    leaseExpiries: byCluster('max', rate('bramble_lease_expiries_total')),
    lateAppendsRefused: byCluster('max', rate('bramble_late_appends_refused_total')),
    /** Retransmitted requests per second, with the label `state`. */
    repeatedRequests: `sum by (cluster, state) (${rate('bramble_repeated_requests_total')})`,
  };
}

/** Errors that a client cannot avoid: full tables and server bugs. */
function limitExpressions(promql: Promql) {
  const { raw, series, byNode, window } = promql;
  const share = `${series('bramble_table_used')} / ${series('bramble_table_limit')}`;
  return {
    /**
     * The used fraction of each table. Only servers with a leader count: the others may be partitioned or removed, with
     * stale tables.
     */
    tableUse: `max by (cluster, table) (${share} and on (cluster, node) ${series('bramble_has_leader')} == 1)`,
    internalErrors: byNode('sum', `increase(${raw('bramble_internal_errors_total')}[${window}])`),
  };
}

/** fsync latency, free space and wear. */
function diskExpressions(promql: Promql) {
  const { raw, series, rate, byNode, quantile, window, period } = promql;
  const cardWrites = raw('node_disk_written_bytes_total', 'device=~"mmcblk[0-9]+"');
  const cardRate = byNode('max', `rate(${cardWrites}[${period}])`);
  return {
    fsyncP99: quantile(0.99, 'cluster, node', 'bramble_fsync_duration_seconds_bucket'),
    fsyncBuckets: `sum by (le) (increase(${raw('bramble_fsync_duration_seconds_bucket')}[${window}]))`,
    diskCheckAge: byNode('max', series('bramble_disk_check_age_seconds')),
    diskDamage: byNode('max', series('bramble_disk_damaged_records')),
    diskRepairs: byNode('max', series('bramble_disk_repairs_total')),
    diskFree: byNode('min', series('bramble_disk_free_bytes')),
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
  const { raw, series, agentUp, rate, byNode, highest, period } = promql;
  /** node_exporter shows this alarm as 0.001, so any value above 0 counts. */
  const voltageAlarm = `ceil(${series('node_hwmon_in_lcrit_alarm_volts')})`;
  const firmware = (condition: string): string =>
    byNode('max', highest('bramble_pi_throttled', `condition${condition}`));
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
          `label_replace(${byNode('max', agentUp)} ${comparison}, "board", "${text}", "", "")`,
      )
      .join(' or ')}`,
    uptime: `time() - ${byNode('max', series('node_boot_time_seconds'))}`,
    serverUptime: byNode('max', series('bramble_server_uptime_seconds')),
    restarts: byNode('max', `resets(${raw('bramble_server_uptime_seconds')}[${period}])`),
    temperature: byNode('max', series('node_thermal_zone_temp')),
    // Only small boards have this sensor. A laptop's sensors have other names, and 86 °C is usual there.
    boardTemperature: byNode('max', series('node_thermal_zone_temp', 'type="cpu-thermal"')),
    /** 1 while the firmware slows the CPU. */
    throttling: byNode('max', series('bramble_pi_throttled', 'condition!="under-voltage"')),
    frequency: byNode('avg', series('node_cpu_scaling_frequency_hertz')),
    throttled: `max by (cluster, node, condition) (${highest('bramble_pi_throttled')})`,
    voltageAlarm: byNode('max', voltageAlarm),
    underVoltage: byNode(
      'max',
      `${series('bramble_pi_throttled', 'condition="under-voltage"')} or ${voltageAlarm}`,
    ),
    cpuUsed: `1 - ${byNode('avg', rate('node_cpu_seconds_total', 'mode="idle"'))}`,
    memoryUsed: `1 - ${byNode('max', series('node_memory_MemAvailable_bytes'))} / ${byNode('max', series('node_memory_MemTotal_bytes'))}`,
    serverMemory: byNode('max', series('bramble_server_memory_bytes')),
    pressureCpu: byNode('max', rate('node_pressure_cpu_waiting_seconds_total')),
    pressureIo: byNode('max', rate('node_pressure_io_waiting_seconds_total')),
    pressureMemory: byNode('max', rate('node_pressure_memory_waiting_seconds_total')),
    loopLag: byNode('max', highest('bramble_server_loop_lag_seconds')),
    clockError: byNode('max', series('node_timex_maxerror_seconds')),
    clockSynchronised: byNode('max', series('node_timex_sync_status')),
  };
}

/** The HTTP gateways. */
function gatewayExpressions(promql: Promql) {
  const { series, lowest, agentUpThroughout, rate, byNode } = promql;
  const gatewayUp = byNode('min', lowest('bramble_gateway_up'));
  return {
    /** -1 while the agent is down. */
    gatewayUp: `${gatewayUp} == 0 or (${byNode('max', agentUpThroughout)} == 0) - 1 or ${gatewayUp}`,
    gatewayRequests: `sum by (cluster, node, outcome) (${rate('bramble_gateway_requests_total')})`,
    gatewayConnections: byNode('max', series('bramble_gateway_connections')),
    gatewayStreams: byNode('max', series('bramble_gateway_streams')),
  };
}

/** Injected faults, and the scenarios that inject them. */
function faultExpressions(promql: Promql) {
  const { raw, series, agentUp, rate, byCluster, highest, median, window, period, interval } = promql;
  /** 0 while an agent reports. Without any, nothing is known about faults. */
  const none = `0 * (${byCluster('max', agentUp)} == 1)`;
  const state = 'bramble_fault_requested_state';
  // A fault that was cleared before its first scrape appears as a new series of zeros.
  const recent = (matchers: string): string =>
    `(${highest(state, matchers)} > 0 or (${highest(state, matchers)} unless ${raw(state, matchers)} offset ${interval}) + 1)`;
  const fault = faultStates(recent);
  const elections = (part: 'sum' | 'count'): string =>
    `increase(${raw(`bramble_election_duration_seconds_${part}`)}[${window}])`;
  /** The median across nodes, because a partitioned node stays leaderless while the others have a leader. */
  const leaderless = `${median(elections('sum'))} / (${median(elections('count'))} > 0)`;
  const orNone = (faults: string): string =>
    `${faults} or on (cluster) ${labelled(none, { kind: 'No fault' })}`;
  return {
    /** The label `link` says where a fault acts: `n1 ↔ all`, `n1 ← n2`, or `n1` if it acts on no link. */
    fault,
    /** Includes a row that is 0 while there is no fault. */
    faultRows: orNone(fault),
    /** Like `faultRows`, but without the faults that ended since the previous point. */
    faultsNow: orNone(faultStates((matchers) => `(${series(state, matchers)} > 0)`)),
    injectedDelay: injected(promql, 'delay_seconds'),
    injectedLoss: injected(promql, 'loss_ratio'),
    faultPackets: `sum by (cluster, kind) (${rate('bramble_fault_packets_total')})`,
    scenarioOperations: `sum by (cluster, outcome) (${rate('bramble_scenario_operations_total')})`,
    clientSuccess: `${byCluster('sum', rate('bramble_scenario_operations_total', 'outcome="ok"'))} / (${byCluster('sum', rate('bramble_scenario_operations_total'))} > 0)`,
    recovery: byCluster('max', series('bramble_scenario_recovery_seconds')),
    leaderless,
    /** The median over time. In a mean, one outage without a quorum would outweigh many elections. */
    leaderlessOverPeriod: `quantile_over_time(0.5, (${leaderless})[${period}:${interval ?? '$__interval'}])`,
    violations: byCluster('max', series('bramble_scenario_violations')),
  };
}

/** Every gateway reports the consumers, queues and periodic jobs of the whole cluster. */
function recipeExpressions({ series, highest, agentUpThroughout }: Promql) {
  const overdue = highest('bramble_job_overdue');
  return {
    consumerLag: `max by (cluster, log, consumer) (${series('bramble_consumer_lag_records')})`,
    queueJobs: `max by (cluster, log, queue, state) (${series('bramble_queue_jobs')})`,
    queueWorkers: `max by (cluster, log, queue) (${series('bramble_queue_workers')})`,
    /** 1 only if all gateways that could be read report the job as overdue, because each compares with its own clock. */
    jobOverdue: `min by (cluster, name) (${overdue} and on (cluster, node) ${agentUpThroughout} == 1) or max by (cluster, name) (${overdue})`,
    folderSaveAge: `min by (cluster, name) (${series('bramble_folder_save_age_seconds')})`,
  };
}

/** Every agent reports the rows of `bramble status`. One without a gateway knows fewer problems, so the worst counts. */
function serviceExpressions({ series, highest }: Promql) {
  const byHolder = (inner: string): string => `max by (cluster, kind, name, holder) (${inner})`;
  const held = byHolder(highest('bramble_service_level', 'holder!=""'));
  const starting = series('bramble_service_level', 'state="starting"');
  const stopAge = `max by (cluster, kind, name) (${series('bramble_service_stop_age_seconds')})`;
  const rescueAge = `max by (cluster, kind, name, node) (time() - ${series('bramble_service_rescue_start_timestamp_seconds')})`;
  const rescued = byHolder(`label_join(0 * ${rescueAge} + 1, "holder", "", "node")`);
  const onlyStarting = `(${held} == 0 and ${byHolder(starting)})`;
  return {
    /** The level of its row. Without a problem, -1 while it starts, and -2 during a stop. */
    serviceHolder: `(${onlyStarting} - 1 or (${held} == 0 and on (cluster, kind, name) ${stopAge}) - 2 or ${held} or ${rescued})`,
    stopAge,
    rescueAge,
    /** Adds the label `title`. `by` says how `inner` names a service: by `address`, by its lock in `name`, or by `kind` and `name`. */
    titled(inner: string, by: 'address' | 'lock' | 'row'): string {
      const label = by === 'address' ? 'address' : 'name';
      const keys = by === 'row' ? 'cluster, kind, name' : `cluster, ${label}`;
      const info = `label_join(${series('bramble_service_info')}, "${label}", "", "${by === 'lock' ? 'lock' : 'name'}")`;
      // The agents disagree while a change is rolled out, and a join needs a single match.
      const joined = `(${inner}) * on (${keys}) group_left (title) topk by (${keys}) (1, ${info})`;
      return `(${joined} or on (${keys}) label_join(${inner}, "title", "", "${label}"))`;
    },
  };
}

/** Virtual addresses, from the nodes on which their units are enabled. */
function addressExpressions({ raw, series, highest, highestOf, agentUp, agentUpThroughout }: Promql) {
  const byCandidate = (inner: string): string => `max by (cluster, address, node) (${inner})`;
  const held = byCandidate(series('bramble_vip_held'));
  const holders = `sum by (cluster, address) (${raw('bramble_vip_held')} unless on (cluster, node) ${agentUp} == 0)`;
  const inState = (state: string): string =>
    `(${byCandidate(highest('bramble_vip_state', `state="${state}"`))} == 1)`;
  return {
    /**
     * 0 while no node holds the address; 1 holder, or 7 as a last resort; otherwise 2 standby, 3 unhealthy, 4 failed,
     * 5 stopped, 6 unknown. Of the states since the previous point, the worst counts.
     */
    vipRole: [
      `0 * ${held} and on (cluster, address) ${highestOf(`${holders} == 0`, '10s')}`,
      `7 * (${held} == 1 and ${byCandidate(highest('bramble_vip_unhealthy'))} == 1)`,
      `4 * ${inState('failed')}`,
      `3 * ${inState('unhealthy')}`,
      `5 * ${inState('stopped')}`,
      `0 * ${held} + 6 and on (cluster, node) ${agentUpThroughout} == 0`,
      `${held} == 1`,
      `2 * ${inState('standby')}`,
      `${held} + 6`,
    ].join(' or '),
  };
}

/** Every node makes backups of the whole cluster, so the newest one counts. */
function backupExpressions({ raw, series, highestOf, byCluster, interval }: Promql) {
  // A graph may read old samples, since an old time of a backup is still true.
  const read = interval === null ? series : raw;
  const age = `time() - max by (cluster, location) (${read('bramble_backup_last_success_timestamp_seconds')})`;
  const ageMax = byCluster('min', read('bramble_backup_max_age_seconds'));
  return { backupTooOld: highestOf(`${age} > bool on (cluster) group_left () ${ageMax}`, '1m') };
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
    ...networkExpressions(promql),
    ...diskExpressions(promql),
    ...machineExpressions(promql),
    ...gatewayExpressions(promql),
    ...faultExpressions(promql),
    ...recipeExpressions(promql),
    ...addressExpressions(promql),
    ...serviceExpressions(promql),
    ...backupExpressions(promql),
  };
}
