// The "Chaos" dashboard: injected faults and the cluster's response, on one time axis.

import { CLUSTER_SCOPE, expressions, ofEveryNode } from './expressions.ts';
import { FAULT, ROLES } from './labels.ts';
import { CLUSTER_VARIABLES, dashboard } from './layout.ts';
import { lines, stat, states } from './panels.ts';

/** The axis leaves room for fault names, and has the same width in every panel so that the time axes align. */
const WHOLE_LINE = { width: 24, axisWidth: 190 };

const ask = expressions(CLUSTER_SCOPE);
const all = (expression: string): string => ofEveryNode(CLUSTER_SCOPE, expression);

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
          queries: [{ expression: ask.violations, legend: 'violations' }],
          thresholds: ['green', [1, 'red']],
          nothing: ['no scenario', 'transparent'],
        }),
        stat({
          title: 'Success rate',
          description:
            'The share of the scenario’s requests that currently succeed. Below 90 % outside an election is bad.',
          unit: 'percentunit',
          width: 6,
          queries: [{ expression: ask.clientSuccess, legend: 'ok' }],
          thresholds: ['red', [0.9, 'orange'], [0.95, 'green']],
          nothing: ['no scenario', 'transparent'],
        }),
        stat({
          title: 'Recovery time',
          description:
            'Time from the last fault to the next acknowledged write. Above 1 s is slow; above 5 s is bad.',
          unit: 's',
          width: 6,
          queries: [{ expression: ask.recovery, legend: 'recovery' }],
          thresholds: ['green', [1, 'orange'], [5, 'red']],
          nothing: ['no fault yet', 'transparent'],
        }),
        stat({
          title: 'Election duration',
          description:
            'Mean time without a leader after losing one, over the selected range (median across servers). Above 1 s is slow; above 5 s means that elections fail.',
          unit: 's',
          width: 6,
          queries: [{ expression: ask.leaderlessOfPeriod, legend: 'election' }],
          thresholds: ['green', [1, 'orange'], [5, 'red']],
          nothing: ['no election', 'transparent'],
        }),
      ],
    },
    {
      title: 'Timeline',
      panels: [
        states({
          title: 'Faults',
          description:
            'When each injected fault was active. A fault that outlasts its deadline is bad: remove it with "bramble fault clear".',
          unit: 'none',
          ...WHOLE_LINE,
          height: 7,
          queries: [{ expression: ask.faultRows, legend: '{{kind}} {{link}}' }],
          words: FAULT,
        }),
        states({
          title: 'Roles',
          description: 'Each server’s Raft role. More than two seconds without a leader (green) is bad.',
          unit: 'none',
          ...WHOLE_LINE,
          height: 5,
          queries: [{ expression: ask.role, legend: '{{node}}' }],
          words: ROLES,
        }),
        lines({
          title: 'Term and violations',
          description:
            'The term increases with each election. An election without a fault is bad, and any violation is a bug in bramble.',
          unit: 'none',
          ...WHOLE_LINE,
          height: 5,
          min: 0,
          softMax: 5,
          decimals: 0,
          look: 'steps',
          colors: { violations: 'red' },
          queries: [
            { expression: all(ask.term), legend: 'term of {{node}}' },
            { expression: ask.violations, legend: 'violations' },
          ],
        }),
        lines({
          title: 'Delay: injected and measured',
          description:
            'Round-trip time to the slowest peer. Dashed: the injected one-way delay, which counts twice if injected in both directions. A high round-trip time without a fault is bad.',
          unit: 's',
          ...WHOLE_LINE,
          min: 0,
          softMax: 0.01,
          dashed: 'injected',
          queries: [
            { expression: all(ask.roundTripMost), legend: 'measured {{node}}' },
            { expression: ask.injectedDelay, legend: 'injected {{node}}' },
          ],
        }),
        lines({
          title: 'Packet loss: injected and measured',
          description:
            'The share of a node’s datagrams that were lost, averaged over its peers. Dashed: the injected loss. Measured loss without a fault is bad.',
          unit: 'percentunit',
          ...WHOLE_LINE,
          min: 0,
          softMax: 0.05,
          dashed: 'injected',
          queries: [
            { expression: all(ask.lossOfSender), legend: 'measured {{node}}' },
            { expression: ask.injectedLoss, legend: 'injected {{node}}' },
          ],
        }),
        lines({
          title: 'Commit rate',
          description:
            'Raft entries committed per second. A gap of one election is expected after a leader failure; a longer gap is bad.',
          unit: 'ops',
          ...WHOLE_LINE,
          height: 6,
          min: 0,
          softMax: 10,
          queries: [{ expression: ask.commitRate, legend: 'entries' }],
        }),
        lines({
          title: 'Clients: requests by outcome',
          description:
            'The scenario’s requests by outcome. Refused and unknown outcomes are expected during a fault, but bad if they continue after it.',
          unit: 'ops',
          ...WHOLE_LINE,
          height: 6,
          min: 0,
          softMax: 10,
          look: 'stacked',
          colors: { ok: 'green', refused: 'orange', unknown: 'red' },
          queries: [{ expression: ask.scenarioOperations, legend: '{{outcome}}' }],
        }),
        lines({
          title: 'Election duration and recovery time',
          description:
            'Time from losing a leader to learning the next (median across servers), and from a fault to the scenario’s next acknowledged write. Above 1 s is slow; above 5 s is bad.',
          unit: 's',
          ...WHOLE_LINE,
          height: 6,
          min: 0,
          softMax: 1,
          queries: [
            { expression: ask.leaderless, legend: 'election' },
            { expression: ask.recovery, legend: 'recovery' },
          ],
          thresholds: ['green', [1, 'orange'], [5, 'red']],
        }),
        lines({
          title: 'Expired leases and fenced writes',
          description:
            'Fencing in action: a partitioned holder loses its lock, and its stale write is rejected. A lease that expires without a fault is bad.',
          unit: 'ops',
          ...WHOLE_LINE,
          height: 6,
          min: 0,
          softMax: 1,
          queries: [
            { expression: ask.leaseExpiries, legend: 'expired leases' },
            { expression: ask.lateAppendsRefused, legend: 'fenced writes' },
          ],
        }),
        lines({
          title: 'Datagrams affected by faults',
          description:
            'Datagrams dropped, delayed or modified. 0 during a network fault is bad: the fault has no effect.',
          unit: 'pps',
          ...WHOLE_LINE,
          height: 6,
          min: 0,
          softMax: 10,
          queries: [{ expression: ask.faultPackets, legend: '{{kind}} on {{node}}' }],
        }),
      ],
    },
  ],
});
