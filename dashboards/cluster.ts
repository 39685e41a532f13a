// The "Cluster" dashboard: availability, failure tolerance and latency.

import { LIMITS } from '../problems/limits.ts';
import { expressions, withMissingNodes } from './expressions.ts';
import { FIRST_SCREEN } from './first-screen.ts';
import { SEVERITIES, TEMPERATURE_THRESHOLDS, YES_IS_BAD } from './labels.ts';
import { CLUSTER_VARIABLES, dashboard } from './layout.ts';
import { matrix, stat, stateTimeline, timeSeries } from './panels.ts';
import { verdictExpressions } from './problems.ts';
import { CLUSTER_SCOPE, instant } from './promql.ts';

const NOW = instant(CLUSTER_SCOPE);
const now = { ...expressions(NOW), ...verdictExpressions(NOW) };
const expr = expressions(CLUSTER_SCOPE);
const perNode = (expression: string): string => withMissingNodes(CLUSTER_SCOPE, expression);
const LOSS_THRESHOLDS = ['green', [LIMITS.loss.link, 'orange'], [0.2, 'red']] as const;
const ROUND_TRIP_THRESHOLDS = ['green', [LIMITS.roundTripMs.link / 1_000, 'orange'], [0.2, 'red']] as const;
const ROUND_TRIP_GRAPH = { unit: 's', width: 12, min: 0, softMax: 0.01, thresholds: ROUND_TRIP_THRESHOLDS };
const LOSS_GRAPH = { unit: 'percentunit', width: 12, min: 0, softMax: 0.05, thresholds: LOSS_THRESHOLDS };
/** Enough for the rows of seven nodes. */
const MATRIX_HEIGHT = 9;
const BOARD_PANEL = { width: 8, axisWidth: 56 };
const USED_SHARE = { unit: 'percentunit', min: 0, max: 1, thresholds: ['green', [0.8, 'orange']] } as const;

export const cluster = dashboard({
  uid: 'bramble-cluster',
  title: 'Cluster',
  description: 'Availability, failure tolerance and latency of a bramble cluster.',
  variables: CLUSTER_VARIABLES,
  sections: [
    { panels: FIRST_SCREEN },
    {
      title: 'Links',
      panels: [
        matrix({
          title: 'Round-trip time',
          description:
            'Current round-trip time from the node (row) to the peer (column). Above 50 ms on a LAN is bad; one slow row or column identifies the node.',
          unit: 's',
          width: 24,
          height: MATRIX_HEIGHT,
          row: 'node',
          column: 'peer',
          queries: [{ expression: now.roundTrip, legend: '' }],
          valueLabels: { [-1]: ['unreachable', 'red'] },
          thresholds: ROUND_TRIP_THRESHOLDS,
        }),
        matrix({
          title: 'Packet loss',
          description:
            'The share of datagrams from the node (row) that never reached the peer (column). Above 1 % is bad: look at the cable, switch or Wi-Fi link. At 100 % the link is cut, or the sender is down.',
          unit: 'percentunit',
          width: 24,
          height: MATRIX_HEIGHT,
          row: 'node',
          column: 'peer',
          queries: [{ expression: now.lossByLink, legend: '' }],
          thresholds: LOSS_THRESHOLDS,
        }),
        timeSeries({
          ...ROUND_TRIP_GRAPH,
          title: 'Round-trip time by node',
          description:
            'Each node’s fastest link. Above 50 ms on a LAN is bad: all links of that node are slow. A single slow link raises no line here.',
          queries: [{ expression: perNode(expr.roundTripOfNode), legend: '{{node}}' }],
        }),
        timeSeries({
          ...LOSS_GRAPH,
          title: 'Packet loss by node',
          description:
            'The loss on each node’s best link. Above 1 % is bad: look at that node’s cable, switch port or Wi-Fi. At 100 % it is cut off or down. A single lossy link raises no line here.',
          queries: [{ expression: perNode(expr.lossOfNode), legend: '{{node}}' }],
        }),
        timeSeries({
          ...ROUND_TRIP_GRAPH,
          title: 'Round-trip time by link',
          description: 'Above 50 ms on a LAN is bad. If no node’s line rises above, the link itself is slow.',
          queries: [{ expression: expr.roundTripByLink, legend: '{{node}} → {{peer}}' }],
        }),
        timeSeries({
          ...LOSS_GRAPH,
          title: 'Packet loss by link',
          description: 'Above 1 % is bad. If no node’s line rises above, the link itself is lossy or cut.',
          queries: [{ expression: expr.lossByLink, legend: '{{node}} → {{peer}}' }],
        }),
      ],
    },
    {
      title: 'Boards',
      panels: [
        timeSeries({
          title: 'Temperature',
          description: 'CPU temperature. From 80 °C it is bad: the CPU slows down.',
          unit: 'celsius',
          ...BOARD_PANEL,
          min: 20,
          max: 100,
          queries: [{ expression: perNode(expr.temperature), legend: '{{node}}' }],
          thresholds: TEMPERATURE_THRESHOLDS,
        }),
        stateTimeline({
          title: 'Throttling',
          description:
            'Anything but green is bad: the firmware slows the CPU, because of heat or a weak power supply. Only a Raspberry Pi reports this.',
          unit: 'none',
          ...BOARD_PANEL,
          width: 16,
          height: 7,
          hasLegend: true,
          axisWidth: 100,
          queries: [{ expression: expr.firmwareState, legend: '{{node}}' }],
          valueLabels: { 0: ['no', 'green'], 1: ['throttled', 'orange'], 2: ['under-voltage', 'red'] },
        }),
        timeSeries({
          title: 'CPU used',
          description: 'All cores and programs together. Above 80 % for long is bad: heartbeats may be late.',
          ...BOARD_PANEL,
          ...USED_SHARE,
          queries: [{ expression: perNode(expr.cpuUsed), legend: '{{node}}' }],
        }),
        timeSeries({
          title: 'Memory used',
          description: 'All programs together. Above 80 % is bad: the node may soon swap, or kill a process.',
          ...BOARD_PANEL,
          ...USED_SHARE,
          queries: [{ expression: perNode(expr.memoryUsed), legend: '{{node}}' }],
        }),
        timeSeries({
          title: 'fsync latency (p99)',
          description:
            'Time to make a write durable. Above 100 ms the disk is slow; above 500 ms it is failing or worn out and should be replaced.',
          unit: 's',
          ...BOARD_PANEL,
          min: 0,
          softMax: 0.02,
          queries: [{ expression: perNode(expr.fsyncP99), legend: '{{node}}' }],
          thresholds: ['green', [LIMITS.disk.slowMs / 1_000, 'orange'], [0.5, 'red']],
        }),
      ],
    },
    {
      title: 'Consensus',
      panels: [
        stat({
          title: 'Commit rate',
          description: 'Raft entries committed per second. A drop to 0 is bad unless the clients are idle.',
          unit: 'ops',
          width: 12,
          queries: [{ expression: now.commitRate, legend: 'entries' }],
          noData: ['no data', 'red'],
          thresholds: ['blue'],
        }),
        stat({
          title: 'Latency (p99)',
          description:
            'The 99th percentile of request latency, excluding lock waits. Above 100 ms, look at disks and links; above 1 s, something is failing.',
          unit: 's',
          width: 12,
          queries: [{ expression: now.requestP99Now, legend: 'p99' }],
          thresholds: ['green', [0.1, 'orange'], [1, 'red']],
          valueLabels: {
            [-1]: ['no leader', 'red'],
            [-2]: ['idle', 'transparent'],
            [-3]: ['stalled', 'red'],
          },
          noData: ['no data', 'red'],
        }),
        timeSeries({
          title: 'Term',
          description:
            'Increases by one with each election. Increases without a server failure are bad: leadership is unstable.',
          unit: 'none',
          width: 12,
          decimals: 0,
          style: 'steps',
          queries: [{ expression: perNode(expr.term), legend: '{{node}}' }],
        }),
        timeSeries({
          title: 'Proposals by outcome',
          description: 'Raft proposals by outcome. A sustained rate of anything but "committed" is bad.',
          unit: 'ops',
          width: 12,
          min: 0,
          softMax: 10,
          style: 'stacked',
          colors: { committed: 'green', refused: 'orange', lost: 'red' },
          queries: [{ expression: expr.proposals, legend: '{{outcome}}' }],
        }),
        timeSeries({
          title: 'Replication lag',
          description:
            'Entries that were committed ten seconds ago and that this node has not applied. 0 is normal; a rising line is bad: the node cannot keep up.',
          unit: 'short',
          width: 12,
          min: 0,
          softMax: 100,
          queries: [{ expression: perNode(expr.lag), legend: '{{node}}' }],
        }),
        timeSeries({
          title: 'Request latency',
          description:
            'Time from request to response at the leader, excluding lock waits. Values above the dashed lines, or a p99 far above the median, are bad.',
          unit: 's',
          width: 12,
          min: 0,
          softMax: 0.02,
          queries: [
            { expression: expr.requestMedian, legend: 'median' },
            { expression: expr.requestP99, legend: 'p99' },
          ],
          thresholds: ['green', [0.1, 'orange'], [1, 'red']],
        }),
      ],
    },
    {
      title: 'Locks',
      panels: [
        timeSeries({
          title: 'Locks and clients',
          description:
            'Held locks, waiters and open sessions. A steadily growing number of waiters is bad: a client is not releasing a lock.',
          unit: 'short',
          width: 12,
          min: 0,
          softMax: 5,
          queries: [
            { expression: expr.locksHeld, legend: 'held' },
            { expression: expr.lockWaiters, legend: 'waiting' },
            { expression: expr.sessions, legend: 'sessions' },
          ],
        }),
        timeSeries({
          title: 'Expired leases and fenced writes',
          description:
            'Leases of unresponsive holders that expired, and rejected appends from former holders. A few are expected after a failure; a steady rate is bad: clients are stalled or partitioned.',
          unit: 'ops',
          width: 12,
          min: 0,
          softMax: 1,
          queries: [
            { expression: expr.leaseExpiries, legend: 'expired leases' },
            { expression: expr.lateAppendsRefused, legend: 'fenced writes' },
          ],
        }),
      ],
    },
    {
      title: 'Limits and errors',
      panels: [
        timeSeries({
          title: 'Table usage',
          description:
            'Each state machine table’s usage relative to its limit. Above 80 % is bad: at 100 % the table rejects new entries.',
          unit: 'percentunit',
          width: 12,
          min: 0,
          softMax: 1,
          queries: [{ expression: expr.tableUse, legend: '{{table}}' }],
          thresholds: ['green', [0.8, 'orange'], [1, 'red']],
        }),
        timeSeries({
          title: 'Internal errors',
          description:
            'Client requests that failed because of a bug in the server. Anything but 0 is bad: the server’s journal has the stack trace.',
          unit: 'short',
          width: 12,
          min: 0,
          softMax: 5,
          queries: [{ expression: perNode(expr.internalErrors), legend: '{{node}}' }],
        }),
      ],
    },
    {
      title: 'Services, virtual addresses, periodic jobs, consumers and backups',
      isCollapsed: true,
      panels: [
        stateTimeline({
          title: 'Service holder',
          description:
            'Which node ran each failover service and virtual address, in the colour of its row in "bramble status". The shaded regions are injected faults. Red is bad: the service did not work. In blue, it was still starting, or its owner had stopped it.',
          unit: 'none',
          width: 24,
          axisWidth: 260,
          queries: [
            { expression: expr.titled(expr.serviceHolder, 'row'), legend: '{{title}} on {{holder}}' },
          ],
          valueLabels: { ...SEVERITIES, [-1]: ['starting', 'blue'], [-2]: ['stopped', 'blue'] },
        }),
        timeSeries({
          title: 'Stops and rescues',
          description:
            'How long each "bramble failover stop" and each rescue has lasted. A stop is intended. A long rescue is bad, because nothing is saved meanwhile.',
          unit: 's',
          width: 24,
          min: 0,
          softMax: 60,
          queries: [
            { expression: expr.titled(expr.stopAge, 'row'), legend: '{{title}} stopped' },
            { expression: expr.titled(expr.rescueAge, 'row'), legend: '{{title}} rescued on {{node}}' },
            {
              expression: `0 * ${expr.knowsLeader} unless on (cluster) (${expr.stopAge} or ${expr.rescueAge})`,
              legend: 'none',
            },
          ],
        }),
        stateTimeline({
          title: 'Address holder',
          description:
            'Each node’s part in each virtual IP address. "no holder" is bad: no node is healthy, or the cluster has no quorum. Without a standby, the next failure ends the address.',
          unit: 'none',
          width: 24,
          axisWidth: 260,
          queries: [{ expression: expr.titled(expr.vipRole, 'address'), legend: '{{title}} on {{node}}' }],
          valueLabels: {
            0: ['no holder', 'red'],
            1: ['holder', 'green'],
            2: ['standby', 'blue'],
            3: ['unhealthy', 'orange'],
            4: ['failed', 'red'],
            5: ['stopped', 'orange'],
            6: ['unknown', 'yellow'],
            7: ['last resort', 'orange'],
          },
        }),
        stateTimeline({
          title: 'Job overdue',
          description:
            'Whether each periodic job has missed its deadline for a success. Red is bad: "bramble once list" shows its last run.',
          unit: 'none',
          width: 12,
          height: 7,
          queries: [{ expression: expr.jobOverdue, legend: '{{name}}' }],
          valueLabels: YES_IS_BAD,
        }),
        timeSeries({
          title: 'Consumer lag',
          description:
            'Records that each log consumer has not processed yet. A steadily rising line is bad: the consumer has stopped or cannot keep up.',
          unit: 'short',
          width: 12,
          min: 0,
          softMax: 10,
          queries: [{ expression: expr.consumerLag, legend: '{{consumer}} of {{log}}' }],
        }),
        timeSeries({
          title: 'Queue jobs',
          description:
            'The waiting, running and parked jobs of each work queue. Parked jobs are bad: "bramble work parked" shows why they failed.',
          unit: 'short',
          width: 12,
          min: 0,
          softMax: 10,
          queries: [{ expression: expr.queueJobs, legend: '{{queue}} of {{log}}: {{state}}' }],
        }),
        timeSeries({
          title: 'Queue workers',
          description: 'The workers of each work queue. Zero is bad while jobs are waiting.',
          unit: 'short',
          width: 12,
          min: 0,
          softMax: 5,
          queries: [{ expression: expr.queueWorkers, legend: '{{queue}} of {{log}}' }],
        }),
        timeSeries({
          title: 'Folder save age',
          description:
            'The time since the last save of each folder that follows a service. It also rises while a folder does not change, so it is bad only if the list of problems names the folder.',
          unit: 's',
          width: 24,
          min: 0,
          softMax: 60,
          queries: [{ expression: expr.titled(expr.folderSaveAge, 'lock'), legend: '{{title}}' }],
        }),
        stateTimeline({
          title: 'Backup too old',
          description:
            'Whether the newest backup, or its remote copy, is older than allowed. Red is bad: "journalctl -u bramble-backup" shows why backups fail.',
          unit: 'none',
          width: 24,
          height: 4,
          queries: [{ expression: expr.backupTooOld, legend: '{{location}}' }],
          valueLabels: YES_IS_BAD,
        }),
      ],
    },
  ],
});
