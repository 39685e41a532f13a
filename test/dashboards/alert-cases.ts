// For each alert, series on which it must fire and series on which it must stay quiet. Values are in promtool's
// notation: `a+bxn` is a, then n more, each b higher; `_` is a scrape without the series.

export interface AlertCase {
  readonly alert: string;
  /** The situation, for the failure message. */
  readonly when: string;
  readonly series: Readonly<Record<string, string>>;
  /** The time at which the alert is checked, counted from the first scrape. */
  readonly at: string;
  /** The labels and summary of each alert that must fire. If this is empty, the alert must stay quiet. */
  readonly expectedAlerts: readonly {
    readonly labels: Readonly<Record<string, string>>;
    readonly summary: string;
  }[];
}

export const SECONDS_BETWEEN_SCRAPES = 5;

const node = (id: string, more = ''): string => `{job="bramble",cluster="c",node="${id}"${more}}`;
const exporter = (id: string, more = ''): string => `{job="node",cluster="c",node="${id}"${more}}`;
const always = (value: number): string => `${value}+0x400`;
const NODES = ['n1', 'n2', 'n3', 'n4'];
const cluster = { cluster: 'c' };
const n1 = { cluster: 'c', node: 'n1' };

/** One series for each node. */
function each(name: string, values: readonly string[], more = ''): Record<string, string> {
  return Object.fromEntries(values.map((value, index) => [`${name}${node(NODES[index]!, more)}`, value]));
}

/** Three healthy nodes. */
const up = {
  ...each('up', Array(3).fill(always(1))),
  ...each('bramble_server_up', Array(3).fill(always(1))),
};
const voters = each('bramble_voters', Array(3).fill(always(3)));

/** A histogram that gains, with each scrape, `fast` syncs below 1 ms and `slow` syncs between 0.3 s and 1 s. */
function fsyncs(fast: number, slow: number): Record<string, string> {
  const rising = (count: number): string => `0+${count}x400`;
  return {
    [`bramble_fsync_duration_seconds_bucket${node('n1', ',le="0.001"')}`]: rising(fast),
    [`bramble_fsync_duration_seconds_bucket${node('n1', ',le="0.3"')}`]: rising(fast),
    [`bramble_fsync_duration_seconds_bucket${node('n1', ',le="1"')}`]: rising(fast + slow),
    [`bramble_fsync_duration_seconds_bucket${node('n1', ',le="+Inf"')}`]: rising(fast + slow),
  };
}

/** One table with a limit of 100 on each node. */
function table(name: string, used: readonly string[]): Record<string, string> {
  const label = `,table="${name}"`;
  const limits = used.map(() => always(100));
  return { ...each('bramble_table_used', used, label), ...each('bramble_table_limit', limits, label) };
}

/** The backup metrics of a node whose backups may be a minute old. */
function backups(id: string, location: string, timestamps: string): Record<string, string> {
  return {
    [`bramble_backup_last_success_timestamp_seconds${exporter(id, `,location="${location}"`)}`]: timestamps,
    [`bramble_backup_max_age_seconds${exporter(id)}`]: always(60),
  };
}

/** A machine with a full disk, a wrong clock, a hot CPU and under-voltage. */
function unhealthy(labels: string): Record<string, string> {
  return {
    [`node_filesystem_avail_bytes{${labels},fstype="ext4",mountpoint="/"}`]: always(1),
    [`node_filesystem_size_bytes{${labels},fstype="ext4",mountpoint="/"}`]: always(100),
    [`node_timex_sync_status{${labels}}`]: always(0),
    [`node_thermal_zone_temp{${labels},type="cpu-thermal"}`]: always(90),
    [`node_hwmon_in_lcrit_alarm_volts{${labels}}`]: always(1),
  };
}

export const ALERT_CASES: readonly AlertCase[] = [
  {
    alert: 'BrambleNoLeader',
    when: 'all servers are up and none knows a leader',
    series: { ...up, ...each('bramble_has_leader', Array(3).fill(always(0))) },
    at: '40s',
    expectedAlerts: [
      { labels: cluster, summary: 'Cluster c has no leader: it cannot grant locks or accept writes' },
    ],
  },
  {
    alert: 'BrambleNoLeader',
    when: 'all agents are down',
    series: each('up', Array(3).fill(always(0))),
    at: '40s',
    expectedAlerts: [
      { labels: cluster, summary: 'Cluster c has no leader: it cannot grant locks or accept writes' },
    ],
  },
  {
    alert: 'BrambleNoLeader',
    when: 'one node is cut off and the others have a leader',
    series: { ...up, ...each('bramble_has_leader', [always(0), always(1), always(1)]) },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleNoLeader',
    when: 'an election takes 20 seconds',
    series: { ...up, ...each('bramble_has_leader', Array(3).fill('1+0x4 0+0x3 1+0x100')) },
    at: '45s',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleTwoLeaders',
    when: 'two servers lead in term 5',
    series: {
      ...each('bramble_term', [always(5), always(5), always(5)]),
      ...each('bramble_server_role', [always(1), always(1), always(0)], ',role="leader"'),
    },
    at: '10s',
    expectedAlerts: [
      {
        labels: { ...cluster, term: '5' },
        summary: 'Cluster c has 2 leaders in term 5, which violates election safety',
      },
    ],
  },
  {
    alert: 'BrambleTwoLeaders',
    when: 'the leader of an older term has not yet learned of the newer one',
    series: {
      ...each('bramble_term', [always(5), always(6), always(6)]),
      ...each('bramble_server_role', [always(1), always(1), always(0)], ',role="leader"'),
    },
    at: '5m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleMajorityLost',
    when: 'two of three servers are down',
    series: {
      ...up,
      ...each('bramble_server_up', [always(1), always(0), always(0)]),
      ...each('bramble_voters', [always(3)]),
    },
    at: '40s',
    expectedAlerts: [
      {
        labels: cluster,
        summary:
          'Cluster c needs 1 more of its servers for a quorum; run sudo bramble doctor on a remaining node',
      },
    ],
  },
  {
    alert: 'BrambleMajorityLost',
    when: 'all servers are down',
    series: {
      ...up,
      ...each('bramble_server_up', Array(3).fill('1+0x3 0+0x400')),
      ...each('bramble_voters', Array(3).fill('3+0x3 stale')),
    },
    at: '1m',
    expectedAlerts: [
      {
        labels: cluster,
        summary:
          'Cluster c needs 2 more of its servers for a quorum; run sudo bramble doctor on a remaining node',
      },
    ],
  },
  {
    alert: 'BrambleMajorityLost',
    when: 'one of three servers is down',
    series: {
      ...up,
      ...voters,
      ...each('bramble_server_up', [always(1), always(1), always(0)]),
      ...each('bramble_voters_reachable', [always(2)]),
    },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleMajorityLost',
    when: 'two agents are down, but the leader reaches all three servers',
    series: {
      ...each('up', [always(1), always(0), always(0)]),
      ...each('bramble_server_up', [always(1)]),
      ...each('bramble_voters', [always(3)]),
      ...each('bramble_voters_reachable', [always(3)]),
    },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleNoToleranceLeft',
    when: 'the leader reaches two of three voters',
    series: { ...up, ...voters, ...each('bramble_voters_reachable', [always(2)]) },
    at: '70s',
    expectedAlerts: [{ labels: cluster, summary: 'Cluster c will lose quorum if one more server fails' }],
  },
  {
    alert: 'BrambleNoToleranceLeft',
    when: 'the leader reaches all voters',
    series: { ...up, ...voters, ...each('bramble_voters_reachable', [always(3)]) },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleNoToleranceLeft',
    when: 'a fourth server was removed, but still runs',
    series: {
      ...each('up', Array(4).fill(always(1))),
      ...each('bramble_has_leader', [always(1), always(1), always(1), always(0)]),
      ...each('bramble_voters', [always(3), always(3), always(3), always(4)]),
      ...each('bramble_voters_reachable', [always(3)]),
    },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleNoToleranceLeft',
    when: 'the cluster is one server, which never had any tolerance',
    series: {
      [`up${node('n1')}`]: always(1),
      [`bramble_voters${node('n1')}`]: always(1),
      [`bramble_voters_reachable${node('n1')}`]: always(1),
    },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleNodeDown',
    when: 'the agent is up and its server is down',
    series: { ...up, ...each('bramble_server_up', [always(0), always(1), always(1)]) },
    at: '70s',
    expectedAlerts: [{ labels: n1, summary: 'Node n1 of c is down' }],
  },
  {
    alert: 'BrambleNodeDown',
    when: 'the whole node is off',
    series: {
      ...each('up', [always(0), always(1), always(1)]),
      ...each('bramble_server_up', ['1+0x3 stale', always(1), always(1)]),
    },
    at: '90s',
    expectedAlerts: [{ labels: n1, summary: 'Node n1 of c is down' }],
  },
  {
    alert: 'BrambleNodeDown',
    when: 'a node restarts within 40 seconds',
    series: { ...up, ...each('bramble_server_up', ['1+0x3 0+0x7 1+0x100', always(1), always(1)]) },
    at: '55s',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleLeaderFlapping',
    when: 'there is another leader every two minutes',
    series: each(
      'bramble_leader_changes_total',
      Array(3).fill('0+0x23 1+0x23 2+0x23 3+0x23 4+0x23 5+0x23 6+0x60'),
    ),
    at: '15m',
    expectedAlerts: [{ labels: cluster, summary: 'Cluster c changed its leader 6 times in 15 minutes' }],
  },
  {
    alert: 'BrambleLeaderFlapping',
    when: 'one server restarts every minute and finds the same leader',
    series: each('bramble_leader_changes_total', [always(2), '0 1+0x10 '.repeat(15), always(2)]),
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleLeaderFlapping',
    when: 'an upgrade moves leadership three times',
    series: each('bramble_leader_changes_total', Array(3).fill('0+0x23 1+0x23 2+0x23 3+0x200')),
    at: '15m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleFollowerLagging',
    when: 'a follower stalls while the others commit',
    series: {
      ...each('bramble_commit_index', ['100+0x400', '100+50x400', '100+50x400']),
      ...each('bramble_applied_index', ['100+0x400', '100+50x400', '100+50x400']),
    },
    at: '2m',
    expectedAlerts: [
      { labels: n1, summary: 'Node n1 of c is more than ten seconds behind, by 1100 entries' },
    ],
  },
  {
    alert: 'BrambleFollowerLagging',
    when: 'a follower is always some seconds of heavy load behind',
    series: {
      ...each('bramble_commit_index', ['0+10000x400', '0+10000x400', '0+10000x400']),
      ...each('bramble_applied_index', ['0 0 0+10000x400', '0+10000x400', '0+10000x400']),
    },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleFsyncSlow',
    when: 'a tenth of all writes takes up to a second',
    series: fsyncs(9, 1),
    at: '5m',
    expectedAlerts: [{ labels: n1, summary: 'The disk of node n1 takes 930ms per fsync' }],
  },
  {
    alert: 'BrambleFsyncSlow',
    when: 'one write hangs',
    series: { [`bramble_disk_stalled_seconds${node('n1')}`]: '0+5x400' },
    at: '4m',
    expectedAlerts: [{ labels: n1, summary: 'The disk of node n1 takes 4m 0s per fsync' }],
  },
  {
    alert: 'BrambleFsyncSlow',
    when: 'one write in a thousand is slow',
    series: fsyncs(999, 1),
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleFsyncSlow',
    when: 'an SD card stalls once while there are almost no writes',
    series: {
      [`bramble_fsync_duration_seconds_bucket${node('n1', ',le="0.3"')}`]: '5+0x400',
      [`bramble_fsync_duration_seconds_bucket${node('n1', ',le="1"')}`]: '5+0x20 6+0x380',
      [`bramble_fsync_duration_seconds_bucket${node('n1', ',le="+Inf"')}`]: '5+0x20 6+0x380',
    },
    at: '5m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleUdpDrops',
    when: 'the kernel drops ten datagrams a second',
    series: { [`bramble_socket_drops_total${node('n1')}`]: '0+50x400' },
    at: '5m',
    expectedAlerts: [
      { labels: n1, summary: 'Node n1 drops 10 datagrams per second because its socket buffer is full' },
    ],
  },
  {
    alert: 'BrambleUdpDrops',
    when: 'one burst cost a hundred datagrams',
    series: { [`bramble_socket_drops_total${node('n1')}`]: '0+0x20 100+0x400' },
    at: '5m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleUnderVoltage',
    when: 'the firmware reports it',
    series: { [`bramble_pi_throttled${node('n1', ',condition="under-voltage"')}`]: always(1) },
    at: '10s',
    expectedAlerts: [{ labels: n1, summary: 'Node n1 reports under-voltage' }],
  },
  {
    alert: 'BrambleUnderVoltage',
    when: 'node_exporter shows the alarm in its own way',
    series: {
      [`node_hwmon_in_lcrit_alarm_volts${exporter('n1', ',chip="rpi",sensor="in0"')}`]: always(0.001),
    },
    at: '10s',
    expectedAlerts: [{ labels: n1, summary: 'Node n1 reports under-voltage' }],
  },
  {
    alert: 'BrambleUnderVoltage',
    when: 'it dipped between two scrapes',
    series: {
      [`bramble_pi_throttled${node('n1', ',condition="under-voltage"')}`]: always(0),
      [`bramble_pi_throttled_total${node('n1', ',condition="under-voltage"')}`]: '0+0x4 1+0x400',
    },
    at: '2m',
    expectedAlerts: [{ labels: n1, summary: 'Node n1 reports under-voltage' }],
  },
  {
    alert: 'BrambleUnderVoltage',
    when: 'only heat slows the processor down',
    series: {
      [`bramble_pi_throttled${node('n1', ',condition="under-voltage"')}`]: always(0),
      [`bramble_pi_throttled${node('n1', ',condition="temperature-limit"')}`]: always(1),
      [`bramble_pi_throttled_total${node('n1', ',condition="temperature-limit"')}`]: '0+1x400',
      [`node_hwmon_in_lcrit_alarm_volts${exporter('n1', ',chip="rpi",sensor="in0"')}`]: always(0),
    },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleTooHot',
    when: 'the processor is at 83 °C',
    series: { [`node_thermal_zone_temp${exporter('n1', ',type="cpu-thermal",zone="0"')}`]: always(83) },
    at: '130s',
    expectedAlerts: [{ labels: n1, summary: 'Node n1 is at 83 °C and is throttling' }],
  },
  {
    alert: 'BrambleTooHot',
    when: 'it is so for one minute',
    series: {
      [`node_thermal_zone_temp${exporter('n1', ',type="cpu-thermal",zone="0"')}`]: '83+0x12 75+0x400',
    },
    at: '130s',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleTooHot',
    when: 'a laptop among the nodes is at 86 °C, as laptops are',
    series: { [`node_thermal_zone_temp${exporter('n1', ',type="x86_pkg_temp",zone="0"')}`]: always(86) },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleClockUnsynchronised',
    when: 'no time server is found for 16 minutes',
    series: { [`node_timex_sync_status${exporter('n1')}`]: always(0) },
    at: '16m',
    expectedAlerts: [{ labels: n1, summary: 'The clock of node n1 is not synchronised' }],
  },
  {
    alert: 'BrambleClockUnsynchronised',
    when: 'a Pi without a clock finds the time ten minutes after its start',
    series: { [`node_timex_sync_status${exporter('n1')}`]: '0+0x120 1+0x300' },
    at: '16m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleStorageNearlyFull',
    when: 'bramble refuses appends',
    series: { [`bramble_disk_space_state${node('n1')}`]: always(1) },
    at: '70s',
    expectedAlerts: [
      { labels: n1, summary: 'A disk of node n1 is nearly full; run sudo bramble doctor there' },
    ],
  },
  {
    alert: 'BrambleStorageNearlyFull',
    when: 'the root has a twentieth left',
    series: {
      [`node_filesystem_avail_bytes${exporter('n1', ',fstype="ext4",mountpoint="/"')}`]: always(5e8),
      [`node_filesystem_size_bytes${exporter('n1', ',fstype="ext4",mountpoint="/"')}`]: always(1e10),
    },
    at: '70s',
    expectedAlerts: [
      { labels: n1, summary: 'A disk of node n1 is nearly full; run sudo bramble doctor there' },
    ],
  },
  {
    alert: 'BrambleStorageNearlyFull',
    when: "a media disk beside bramble's is full",
    series: {
      [`node_filesystem_avail_bytes${exporter('n1', ',fstype="ext4",mountpoint="/srv/media"')}`]: always(5e8),
      [`node_filesystem_size_bytes${exporter('n1', ',fstype="ext4",mountpoint="/srv/media"')}`]: always(1e10),
    },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleStorageNearlyFull',
    when: 'only a file system in memory is full',
    series: {
      [`node_filesystem_avail_bytes${exporter('n1', ',fstype="tmpfs",mountpoint="/run"')}`]: always(0),
      [`node_filesystem_size_bytes${exporter('n1', ',fstype="tmpfs",mountpoint="/run"')}`]: always(1e8),
      [`bramble_disk_space_state${node('n1')}`]: always(0),
    },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleTableNearlyFull',
    when: 'an import fills the idempotency keys, and the other tables have room',
    series: {
      ...each('bramble_has_leader', [always(1), always(1)]),
      ...table('idempotency-keys', ['0+25x3 99+0x100', '0+25x3 98+0x100']),
      ...table('keys', [always(80), always(80)]),
    },
    at: '60s',
    expectedAlerts: [
      {
        labels: { ...cluster, table: 'idempotency-keys' },
        summary: 'Table idempotency-keys of cluster c is at 99% of its limit',
      },
    ],
  },
  {
    alert: 'BrambleTableNearlyFull',
    when: 'only a server that is cut off still has a full table',
    series: {
      ...each('bramble_has_leader', [always(1), always(0)]),
      ...table('sessions', [always(5), always(100)]),
    },
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleInternalErrors',
    when: 'one request fails on one node',
    series: each('bramble_internal_errors_total', ['0+0x4 1+0x100', always(0)]),
    at: '40s',
    expectedAlerts: [{ labels: n1, summary: 'Node n1 of c failed a request with an internal error' }],
  },
  {
    alert: 'BrambleInternalErrors',
    when: 'the last error was long ago, and the server has restarted since',
    series: each('bramble_internal_errors_total', ['0+0x4 3+0x100 0+0x100']),
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleGatewayDown',
    when: 'one of two gateways is down',
    series: each('bramble_gateway_up', [always(0), always(1)]),
    at: '70s',
    expectedAlerts: [{ labels: n1, summary: 'The gateway of node n1 is down' }],
  },
  {
    alert: 'BrambleGatewayDown',
    when: 'a node has no gateway',
    series: up,
    at: '10m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleFaultOverdue',
    when: 'a delay should have ended half a minute ago',
    series: {
      [`bramble_fault_expires_seconds${node('n1', ',kind="delay",peer="n2",direction="out",hand="tc"')}`]:
        '0-5x6',
    },
    at: '30s',
    expectedAlerts: [
      {
        labels: { ...n1, kind: 'delay', peer: 'n2' },
        summary: 'An injected fault (delay) on node n1 is still active after its deadline',
      },
    ],
  },
  {
    alert: 'BrambleFaultOverdue',
    when: 'a fault ends on time',
    series: {
      [`bramble_fault_expires_seconds${node('n1', ',kind="delay",peer="n2",direction="out",hand="tc"')}`]:
        '20-5x4 stale',
    },
    at: '60s',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleVipUnheld',
    when: 'the holder dies, and no standby takes over',
    series: each('bramble_vip_held', [always(0), always(0), '1 stale'], ',address="10.0.0.53"'),
    at: '2m',
    expectedAlerts: [
      {
        labels: { ...cluster, address: '10.0.0.53' },
        summary: 'No node of c reports holding the virtual address 10.0.0.53; run sudo bramble doctor',
      },
    ],
  },
  {
    alert: 'BrambleVipUnheld',
    when: 'a standby takes over',
    series: each('bramble_vip_held', [always(0), '0 0 1x100', '1 stale'], ',address="10.0.0.53"'),
    at: '2m',
    expectedAlerts: [],
  },
  ...[1, 0].map((isHolderUnhealthy) => ({
    alert: 'BrambleVipLastResort',
    when: `the holder is ${isHolderUnhealthy ? 'unhealthy' : 'healthy'}, and the other nodes are unhealthy`,
    series: {
      ...each('bramble_vip_held', [always(1), always(0), always(0)], ',address="10.0.0.53"'),
      ...each(
        'bramble_vip_unhealthy',
        [always(isHolderUnhealthy), always(1), always(1)],
        ',address="10.0.0.53"',
      ),
    },
    at: '2m',
    expectedAlerts: [
      {
        labels: { ...cluster, address: '10.0.0.53', node: 'n1' },
        summary:
          'No node of c passes the health check of 10.0.0.53, so n1 holds it as a last resort; run sudo bramble check-health 10.0.0.53 there',
      },
    ].slice(0, isHolderUnhealthy),
  })),
  {
    alert: 'BrambleJobOverdue',
    when: 'two gateways report an overdue job, and the third is down',
    series: each('bramble_job_overdue', [always(1), always(1), '0 stale'], ',name="report"'),
    at: '2m',
    expectedAlerts: [
      {
        labels: { ...cluster, name: 'report' },
        summary: 'Periodic job report of c has not succeeded in time',
      },
    ],
  },
  {
    alert: 'BrambleJobOverdue',
    when: 'only a gateway with a wrong clock reports it',
    series: each('bramble_job_overdue', [always(0), always(0), always(1)], ',name="report"'),
    at: '2m',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleFolderNotSaved',
    when: 'the saves of two folders fail, of which one has none, and a third is only unchanged',
    series: {
      ...each('bramble_folder_unsaved', [always(1)], ',name="mqtt"'),
      ...each('bramble_folder_save_age_seconds', [always(300)], ',name="mqtt"'),
      ...each('bramble_folder_unsaved', [always(1)], ',name="new"'),
      ...each('bramble_folder_unsaved', [always(0)], ',name="still"'),
      ...each('bramble_folder_save_age_seconds', [always(90_000)], ',name="still"'),
    },
    at: '3m',
    expectedAlerts: Object.entries({ mqtt: 'its last save is 5m 0s old', new: 'it has no save' }).map(
      ([name, age]) => ({
        labels: { ...cluster, name },
        summary: `Changes to the folder of ${name} in c are not saved, and ${age}; bramble status shows why`,
      }),
    ),
  },
  {
    alert: 'BrambleFolderNotSaved',
    when: 'saves fail for a minute',
    series: each('bramble_folder_unsaved', ['1x11 0x100'], ',name="mqtt"'),
    at: '2m30s',
    expectedAlerts: [],
  },
  {
    alert: 'BrambleBackupTooOld',
    when: 'local backups continue, but no node has copied one for too long',
    series: { ...backups('n1', 'local', '0+5x400'), ...backups('n1', 'remote', always(0)) },
    at: '20m',
    expectedAlerts: [
      {
        labels: { ...cluster, location: 'remote' },
        summary: 'Cluster c has no recent remote backup; run sudo bramble doctor',
      },
    ],
  },
  {
    alert: 'BrambleBackupTooOld',
    when: 'the backups of one node fail, and those of another continue',
    series: { ...backups('n1', 'local', always(0)), ...backups('n2', 'local', '0+5x400') },
    at: '20m',
    expectedAlerts: [],
  },
  ...[1, 0].map((hasEnded) => ({
    alert: 'BrambleBackupNotCopied',
    when: hasEnded ? 'the copying node has been replaced' : 'a node copies backups',
    series: each('bramble_backup_copies_ended', [`${hasEnded}x400`, `${hasEnded}x400`, '0x400']),
    at: '20m',
    expectedAlerts: [
      {
        labels: cluster,
        summary:
          'No node of c copies backups to another machine any more; run sudo bramble auto-backup enable --copy-to on one',
      },
    ].slice(0, hasEnded),
  })),
  ...[1, 0].map((lasts) => ({
    alert: 'BrambleTwoClusters',
    when: lasts ? 'a former member runs the old cluster' : 'its data is set aside at once',
    series: each(
      'bramble_other_cluster_server',
      Array(3).fill(lasts ? always(1) : '1 1 stale'),
      ',peer="n4"',
    ),
    at: '2m',
    expectedAlerts: [
      {
        labels: { ...cluster, peer: 'n4' },
        summary: 'Node n4 runs a second cluster beside c, as after a restore; run sudo bramble doctor',
      },
    ].slice(0, lasts),
  })),
  ...['BrambleStorageNearlyFull', 'BrambleClockUnsynchronised', 'BrambleTooHot', 'BrambleUnderVoltage'].map(
    (alert) => ({
      alert,
      when: 'the same Prometheus scrapes unhealthy machines that are not bramble nodes',
      series: { ...unhealthy('job="node",instance="nas"'), ...unhealthy('job="k3s",cluster="k",node="k1"') },
      at: '20m',
      expectedAlerts: [],
    }),
  ),
];
