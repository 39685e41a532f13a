/**
 * Every problem that bramble reports, in the order in which a list shows those of one level. The agent's metric,
 * `status`, `doctor`, the console, the dashboard, the alerts and the runbook all derive from this table. A row has one
 * rule in rules/, or an expression in dashboards/ if PromQL decides it.
 */

import { LIMITS } from './limits.ts';
import {
  BY_PROMQL,
  EVERYWHERE,
  failure,
  IN_COMMANDS,
  type Level,
  OUTSIDE_GRAFANA,
  type Place,
  pages,
  type Row,
  warning,
  warns,
} from './row.ts';

export type { Alert, Level, Place, Row, Surface } from './row.ts';

/** The value of the metric `bramble_problem`. */
export const LEVEL_VALUES: Readonly<Record<Level, number>> = { ok: 0, warning: 1, failure: 2 };

const WRITES_STALLED = pages('BrambleWritesStalled', 0);
const NODE_DOWN = warns('BrambleNodeDown', 60, 'node');
const NODE_UNREACHABLE = warns('BrambleNodeUnreachable', 60, 'node');
const NODE_CRASHING = warns('BrambleNodeCrashing', 0, 'node');
const STORAGE_NEARLY_FULL = warns('BrambleStorageNearlyFull', 60, 'node');
const TABLE_NEARLY_FULL = warns('BrambleTableNearlyFull', 30, 'table');
const FSYNC_SLOW = {
  ...warns('BrambleFsyncSlow', 120, 'node'),
  threshold: `The p99 of the syncs in 5 minutes exceeds ${LIMITS.disk.alertMs} ms and more than two took over 300 ms, or an operation has been in flight for ${LIMITS.disk.alertStalledMs / 1_000} s.`,
};

const DOCTOR_THERE = 'run sudo bramble doctor on {node}';
const SEE_STATUS = 'bramble status shows why, and what to do';
const CHECK_NETWORK = 'check the cable, the switch port and the firewall of {node}';
const CHECK_LINK = 'check the cables, the switch and the firewalls between {node} and {peer}';
const CHECK_CPU =
  'find the busy program with top on {node}, and check there for swapping and for a CPU limit';
const CHECK_DISK =
  'read the disk’s errors with sudo dmesg on {node}, and look for another program that writes much';
const MAKE_ROOM =
  'delete files on {node}, or free bramble’s own data with bramble log trim. To see what takes the space, run there:\n  sudo du -xh /var | sort -h | tail';
const FREE_TABLE = 'bramble doctor names what fills the table, and how to free it';
const SEE_UNIT = 'see why on {node}:\n  journalctl -u bramble-vip@{address}';
const CHECK_HEALTH =
  'repair the service on {node}. To see why the check fails, run there:\n  sudo bramble check-health {address}';

/** What clients notice, whatever the cause. */
const OF_CLUSTER = {
  'two-leaders': {
    ...failure('second cluster', 'Two leaders in one term', '{cluster}'),
    threshold: 'Two servers lead in the same term.',
    sentence: 'cluster {cluster} has two leaders in term {term}, which violates election safety',
    remedy: 'stop the clients, keep the data directories and the journals, and report the bug',
    alert: pages('BrambleTwoLeaders', 0, 'term'),
    ...BY_PROMQL,
  },
  'no-leader': {
    ...failure('no leader', 'No leader', '{cluster}'),
    threshold: 'No server knows a leader.',
    sentence: 'the cluster has no leader, so it cannot grant locks or accept writes',
    remedy: 'a majority of the members must be running and able to reach each other',
    alert: pages('BrambleNoLeader', 30),
    ...EVERYWHERE,
  },
  'majority-lost': {
    ...failure('no leader', 'Majority is lost', '{cluster}'),
    threshold: 'There is no leader, and no majority of the voters runs.',
    sentence: 'too few servers run for a quorum',
    remedy: 'start the other nodes. If they are lost for good, run sudo bramble doctor on a remaining node',
    alert: pages('BrambleMajorityLost', 30),
    ...BY_PROMQL,
  },
  'writes-stalled': {
    ...failure('writes stalled', 'Writes have stalled', '{cluster}'),
    threshold: `The leader has had uncommitted entries for ${LIMITS.writes.stalledMs / 1_000} s, and has committed none.`,
    sentence: 'writes have stalled',
    remedy: 'a majority of the voters must be able to write, so repair the disks and links that are listed',
    alert: WRITES_STALLED,
    ...EVERYWHERE,
  },
  'writes-late': {
    ...failure('writes stalled', 'Writes time out', '{cluster}'),
    threshold:
      'The leader commits, but for 15 s no request has finished within the clients’ default timeout.',
    sentence: 'writes finish only after the clients’ default timeout',
    remedy: 'repair the slow disks and links that are listed, or reduce the load',
    alert: WRITES_STALLED,
    ...EVERYWHERE,
  },
  'second-cluster': {
    ...failure('second cluster', 'Second cluster runs', '{peer}'),
    threshold:
      'The server of a member or a former member belongs to another cluster, as after a restore, or a member of another cluster calls a server as one of its own.',
    sentence: '{peer} runs a second cluster',
    remedy: 'run sudo bramble doctor, which says which cluster is the old one',
    alert: pages('BrambleTwoClusters', 60, 'peer'),
    ...EVERYWHERE,
  },
  'not-serving': {
    ...failure('writes stalled', 'Leader does not serve', '{node}'),
    threshold: 'The leader cannot raise the cluster version to the lowest one that it serves.',
    sentence: 'the leader {node} serves no client until every member supports its cluster version',
    remedy: 'upgrade or remove the member that bramble status names',
    alert: null,
    ...EVERYWHERE,
  },
  'records-lost': {
    ...failure('service failure', 'Records are lost', '{name}'),
    threshold: 'Every member has answered that it has no intact copy of a damaged record.',
    sentence: 'the log {name} has records that are damaged on every server',
    remedy: 'bramble status gives the commands that save the other records and trim the log',
    alert: pages('BrambleRecordsLost', 0, 'name'),
    ...EVERYWHERE,
  },
  'table-full': {
    ...failure('full table', 'Table is full', '{table}'),
    threshold: 'A bounded table has no room for another entry.',
    sentence: 'the table of {table} is full, so new ones are refused',
    remedy: FREE_TABLE,
    alert: TABLE_NEARLY_FULL,
    ...EVERYWHERE,
  },
  'table-nearly-full': {
    ...warning('alert', 'Table is nearly full', '{table}'),
    threshold: `A bounded table exceeds ${100 * LIMITS.tableShare} % of its limit.`,
    sentence: 'the table of {table} is nearly full',
    remedy: FREE_TABLE,
    alert: TABLE_NEARLY_FULL,
    ...EVERYWHERE,
  },
  'no-tolerance': {
    ...warning('alert', 'No fault tolerance left', '{cluster}'),
    threshold: 'Of three or more voters, only a bare majority is connected and can write.',
    sentence: 'the cluster will lose its quorum if one more server fails',
    remedy: 'repair the other nodes before you stop or reboot one',
    alert: warns('BrambleNoToleranceLeft', 60),
    // The lists name its cause.
    decidedBy: 'agent',
    shows: [],
  },
  'leader-flapping': {
    ...warning('alert', 'Leader keeps changing', '{cluster}'),
    threshold: `Most servers have seen ${LIMITS.leaderChanges} leader changes in 15 minutes.`,
    sentence: 'the leader keeps changing',
    remedy: 'look for a node with a slow disk, a weak power supply or packet loss',
    alert: warns('BrambleLeaderFlapping', 0),
    ...EVERYWHERE,
  },
  'slow-failover': {
    ...warning('alert', 'Failover is slow', '{cluster}'),
    threshold:
      'With the measured round trips and syncs, a lock with the default TTL may not survive a failover.',
    sentence: 'a failover is too slow for the default TTL',
    remedy: 'give locks a longer TTL',
    ...IN_COMMANDS,
  },
} as const satisfies Record<string, Row>;

const OF_NODES = {
  'disk-read-only': {
    ...failure('read-only disk', 'Disk is read-only', '{node}'),
    threshold: 'The server’s data directory is read-only, whether the server still runs or cannot start.',
    sentence: 'the disk of {node} is read-only, so its server cannot vote or store a write',
    remedy:
      'read the disk’s errors with sudo dmesg, and reboot {node}, which repairs its file system. If it turns read-only again, replace the disk',
    alert: pages('BrambleDiskReadOnly', 15, 'node'),
    ...EVERYWHERE,
  },
  'wrong-key': {
    ...failure('wrong key', 'Node has the wrong key', '{node}'),
    threshold: 'A server hears no member, and the members’ datagrams fail its authentication.',
    sentence: '{node} has a different cluster key than the other servers',
    remedy: 'copy the cluster key from another node to {node}, and restart bramble there',
    alert: NODE_UNREACHABLE,
    ...EVERYWHERE,
  },
  'node-down': {
    ...failure('down', 'Node is down', '{node}'),
    threshold: 'The server does not respond to its agent, or neither of them responds to anyone.',
    sentence: '{node} is down',
    remedy:
      'switch {node} on, or run sudo bramble doctor there, which finds a stopped server, a firewall or a new address',
    alert: NODE_DOWN,
    ...EVERYWHERE,
  },
  'server-paused': {
    ...failure('down', 'Server is paused', '{node}'),
    threshold: 'An injected fault has suspended the server.',
    sentence: 'an injected fault has paused the server of {node}',
    remedy: 'wait for the fault to end, or run sudo bramble fault clear',
    alert: NODE_DOWN,
    ...EVERYWHERE,
  },
  'server-starved': {
    ...failure('down', 'Server is starved of CPU', '{node}'),
    threshold: `The server does not respond to its agent, and its process gets less than ${100 * LIMITS.starvedShare} % of a core although it has work.`,
    sentence: 'the server of {node} is so starved of CPU that it does not respond',
    remedy: CHECK_CPU,
    alert: NODE_DOWN,
    ...EVERYWHERE,
  },
  'disk-stalled': {
    ...failure('stalled disk', 'Disk has stalled', '{node}'),
    threshold: `One disk operation has taken over ${LIMITS.disk.stalledMs / 1_000} s.`,
    sentence: 'the disk of {node} has stalled',
    remedy: CHECK_DISK,
    alert: FSYNC_SLOW,
    ...EVERYWHERE,
  },
  'disk-full': {
    ...failure('full disk', 'Disk is full', '{node}'),
    threshold: 'The server refuses appends, or all writes, for lack of space.',
    sentence: 'the disk of {node} is full',
    remedy: MAKE_ROOM,
    alert: STORAGE_NEARLY_FULL,
    ...EVERYWHERE,
  },
  'disk-damaged': {
    ...warning('alert', 'Disk has damage', '{node}'),
    threshold: 'The server knows of a damaged record or file that it has not repaired yet.',
    sentence: 'the disk of {node} has unrepaired damage',
    remedy:
      'start every member that is down, and make room on {node} if its disk is full. Remove or erase no other member meanwhile, since it may have the only intact copy',
    alert: warns('BrambleDiskDamaged', 60, 'node'),
    ...EVERYWHERE,
  },
  'disk-repaired': {
    ...warning('alert', 'Disk needed a repair', '{node}'),
    threshold: `The server has repaired a record or a file within ${LIMITS.repairedWithinMs / 86_400_000} days.`,
    sentence: 'the disk of {node} has lost data, which the server has repaired',
    remedy: 'replace the SD card or disk of {node}, because one that has lost data usually loses more',
    alert: warns('BrambleDiskRepaired', 0, 'node'),
    ...EVERYWHERE,
  },
  'server-crashing': {
    ...warning('crashes', 'Server keeps crashing', '{node}'),
    threshold: `The server has started ${LIMITS.crashes.count} times within an hour after an unclean exit. An orderly restart and an injected fault do not count.`,
    sentence: 'the server of {node} keeps crashing',
    remedy:
      'look for the cause, such as a lack of memory, on {node}. Each crash counts for an hour:\n  sudo journalctl -u bramble',
    alert: NODE_CRASHING,
    ...EVERYWHERE,
  },
  'node-rebooting': {
    ...warning('crashes', 'Node keeps rebooting', '{node}'),
    threshold: 'The same, but the machine went down with the server, as in a power cut.',
    sentence: '{node} keeps rebooting without a shutdown',
    remedy:
      'check the power supply of {node}, and read the end of its previous boot. Each reboot counts for an hour:\n  sudo journalctl -b -1 -e',
    alert: NODE_CRASHING,
    ...EVERYWHERE,
  },
  'cpu-starved': {
    ...warning('starved of CPU', 'Node is starved of CPU', '{node}'),
    threshold: `At most polls of 30 s, the server’s event loop has run ${LIMITS.loopLagMs} ms late, or it responds only now and then for lack of CPU time.`,
    sentence: 'the server of {node} gets too little CPU time',
    remedy: CHECK_CPU,
    alert: null,
    ...EVERYWHERE,
  },
  'disk-slow': {
    ...warning('slow disk', 'Disk is slow', '{node}'),
    threshold: `At least ${LIMITS.disk.slowSyncs} syncs in 30 s took over ${LIMITS.disk.slowMs} ms, and so does the mean.`,
    sentence: 'the disk of {node} is slow',
    remedy: CHECK_DISK,
    alert: FSYNC_SLOW,
    ...EVERYWHERE,
  },
  'disk-nearly-full': {
    ...warning('alert', 'Disk is nearly full', '{node}'),
    threshold: `node_exporter finds less than ${100 * LIMITS.freeShare} % free on the disk of the system or of the data.`,
    sentence: 'a disk of {node} is nearly full',
    remedy: MAKE_ROOM,
    alert: STORAGE_NEARLY_FULL,
    ...BY_PROMQL,
  },
  'follower-lagging': {
    ...warning('alert', 'Server is behind', '{node}'),
    threshold: 'The server has not applied entries that were committed 10 s ago.',
    sentence: '{node} is more than ten seconds behind',
    remedy: 'wait while it catches up. If it does not, run sudo bramble doctor on {node}',
    alert: warns('BrambleFollowerLagging', 60, 'node'),
    ...EVERYWHERE,
  },
  'missed-responses': {
    ...warning('lost responses', 'Clients miss responses', '{node}'),
    threshold: `For 20 s, ${100 * LIMITS.repeats.share} % of the requests have repeated one that the server had answered, in more than one burst.`,
    sentence: 'the responses of {node} do not reach its clients',
    remedy: 'check the network and the firewalls between {node} and its clients',
    alert: null,
    ...EVERYWHERE,
  },
  'internal-errors': {
    ...warning('alert', 'Server has a bug', '{node}'),
    threshold: 'A request has failed with an internal error in the last 5 minutes.',
    sentence: '{node} failed a request with an internal error',
    remedy: 'report the bug, with the error from {node}:\n  sudo journalctl -u bramble',
    alert: warns('BrambleInternalErrors', 0, 'node'),
    ...EVERYWHERE,
  },
  'under-voltage': {
    ...warning('under-voltage', 'Under-voltage', '{node}'),
    threshold: 'The firmware has reported under-voltage in the last 5 minutes.',
    sentence: '{node} reports under-voltage',
    remedy: 'replace the power supply or the cable of {node}',
    alert: warns('BrambleUnderVoltage', 0, 'node'),
    ...EVERYWHERE,
  },
  'hot-board': {
    ...warning('hot board', 'Board is too hot', '{node}'),
    threshold: `The processor of a small board is above ${LIMITS.celsius} °C.`,
    sentence: '{node} is too hot, and is throttling',
    remedy: 'give {node} a heat sink, a fan or more air',
    alert: warns('BrambleTooHot', 120, 'node'),
    ...BY_PROMQL,
  },
  'clock-wrong': {
    ...warning('clock', 'Clock is wrong', '{node}'),
    threshold: 'The node’s clock has been a minute apart from those of most nodes for 5 minutes.',
    sentence: 'the clock of {node} differs from those of the other nodes',
    remedy: 'let {node} reach a time server. To see its state, run there:\n  timedatectl',
    alert: warns('BrambleClockWrong', 0, 'node'),
    ...EVERYWHERE,
  },
  'clock-unsynchronised': {
    ...warning('clock', 'Clock is not synchronised', '{node}'),
    threshold: 'node_exporter finds that the kernel’s clock has not been synchronised for 15 minutes.',
    sentence: 'the clock of {node} is not synchronised',
    remedy: 'let {node} reach a time server. To see its state, run there:\n  timedatectl',
    alert: warns('BrambleClockUnsynchronised', 900, 'node'),
    ...BY_PROMQL,
  },
  'gateway-down': {
    ...warning('gateway down', 'Gateway is down', '{node}'),
    threshold: 'The gateway does not respond to its node’s agent.',
    sentence: 'the gateway of {node} is down',
    remedy: 'see why on {node}, and start it:\n  sudo systemctl status bramble-gateway',
    alert: warns('BrambleGatewayDown', 60, 'node'),
    ...EVERYWHERE,
  },
  'fault-overdue': {
    ...warning('alert', 'Fault is overdue', '{node}'),
    threshold: `An injected fault is still active ${LIMITS.faultOverdueMs / 1_000} s after its deadline.`,
    sentence: 'an injected fault ({kind}) on {node} is still active after its deadline',
    remedy: 'run sudo bramble fault clear on {node}',
    alert: warns('BrambleFaultOverdue', 0, 'node', 'kind', 'peer'),
    ...EVERYWHERE,
  },
  // The dashboard and the console have a list of their own for these.
  'fault-injected': {
    ...warning('alert', 'Fault is injected', '{cluster}'),
    threshold: 'An injected fault is active.',
    sentence: 'somebody has injected a fault',
    remedy: 'unless a test is running, end all faults; on a node:\n  sudo bramble fault clear',
    ...IN_COMMANDS,
  },
} as const satisfies Record<string, Row>;

const OF_NETWORK = {
  'node-cut-off': {
    ...failure('cut off', 'Node is cut off', '{node}'),
    threshold: 'Its server runs, but its links to most of the running servers are cut.',
    sentence: '{node} is cut off from the other servers',
    remedy: CHECK_NETWORK,
    alert: {
      ...NODE_UNREACHABLE,
      threshold: 'It hears no server, or the leader or all servers do not hear it.',
    },
    ...EVERYWHERE,
  },
  // Prometheus drops this row if it knows that the node is down.
  'node-unreachable': {
    ...failure('cut off', 'Node is unreachable', '{node}'),
    threshold: `Nothing has arrived from it for ${LIMITS.silence.unreachableMs / 1_000} s, and no agent says whether it runs.`,
    sentence: '{node} is down or cut off',
    remedy: `switch {node} on. If it is on, ${DOCTOR_THERE}`,
    alert: NODE_UNREACHABLE,
    ...EVERYWHERE,
  },
  'link-cut': {
    ...failure('cut link', 'Link is cut', '{peer} → {node}'),
    threshold: `Nothing has arrived for ${LIMITS.silence.cutMs / 1_000} s.`,
    sentence: '{node} receives nothing from {peer}',
    remedy: CHECK_LINK,
    alert: warns('BrambleLinkDown', 60, 'node', 'peer'),
    ...EVERYWHERE,
  },
  'client-blocked': {
    ...warning('alert', 'Server is blocked', '{node}'),
    threshold: 'A server works for its agent or its peers, but does not respond to this machine.',
    sentence: '{node} runs, but does not respond to this machine',
    remedy:
      'unless {node} has only just failed, a firewall blocks its UDP port for this machine. Check both firewalls, and run sudo bramble doctor on {node}',
    ...IN_COMMANDS,
  },
  'node-slow': {
    ...warning('slow node', 'Node has slow links', '{node}'),
    threshold: 'All its links are slow. If every node has this row, suspect the switch.',
    sentence: 'every link of {node} is slow',
    remedy: 'check the load and the network connection of {node}',
    alert: null,
    ...EVERYWHERE,
  },
  'link-slow': {
    ...warning('slow link', 'Link is slow', '{node} → {peer}'),
    threshold: `A round trip has taken at least ${LIMITS.roundTripMs.link} ms for 10 s.`,
    sentence: 'the link between {node} and {peer} is slow',
    remedy: CHECK_LINK,
    alert: {
      ...warns('BrambleLinkSlow', 120, 'node', 'peer'),
      threshold: `A round trip takes over ${LIMITS.roundTripMs.alert / 1_000} s.`,
    },
    ...EVERYWHERE,
  },
  'node-lossy': {
    ...warning('lossy node', 'Node loses packets', '{node}'),
    threshold: 'All its links lose packets. If every node has this row, suspect the switch.',
    sentence: 'every link of {node} loses packets',
    remedy: CHECK_NETWORK,
    alert: null,
    ...EVERYWHERE,
  },
  'link-lossy': {
    ...warning('lossy link', 'Link loses packets', '{peer} → {node}'),
    threshold: `At least ${100 * LIMITS.loss.link} % of the datagrams were lost in 20 s, in more than one burst.`,
    sentence: '{node} misses datagrams from {peer}',
    remedy: CHECK_LINK,
    alert: {
      ...warns('BramblePacketLoss', 120, 'node', 'peer'),
      threshold: `Over ${100 * LIMITS.loss.alert} % were lost in the last minute.`,
    },
    ...EVERYWHERE,
  },
  'socket-drops': {
    ...warning('alert', 'Socket drops datagrams', '{node}'),
    threshold: `For 5 minutes, the kernel has dropped more than ${LIMITS.socketDropsPerSecond} datagram per second on average.`,
    sentence: '{node} drops datagrams because its socket buffer is full',
    remedy: `reduce the load, or raise net.core.rmem_max; ${DOCTOR_THERE}`,
    alert: warns('BrambleUdpDrops', 120, 'node'),
    ...EVERYWHERE,
  },
} as const satisfies Record<string, Row>;

const OF_SERVICES = {
  'address-unheld': {
    ...failure('service failure', 'Address has no holder', '{title}'),
    threshold: 'A node has a unit for a virtual address, and no node has the address.',
    sentence: 'no node holds the virtual address {title}',
    remedy: SEE_STATUS,
    alert: pages('BrambleVipUnheld', 30, 'address'),
    ...EVERYWHERE,
  },
  'address-conflict': {
    ...failure('service failure', 'Two machines have address', '{title}'),
    threshold: 'Another machine replies for an address that a node holds.',
    sentence: '{node} holds {title}, but another machine has it too',
    remedy: 'bramble status shows that machine’s MAC address; remove the address there',
    alert: pages('BrambleVipConflict', 30, 'address', 'node'),
    ...EVERYWHERE,
  },
  'service-down': {
    ...failure('service failure', 'Service is down', '{title}'),
    threshold:
      'A node has a unit for an election, the cluster has no leader, and no node rescues the service.',
    sentence: 'without a majority of the servers, no node runs {title}',
    remedy: 'bring back a majority. bramble status shows how to run the service on one node until then',
    alert: null,
    ...EVERYWHERE,
  },
  'job-overdue': {
    ...failure('service failure', 'Job is overdue', '{name}'),
    threshold: 'A periodic job has not succeeded in time.',
    sentence: 'the periodic job {name} has not succeeded in time',
    remedy: SEE_STATUS,
    alert: warns('BrambleJobOverdue', 60, 'name'),
    ...EVERYWHERE,
  },
  'service-failure': {
    ...failure('service failure', '{kind}: {state}', '{title}'),
    threshold: 'A row of bramble status is a failure, and no other problem names it.',
    sentence: '{kind} {title}: {state}',
    remedy: SEE_STATUS,
    // Longer than the standbys wait for the last holder.
    alert: pages('BrambleServiceDown', 90, 'kind', 'name'),
    ...EVERYWHERE,
  },
  'address-pinned': {
    ...warning('service warning', 'Address cannot move', '{title} on {node}'),
    threshold: 'A node has a virtual address permanently.',
    sentence: '{node} has {title} permanently, so it cannot fail over',
    remedy: 'sudo bramble doctor on {node} shows how to remove it',
    alert: { ...warns('BrambleVipPinned', 60, 'address', 'node'), threshold: 'The cluster has a leader.' },
    ...EVERYWHERE,
  },
  'address-last-resort': {
    ...warning('service warning', 'Unhealthy last resort', '{title} on {node}'),
    threshold: 'The holder of an address fails its health check.',
    sentence: 'no node passes the health check of {title}, so {node} holds it as a last resort',
    remedy: CHECK_HEALTH,
    alert: warns('BrambleVipLastResort', 30, 'address', 'node'),
    ...EVERYWHERE,
  },
  'address-no-standby': {
    ...warning('service warning', 'Address has no standby', '{title}'),
    threshold: 'A node holds an address, and no other is ready to take it.',
    sentence: 'no node can take over {title}',
    remedy: SEE_STATUS,
    alert: null,
    ...EVERYWHERE,
  },
  'unit-failed': {
    ...warning('service warning', 'Unit has failed', '{title} on {node}'),
    threshold: 'The unit of an address has failed.',
    sentence: 'the unit of {title} has failed on {node}',
    remedy: SEE_UNIT,
    alert: null,
    ...EVERYWHERE,
  },
  'unit-stopped': {
    ...warning('service warning', 'Unit is stopped', '{title} on {node}'),
    threshold: 'The unit of an address is enabled, but stopped.',
    sentence: 'the unit of {title} is stopped on {node}',
    remedy: 'start it on {node}:\n  sudo systemctl start bramble-vip@{address}',
    alert: null,
    ...EVERYWHERE,
  },
  'unit-unhealthy': {
    ...warning('service warning', 'Health check fails', '{title} on {node}'),
    threshold: 'A standby of an address fails its health check.',
    sentence: 'the health check of {title} fails on {node}',
    remedy: CHECK_HEALTH,
    alert: null,
    ...EVERYWHERE,
  },
  'folder-unsaved': {
    ...warning('service warning', 'Folder is not saved', '{title}'),
    threshold: 'The saves of a folder fail, or its holder runs without --folder.',
    sentence: 'changes to the folder of {title} are not saved',
    remedy: SEE_STATUS,
    alert: warns('BrambleFolderNotSaved', 120, 'name'),
    ...EVERYWHERE,
  },
  'folder-disk-failing': {
    ...warning('service warning', 'Disk of folder fails', '{title} on {node}'),
    threshold: 'The disk with a service’s folder is read-only or returns I/O errors.',
    sentence: '{node} cannot run {title}, because the disk of its folder is read-only or returns I/O errors',
    remedy: 'read the disk’s errors with sudo dmesg on {node}, and repair or replace it',
    alert: {
      ...warns('BrambleFolderDiskFailing', 30, 'kind', 'name', 'node'),
      threshold: 'The service has left that disk. BrambleServiceDown reports a holder that cannot.',
    },
    ...EVERYWHERE,
  },
  'service-rescued': {
    ...warning('service warning', 'Service is rescued', '{title} on {node}'),
    threshold: 'The owner has rescued the service.',
    sentence: '{node} is rescuing {title}, which has no saves or failover until a majority is back',
    remedy: 'bring back a majority of the servers, which ends the rescue and saves its files',
    alert: warns('BrambleServiceRescued', 60, 'kind', 'name', 'node'),
    ...EVERYWHERE,
  },
  'service-crashing': {
    ...warning('service warning', '{kind}: crashing', '{title}'),
    threshold: `The service has crashed or hung ${LIMITS.crashes.count} times within an hour.`,
    sentence: '{kind} {title} keeps crashing or hanging',
    remedy: SEE_STATUS,
    alert: warns('BrambleServiceCrashing', 0, 'kind', 'name'),
    ...EVERYWHERE,
  },
  'service-starting': {
    ...warning('service warning', 'Service is still starting', '{title} on {node}'),
    threshold: 'The service has been starting for a minute.',
    sentence: '{kind} {title} is still starting',
    remedy: SEE_STATUS,
    // Longer than a probe's default time for a start.
    alert: pages('BrambleServiceNotStarting', 900, 'kind', 'name'),
    ...EVERYWHERE,
  },
  'service-warning': {
    ...warning('service warning', '{kind}: {state}', '{title}'),
    threshold: 'A row of bramble status is a warning, and no other problem names it.',
    sentence: '{kind} {title}: {state}',
    remedy: SEE_STATUS,
    alert: {
      ...warns('BrambleServiceDegraded', 300, 'kind', 'name'),
      threshold: 'No other alert reports the cause.',
    },
    ...EVERYWHERE,
  },
  'service-stopped': {
    level: 'ok',
    history: 'ok',
    title: 'Stopped by its owner',
    where: '{title}',
    threshold: 'The owner has run bramble failover stop.',
    sentence: '{title} is stopped by its owner',
    remedy: 'bramble failover start resumes it',
    alert: null,
    decidedBy: 'agent',
    shows: ['dashboard'],
  },
} as const satisfies Record<string, Row>;

/** Backups and monitoring. What was never set up is no problem. */
const OF_SAFEGUARDS = {
  'agent-down': {
    ...warning('agent down', 'Agent is down', '{node}'),
    threshold: 'An agent does not respond, but its server runs.',
    sentence: 'the agent of {node} is down, although its server runs',
    remedy: 'see why on {node}, and start it:\n  sudo systemctl status bramble-agent',
    alert: warns('BrambleAgentDown', 60, 'node'),
    ...BY_PROMQL,
  },
  'agent-outdated': {
    ...warning('monitoring', 'Agent is outdated', '{node}'),
    threshold: 'An agent responds without the metric bramble_problem.',
    sentence: 'the agent of {node} is too old to report problems',
    remedy: 'finish the upgrade on {node}',
    alert: warns('BrambleAgentOutdated', 60, 'node'),
    ...BY_PROMQL,
    shows: ['dashboard'],
  },
  'prometheus-down': {
    ...warning('monitoring', 'Prometheus is down', '{cluster}'),
    threshold: 'The Prometheus in an agent’s --prometheus does not respond.',
    sentence: 'Prometheus does not respond, so it sends no alert',
    remedy: 'see why on the monitoring host, and start it:\n  sudo systemctl status prometheus',
    ...OUTSIDE_GRAFANA,
  },
  'prometheus-blind': {
    ...warning('monitoring', 'Prometheus is not watching', '{cluster}'),
    threshold: 'That Prometheus responds, but has no recent result of bramble’s rules for this cluster.',
    sentence: 'Prometheus does not evaluate the alert rules for this cluster',
    remedy: 'install the rules and the targets, as site.yml does, and check that its disk has room',
    ...OUTSIDE_GRAFANA,
  },
  'notifications-failing': {
    ...warning('monitoring', 'Alerts are not delivered', '{kind}'),
    threshold:
      'Alertmanager’s requests to a receiver have failed for 3 minutes, or Alertmanager has been down for 2 minutes.',
    sentence: 'notifications by {kind} keep failing',
    remedy:
      'correct monitoring_alerts, or repair the receiver. To see the error, run on a monitoring host:\n  sudo journalctl -u prometheus-alertmanager',
    alert: warns('BrambleNotificationsFailing', 60, 'kind'),
    ...BY_PROMQL,
  },
  'exporter-down': {
    ...warning('monitoring', 'node_exporter is down', '{node}'),
    threshold: 'Prometheus cannot scrape the node_exporter of a node whose agent responds.',
    sentence: 'the node_exporter of {node} is down',
    remedy: 'see why on {node}, and start it:\n  sudo systemctl status prometheus-node-exporter',
    alert: warns('BrambleNodeExporterDown', 300, 'node'),
    ...BY_PROMQL,
  },
  'backup-too-old': {
    ...warning('backup', 'Backup is too old', '{location}'),
    threshold: 'The newest backup, or its newest copy on another machine, exceeds the maximum age.',
    sentence: 'the cluster has no recent {location} backup',
    remedy: 'run sudo bramble doctor on a node that takes backups',
    alert: warns('BrambleBackupTooOld', 900, 'location'),
    ...BY_PROMQL,
  },
  'backup-not-copied': {
    ...warning('backup', 'No node copies backups', '{cluster}'),
    threshold: 'A node has copied backups to another machine, and none is set up to continue that.',
    sentence: 'no node copies backups to another machine any more',
    remedy:
      'on one node, run sudo bramble auto-backup enable --copy-to USER@HOST:FOLDER, or with --no-copy if you want no copies',
    alert: warns('BrambleBackupNotCopied', 900),
    ...EVERYWHERE,
  },
  'backup-failed': {
    ...warning('backup', 'Backup has failed', '{node}'),
    threshold: 'A node’s last backup, or its copy, has failed.',
    sentence: 'the last backup on {node} failed',
    remedy:
      'on {node}, journalctl -u bramble-backup shows the cause; retry with sudo systemctl start bramble-backup',
    alert: null,
    ...EVERYWHERE,
  },
} as const satisfies Record<string, Row>;

const ROWS = { ...OF_CLUSTER, ...OF_NODES, ...OF_NETWORK, ...OF_SERVICES, ...OF_SAFEGUARDS };

export type Code = keyof typeof ROWS;
export const PROBLEMS: Readonly<Record<Code, Row>> = ROWS;
export const CODES = Object.keys(ROWS) as readonly Code[];

/** Replaces each placeholder of a row's text. */
export const fill = (text: string, textOf: (field: keyof Place | 'cluster') => string): string =>
  text.replace(/\{(\w+)\}/g, (_, field) => textOf(field));
