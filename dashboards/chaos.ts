// The "Chaos" dashboard: injected faults and the cluster's response, on one time axis.

import { expressions, withMissingNodes } from './expressions.ts';
import { FAULT, ROLES } from './labels.ts';
import { CLUSTER_VARIABLES, dashboard } from './layout.ts';
import { stat, stateTimeline, timeSeries } from './panels.ts';
import { CLUSTER_SCOPE, instant } from './promql.ts';

/** The axis leaves room for fault names, and has the same width in every panel so that the time axes align. */
const FULL_WIDTH = { width: 24, axisWidth: 190 };

const now = expressions(instant(CLUSTER_SCOPE));
const expr = expressions(CLUSTER_SCOPE);
const perNode = (expression: string): string => withMissingNodes(CLUSTER_SCOPE, expression);

export const chaos = dashboard({
  uid: 'bramble-chaos',
  title: 'Chaos',
  description: 'Injected faults, their measured effects, and the response of the cluster and its clients.',
  variables: CLUSTER_VARIABLES,
  sections: [
    {
      title: 'Verdict',
      panels: [
        stat({
          title: 'Violations',
          description:
            'Consistency violations that the checker found in the last scenario’s history. Any value above 0 is a bug in bramble.',
          unit: 'none',
          width: 6,
          queries: [{ expression: now.violations, legend: 'violations' }],
          thresholds: ['green', [1, 'red']],
          noData: ['no scenario', 'transparent'],
        }),
        stat({
          title: 'Success rate',
          description:
            'The share of the scenario’s requests that currently succeed. Below 90 % outside an election is bad.',
          unit: 'percentunit',
          width: 6,
          queries: [{ expression: now.clientSuccess, legend: 'ok' }],
          thresholds: ['red', [0.9, 'orange'], [0.95, 'green']],
          noData: ['no scenario', 'transparent'],
        }),
        stat({
          title: 'Recovery time',
          description:
            'Time from the last fault to the next acknowledged write. Above 1 s is slow; above 5 s is bad.',
          unit: 's',
          width: 6,
          queries: [{ expression: now.recovery, legend: 'recovery' }],
          thresholds: ['green', [1, 'orange'], [5, 'red']],
          noData: ['no fault yet', 'transparent'],
        }),
        stat({
          title: 'Election duration',
          description:
            'Median time from detecting the loss of a leader to learning the next. "Recovery time" also includes the detection. Above 1 s is slow; above 5 s is bad: the quorum was lost, or elections fail.',
          unit: 's',
          width: 6,
          queries: [{ expression: now.leaderlessOverPeriod, legend: 'election' }],
          thresholds: ['green', [1, 'orange'], [5, 'red']],
          noData: ['no election', 'transparent'],
        }),
      ],
    },
    {
      title: 'Timeline',
      panels: [
        stateTimeline({
          title: 'Faults',
          description:
            'When each injected fault was active. "incomplete" is bad: a part of the fault has no effect, and "bramble fault list" says which. Remove a fault that outlasts its deadline with "bramble fault clear".',
          unit: 'none',
          ...FULL_WIDTH,
          height: 7,
          queries: [{ expression: expr.faultRows, legend: '{{kind}} {{link}}' }],
          valueLabels: FAULT,
        }),
        stateTimeline({
          title: 'Roles',
          description: 'Each server’s Raft role. More than two seconds without a leader (green) is bad.',
          unit: 'none',
          ...FULL_WIDTH,
          height: 6,
          queries: [{ expression: expr.role, legend: '{{node}}' }],
          valueLabels: ROLES,
        }),
        timeSeries({
          title: 'Term and violations',
          description:
            'The term increases with each election. An election without a fault is bad, and any violation is a bug in bramble.',
          unit: 'none',
          ...FULL_WIDTH,
          height: 5,
          min: 0,
          softMax: 5,
          decimals: 0,
          style: 'steps',
          colors: { violations: 'red' },
          queries: [
            { expression: perNode(expr.term), legend: 'term of {{node}}' },
            { expression: expr.violations, legend: 'violations' },
          ],
        }),
        timeSeries({
          title: 'Delay: injected and measured',
          description:
            'The round-trip time of each node’s fastest link, which rises only if all its links are slow, and of the slowest link. Dashed: the injected one-way delay, which counts twice if injected in both directions (↔), and not at all if injected towards clients. A high round-trip time without a fault is bad.',
          unit: 's',
          ...FULL_WIDTH,
          min: 0,
          softMax: 0.01,
          dashed: 'injected',
          queries: [
            { expression: perNode(expr.roundTripOfNode), legend: 'measured {{node}}' },
            { expression: expr.roundTripMax, legend: 'slowest link' },
            { expression: expr.injectedDelay, legend: 'injected {{link}}' },
          ],
        }),
        timeSeries({
          title: 'Packet loss: injected and measured',
          description:
            'The loss on each node’s best link, which rises only if all its links lose datagrams, and on the worst link. Dashed: the injected loss; towards clients, it shows in "Repeated requests" instead. Measured loss without a fault is bad.',
          unit: 'percentunit',
          ...FULL_WIDTH,
          min: 0,
          softMax: 0.05,
          dashed: 'injected',
          queries: [
            { expression: perNode(expr.lossOfNode), legend: 'measured {{node}}' },
            { expression: expr.lossMax, legend: 'worst link' },
            { expression: expr.injectedLoss, legend: 'injected {{link}}' },
          ],
        }),
        timeSeries({
          title: 'Commit rate',
          description:
            'Raft entries committed per second. A gap of one election is expected after a leader failure; a longer gap is bad.',
          unit: 'ops',
          ...FULL_WIDTH,
          height: 6,
          min: 0,
          softMax: 10,
          queries: [{ expression: expr.commitRate, legend: 'entries' }],
        }),
        timeSeries({
          title: 'Clients: requests by outcome',
          description:
            'The scenario’s requests by outcome. Refused and unknown outcomes are expected during a fault, but bad if they continue after it.',
          unit: 'ops',
          ...FULL_WIDTH,
          height: 6,
          min: 0,
          softMax: 10,
          style: 'stacked',
          colors: { ok: 'green', refused: 'orange', unknown: 'red' },
          queries: [{ expression: expr.scenarioOperations, legend: '{{outcome}}' }],
        }),
        timeSeries({
          title: 'Election duration and recovery time',
          description:
            'Time from losing a leader to learning the next (median across servers), and from a fault to the scenario’s next acknowledged write. Above 1 s is slow; above 5 s is bad.',
          unit: 's',
          ...FULL_WIDTH,
          height: 6,
          min: 0,
          softMax: 1,
          queries: [
            { expression: expr.leaderless, legend: 'election' },
            { expression: expr.recovery, legend: 'recovery' },
          ],
          thresholds: ['green', [1, 'orange'], [5, 'red']],
        }),
        timeSeries({
          title: 'Expired leases and fenced writes',
          description:
            'Fencing in action: a partitioned holder loses its lock, and its stale write is rejected. A lease that expires without a fault is bad.',
          unit: 'ops',
          ...FULL_WIDTH,
          height: 6,
          min: 0,
          softMax: 1,
          queries: [
            { expression: expr.leaseExpiries, legend: 'expired leases' },
            { expression: expr.lateAppendsRefused, legend: 'fenced writes' },
          ],
        }),
        timeSeries({
          title: 'Repeated requests',
          description:
            'Exactly-once writes in action: a client has sent a write again, and the server has not executed it twice. "answered": it had been executed, so the server repeated its response. "pending": it was still in progress, which is normal for a client that waits for a lock. Many answered ones without a fault are bad: responses are being lost.',
          unit: 'ops',
          ...FULL_WIDTH,
          height: 6,
          min: 0,
          softMax: 1,
          queries: [{ expression: expr.repeatedRequests, legend: '{{state}}' }],
        }),
        timeSeries({
          title: 'Datagrams affected by faults',
          description:
            'Datagrams dropped, delayed or modified. 0 during a network fault is bad: the fault has no effect.',
          unit: 'pps',
          ...FULL_WIDTH,
          height: 6,
          min: 0,
          softMax: 10,
          queries: [{ expression: expr.faultPackets, legend: '{{kind}}' }],
        }),
      ],
    },
  ],
});
