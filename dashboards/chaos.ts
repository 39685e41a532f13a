// The dashboard "Chaos": what was broken on purpose, and on the same time axis how the cluster took it.

import { CLUSTER_SCOPE, expressions, ofEveryNode } from './expressions.ts';
import { FAULT, ROLES } from './labels.ts';
import { CLUSTER_VARIABLES, dashboard } from './layout.ts';
import { lines, stat, states } from './panels.ts';

/** Leaves room for the names of faults. It is the same in all panels, so that a moment has the same place in each. */
const WHOLE_LINE = { width: 24, axisWidth: 190 };

const ask = expressions(CLUSTER_SCOPE);
const all = (expression: string): string => ofEveryNode(CLUSTER_SCOPE, expression);

export const chaos = dashboard({
  uid: 'bramble-chaos',
  title: 'Chaos',
  description: 'Injected faults, what was measured of them, and how the cluster and its clients took them.',
  variables: CLUSTER_VARIABLES,
  sections: [
    {
      title: 'Verdict',
      panels: [
        stat({
          title: 'Broken promises',
          description:
            'Violations that the last scenario found in its history. Anything but 0 is a bug of bramble.',
          unit: 'none',
          width: 6,
          queries: [{ expression: ask.violations, legend: 'violations' }],
          thresholds: ['green', [1, 'red']],
          nothing: ['no scenario', 'transparent'],
        }),
        stat({
          title: 'Requests that succeed',
          description:
            "The share of the scenario's requests that succeed now. Below 90 % outside of an election is bad.",
          unit: 'percentunit',
          width: 6,
          queries: [{ expression: ask.clientSuccess, legend: 'ok' }],
          thresholds: ['red', [0.9, 'orange'], [0.95, 'green']],
          nothing: ['no scenario', 'transparent'],
        }),
        stat({
          title: 'Back at work after',
          description:
            'From the last fault to the next acknowledged write. Above 1 s is slow, above 5 s bad.',
          unit: 's',
          width: 6,
          queries: [{ expression: ask.recovery, legend: 'recovery' }],
          thresholds: ['green', [1, 'orange'], [5, 'red']],
          nothing: ['no fault yet', 'transparent'],
        }),
        stat({
          title: 'Time to a new leader',
          description:
            'How long the servers knew no leader after they had lost one: the mean of the shown time, for half of them. Above 1 s is slow, above 5 s bad: elections fail.',
          unit: 's',
          width: 6,
          queries: [{ expression: ask.leaderlessOfPeriod, legend: 'election' }],
          thresholds: ['green', [1, 'orange'], [5, 'red']],
          nothing: ['no election', 'transparent'],
        }),
      ],
    },
    {
      title: 'On one axis of time',
      panels: [
        states({
          title: 'Faults',
          description:
            'Each injected fault while it was in force. One that outlasts its time is bad: clear it with "bramble fault clear".',
          unit: 'none',
          ...WHOLE_LINE,
          height: 7,
          queries: [{ expression: ask.faultRows, legend: '{{kind}} {{link}}' }],
          words: FAULT,
        }),
        states({
          title: 'Roles',
          description:
            'What each server was. Bad is a time without green that lasts longer than two seconds.',
          unit: 'none',
          ...WHOLE_LINE,
          height: 5,
          queries: [{ expression: ask.role, legend: '{{node}}' }],
          words: ROLES,
        }),
        lines({
          title: 'Term, and broken promises',
          description:
            'The term rises at each election; bad is one without a fault behind it, and any broken promise above 0: that is a bug of bramble.',
          unit: 'none',
          ...WHOLE_LINE,
          height: 5,
          min: 0,
          softMax: 5,
          decimals: 0,
          look: 'steps',
          colors: { 'broken promises': 'red' },
          queries: [
            { expression: all(ask.term), legend: 'term of {{node}}' },
            { expression: ask.violations, legend: 'broken promises' },
          ],
        }),
        lines({
          title: 'Delay: injected and measured',
          description:
            'The round trip to the peer that is furthest away. Dashed: what faults add one way; both ways they add it twice to the round trip. Bad is a long round trip without a fault to explain it.',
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
          title: 'Loss: injected and measured',
          description:
            'The share of a node’s datagrams that got lost, as the mean over its peers. Dashed: the share that faults drop. Bad is measured loss without a fault to explain it.',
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
          title: 'Committed',
          description:
            'Log entries a second. A gap as long as an election is expected after a lost leader; a longer one is bad.',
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
            'What became of the scenario’s requests. Refused and unknown ones during a fault are honest answers; bad is when they go on after it.',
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
          title: 'Time to a new leader, and back at work',
          description:
            "From losing a leader to knowing the next, for half of the servers, and from a fault to the scenario's next acknowledged write. Above 1 s is slow, above 5 s bad.",
          unit: 's',
          ...WHOLE_LINE,
          height: 6,
          min: 0,
          softMax: 1,
          queries: [
            { expression: ask.leaderless, legend: 'new leader known' },
            { expression: ask.recovery, legend: 'next acknowledged write' },
          ],
          thresholds: ['green', [1, 'orange'], [5, 'red']],
        }),
        lines({
          title: 'Leases run out and late writes refused',
          description:
            'The fence at work: a holder that was cut off lost its lock, and its late write was refused. Bad is a lease that runs out without a fault.',
          unit: 'ops',
          ...WHOLE_LINE,
          height: 6,
          min: 0,
          softMax: 1,
          queries: [
            { expression: ask.leaseExpiries, legend: 'leases run out' },
            { expression: ask.lateAppendsRefused, legend: 'late writes refused' },
          ],
        }),
        lines({
          title: 'Datagrams that faults hit',
          description:
            'Dropped, delayed or changed. 0 while a fault of the network is in force is bad: it does not bite.',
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
