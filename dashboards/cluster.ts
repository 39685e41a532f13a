// The dashboard "Cluster": does the service work, how much may still fail, and what is slow.

import { CLUSTER_SCOPE, expressions, ofEveryNode } from './expressions.ts';
import { ALERT, ROLES } from './labels.ts';
import { CLUSTER_VARIABLES, dashboard } from './layout.ts';
import { lines, matrix, stat, states } from './panels.ts';

const ask = expressions(CLUSTER_SCOPE);
const all = (expression: string): string => ofEveryNode(CLUSTER_SCOPE, expression);

export const cluster = dashboard({
  uid: 'bramble-cluster',
  title: 'Cluster',
  description: 'Does the lock and log service work, how much may still fail, and what is slow?',
  variables: CLUSTER_VARIABLES,
  sections: [
    {
      title: 'Now',
      panels: [
        stat({
          title: 'Leader',
          description:
            'The server that decides. "none" for more than two seconds is bad: no lock is granted, nothing is written.',
          unit: 'none',
          width: 3,
          show: 'name',
          queries: [{ expression: ask.leader, legend: '{{node}}' }],
          nothing: ['no data', 'red'],
          thresholds: ['red', [1, 'green']],
        }),
        stat({
          title: 'May still fail',
          description:
            'How many more servers can fail before the service stops. 0: the next one stops it. "stopped": it has no majority.',
          unit: 'none',
          width: 3,
          queries: [{ expression: ask.tolerance, legend: 'may fail' }],
          thresholds: ['red', [0, 'orange'], [1, 'green']],
          words: { [-1]: ['stopped', 'red'] },
          nothing: ['no data', 'red'],
        }),
        stat({
          title: 'Not answering',
          description:
            'Servers or their agents that do not answer. Anything but 0 is bad; "Roles" below says which.',
          unit: 'none',
          width: 3,
          queries: [{ expression: ask.nodesDown, legend: 'down' }],
          nothing: ['no data', 'red'],
          thresholds: ['green', [1, 'red']],
        }),
        stat({
          title: 'Disks',
          description:
            'The worst of the servers’ disks. "full" is bad: that server refuses appends. "slow" is bad: one write in a hundred takes more than 500 ms.',
          unit: 'none',
          width: 3,
          queries: [{ expression: ask.disks, legend: 'disks' }],
          thresholds: ['green', [1, 'orange'], [2, 'red']],
          words: { 0: ['fine', 'green'], 1: ['slow', 'orange'], 2: ['full', 'red'] },
          nothing: ['no data', 'red'],
        }),
        stat({
          title: 'Committed',
          description:
            'Log entries that a majority keeps, a second. A fall to 0 while clients work is bad; 0 with idle clients is not.',
          unit: 'ops',
          width: 3,
          decimals: 0,
          queries: [{ expression: ask.commitRate, legend: 'entries' }],
          nothing: ['no data', 'red'],
          thresholds: ['blue'],
        }),
        stat({
          title: 'Slowest requests',
          description:
            'One request in a hundred takes longer, waits for locks excepted. Above 100 ms look at disks and links, above 1 s something fails.',
          unit: 's',
          width: 4,
          queries: [{ expression: ask.requestP99Now, legend: 'p99' }],
          thresholds: ['green', [0.1, 'orange'], [1, 'red']],
          words: { [-1]: ['no leader', 'red'], [-2]: ['idle', 'transparent'] },
          nothing: ['no data', 'red'],
        }),
        stat({
          title: 'Alerts now',
          description: 'Alerts that fire at this moment. Anything but 0 is bad; "Alerts" below names them.',
          unit: 'none',
          width: 2,
          queries: [{ expression: ask.alertsNow, legend: 'alerts' }],
          thresholds: ['green', [1, 'red']],
          nothing: ['no data', 'red'],
        }),
        stat({
          title: 'Injected faults',
          description:
            'Injected faults that are in force. More than 0 is bad outside of a test: end them with "bramble fault clear".',
          unit: 'none',
          width: 3,
          queries: [{ expression: ask.faults, legend: 'faults' }],
          nothing: ['no data', 'red'],
          thresholds: ['green', [1, 'orange']],
        }),
        states({
          title: 'Alerts',
          description:
            'What fired, when, and on which node; or that none did. Red at the right edge is bad: dashboards/RUNBOOK.md says what to do, by the name of the alert.',
          unit: 'none',
          width: 12,
          axisWidth: 200,
          height: 6,
          rowsMax: 6,
          queries: [{ expression: ask.alertRows, legend: '{{alertname}} {{node}}' }],
          words: ALERT,
        }),
        states({
          title: 'Roles',
          description:
            'What each server was, over time. One green row at any time is good. Bad: red, a server without an answer, and much orange, since then none gets elected.',
          unit: 'none',
          width: 12,
          queries: [{ expression: ask.role, legend: '{{node}}' }],
          words: ROLES,
        }),
      ],
    },
    {
      title: 'Agreement',
      panels: [
        lines({
          title: 'Term',
          description:
            'Rises by one at each election. Steps without a failure behind them are bad: the leader is lost again and again.',
          unit: 'none',
          width: 8,
          decimals: 0,
          look: 'steps',
          queries: [{ expression: all(ask.term), legend: '{{node}}' }],
        }),
        lines({
          title: 'Proposals by outcome',
          description:
            'What became of the changes that clients asked for. Bad is anything but "committed" that lasts.',
          unit: 'ops',
          width: 8,
          min: 0,
          softMax: 10,
          look: 'stacked',
          colors: { committed: 'green', refused: 'orange', lost: 'red' },
          queries: [{ expression: ask.proposals, legend: '{{outcome}}' }],
        }),
        lines({
          title: 'Behind the leader',
          description:
            'Entries that a majority had ten seconds ago and this node has not applied. 0 is normal; a line that climbs is bad: the node cannot keep up.',
          unit: 'short',
          width: 8,
          min: 0,
          softMax: 100,
          queries: [{ expression: all(ask.lag), legend: '{{node}}' }],
        }),
      ],
    },
    {
      title: 'Speed',
      panels: [
        lines({
          title: 'Time to answer',
          description:
            'From a request at the leader to its answer, waits for locks excepted. Bad: above the dashed lines, or p99 far above the median.',
          unit: 's',
          width: 12,
          min: 0,
          softMax: 0.02,
          queries: [
            { expression: ask.requestMedian, legend: 'median' },
            { expression: ask.requestP99, legend: 'p99' },
          ],
          thresholds: ['green', [0.1, 'orange'], [1, 'red']],
        }),
        lines({
          title: 'Time to keep a write (fsync, p99)',
          description:
            'How long a disk takes to make a write durable. Above 100 ms a card is slow, above 500 ms it is failing or worn: replace it.',
          unit: 's',
          width: 12,
          min: 0,
          softMax: 0.02,
          queries: [{ expression: all(ask.fsyncP99), legend: '{{node}}' }],
          thresholds: ['green', [0.1, 'orange'], [0.5, 'red']],
        }),
      ],
    },
    {
      title: 'Locks',
      panels: [
        lines({
          title: 'Locks and clients',
          description:
            'Locks held, requests that wait for one, and open sessions. Waiting that only grows is bad: a client holds a lock and does not release it.',
          unit: 'short',
          width: 12,
          min: 0,
          softMax: 5,
          queries: [
            { expression: ask.locksHeld, legend: 'held' },
            { expression: ask.lockWaiters, legend: 'waiting' },
            { expression: ask.sessions, legend: 'sessions' },
          ],
        }),
        lines({
          title: 'Locks lost and late writes refused',
          description:
            'Leases that ran out under a silent holder, and appends of former holders that were refused. Some after a failure are the service at its work; a steady rate is bad: clients hang or are cut off.',
          unit: 'ops',
          width: 12,
          min: 0,
          softMax: 1,
          queries: [
            { expression: ask.leaseExpiries, legend: 'leases run out' },
            { expression: ask.lateAppendsRefused, legend: 'late writes refused' },
          ],
        }),
      ],
    },
    {
      title: 'Limits and errors',
      panels: [
        lines({
          title: 'Table use',
          description:
            'How much of its limit each table of the replicated state uses. Above 80 % is bad: at 100 % the table refuses new entries.',
          unit: 'percentunit',
          width: 12,
          min: 0,
          softMax: 1,
          queries: [{ expression: ask.tableUse, legend: '{{table}}' }],
          thresholds: ['green', [0.8, 'orange'], [1, 'red']],
        }),
        lines({
          title: 'Internal errors',
          description:
            'Client requests that failed because of a bug in the server. Anything but 0 is bad: the server’s journal has the stack trace.',
          unit: 'short',
          width: 12,
          min: 0,
          softMax: 5,
          queries: [{ expression: all(ask.internalErrors), legend: '{{node}}' }],
        }),
      ],
    },
    {
      title: 'Links',
      panels: [
        matrix({
          title: 'Round trip now',
          description:
            'From the node of the row to the peer of the column and back. Above 50 ms is bad in one house; one slow row or column names the node.',
          unit: 's',
          width: 12,
          height: 11,
          row: 'node',
          column: 'peer',
          queries: [{ expression: ask.roundTrip, legend: '' }],
          words: { [-1]: ['no answer', 'red'] },
          thresholds: ['green', [0.05, 'orange'], [0.2, 'red']],
        }),
        lines({
          title: 'Lost on the way',
          description:
            'Share of a node’s datagrams that never arrived, the mean of its ways. At 100 % it is cut off or down. Above 1 % a cable, a switch or the radio is bad.',
          unit: 'percentunit',
          width: 12,
          height: 11,
          min: 0,
          softMax: 0.05,
          queries: [{ expression: all(ask.lossOfSender), legend: 'from {{node}}' }],
          thresholds: ['green', [0.01, 'orange'], [0.2, 'red']],
        }),
      ],
    },
  ],
});
