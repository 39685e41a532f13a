// The top of the "Cluster" dashboard: what is wrong now, where, and since when. With seven nodes, all but "Alerts" fits a
// screen of 1366 by 768 pixels beside Grafana's docked menu.

import { expressions } from './expressions.ts';
import { ALERT, FAULT, NO_RULES, ROLES, SEVERITIES, SYMPTOM_LABELS } from './labels.ts';
import { list, type SizedPanel, stat, stateTimeline } from './panels.ts';
import { health, problemRows, verdictExpressions } from './problems.ts';
import { CLUSTER_SCOPE, instant } from './promql.ts';

const NOW = instant(CLUSTER_SCOPE);
const now = { ...expressions(NOW), ...verdictExpressions(NOW) };
const expr = expressions(CLUSTER_SCOPE);
const SEVERITY_THRESHOLDS = ['green', [1, 'orange'], [2, 'red']] as const;

export const FIRST_SCREEN: readonly SizedPanel[] = [
  stat({
    title: 'Health',
    description:
      'The state of the worst row in "Problems" below. Anything but "ok" is bad. "not watched": Prometheus itself has no fresh data.',
    unit: 'none',
    width: 6,
    queries: [{ expression: health(NOW), legend: 'health' }],
    thresholds: SEVERITY_THRESHOLDS,
    valueLabels: SEVERITIES,
    noData: ['no data', 'red'],
  }),
  stat({
    title: 'Leader',
    description:
      'The current Raft leader. "none" for more than two seconds is bad: the cluster cannot grant locks or accept writes.',
    unit: 'none',
    width: 7,
    show: 'name',
    queries: [{ expression: now.leader, legend: '{{node}}' }],
    noData: ['no data', 'red'],
    thresholds: ['red', [1, 'green']],
  }),
  stat({
    title: 'Fault tolerance',
    description:
      'How many more servers can fail before the cluster loses quorum, allowing for cut links, and for read-only and stalled disks. 0: the next failure stops it. "no quorum": it has stopped.',
    unit: 'none',
    width: 6,
    queries: [{ expression: now.tolerance, legend: 'may fail' }],
    thresholds: ['red', [0, 'orange'], [1, 'green']],
    valueLabels: { [-1]: ['no quorum', 'red'] },
    noData: ['no data', 'red'],
  }),
  stat({
    title: 'Nodes down',
    description:
      'Nodes whose server or agent is down, or whose server is unreachable for the others. Any value above 0 is bad; "Problems" below shows which.',
    unit: 'none',
    width: 5,
    queries: [{ expression: now.nodesDown, legend: 'down' }],
    noData: ['no data', 'red'],
    thresholds: ['green', [1, 'red']],
  }),
  list({
    title: 'Problems',
    description:
      'What is wrong now, and where. Every row but "No problem" is bad. A node is named if all its links are bad. A single link is named by its direction, from the sender to the receiver.',
    unit: 'none',
    width: 13,
    height: 9,
    columns: { problem: 'Problem', where: 'Where' },
    queries: [{ expression: problemRows(NOW), legend: '' }],
    thresholds: SEVERITY_THRESHOLDS,
    valueLabels: { ...SEVERITIES, ...NO_RULES },
  }),
  stateTimeline({
    title: 'Problem history',
    description:
      'The worst problem of each node over time, also after it has ended. Anything but green is bad. A bad link shows at both its ends. "whole cluster" has the problems of no single node, such as stalled writes or a service that failed. The row "monitoring" marks the time in which Prometheus was not watching.',
    unit: 'none',
    width: 11,
    height: 7,
    axisWidth: 100,
    hasLegend: true,
    queries: [{ expression: expr.symptoms, legend: '{{node}}' }],
    valueLabels: { [-1]: ['not recorded', 'transparent'], ...SYMPTOM_LABELS },
  }),
  list({
    title: 'Injected faults',
    description:
      'Faults that were injected on purpose, where, and by which backend. They may explain the problems above. Outside a test, any is bad: remove them with "bramble fault clear".',
    unit: 'none',
    width: 13,
    height: 4,
    columns: { kind: 'Fault', link: 'Where', hand: 'Injected by' },
    columnWidths: { Fault: 150, 'Injected by': 100 },
    hasHeader: false,
    queries: [{ expression: now.faultsNow, legend: '' }],
    thresholds: ['green', [1, 'orange']],
    valueLabels: FAULT,
  }),
  stateTimeline({
    title: 'Roles',
    description:
      'Each server’s Raft role over time. Exactly one row should be green. Red (down or paused) is bad, as is prolonged orange (elections that fail). "unknown": the server runs, but its agent is down.',
    unit: 'none',
    width: 11,
    height: 6,
    axisWidth: 100,
    queries: [{ expression: expr.role, legend: '{{node}}' }],
    valueLabels: ROLES,
  }),
  stateTimeline({
    title: 'Alerts',
    description:
      'Which alerts fired, when, and on which node. Red at the right edge is bad: look up the alert in docs/operations/runbook.md.',
    unit: 'none',
    width: 24,
    height: 7,
    axisWidth: 300,
    queries: [{ expression: expr.alertRows, legend: '{{alertname}} {{node}}' }],
    valueLabels: ALERT,
  }),
];
