// The list of problems in Prometheus: what the agents report in `bramble_problem`, and the few rows of problems/table.ts
// that no agent can decide. The first screen evaluates the list itself, so that it works without the rules. The rules
// record it for the alerts and for the timeline.

import { METRICS, RECORDED_PROBLEM, RULES_LOADED } from '../agent/metrics/table.ts';
import { SYMPTOMS } from '../problems/history.ts';
import { LIMITS } from '../problems/limits.ts';
import { CODES, type Code, LEVEL_VALUES, PROBLEMS } from '../problems/table.ts';
import { expressions, WHOLE_CLUSTER } from './expressions.ts';
import { RECORDED_LEVEL, RECORDED_SYMPTOM, RECORDED_UNDELIVERED } from './metrics.ts';
import { undeliveredRule } from './notifications.ts';
import { ALERT_SCOPE, labelled, promqlFor, SCRAPED_AGE_MAX, type Scope } from './promql.ts';

/** A server that runs, but does not take part. */
const CUT_OFF: readonly Code[] = ['node-cut-off', 'node-unreachable', 'wrong-key'];
const STALLED: Code = 'writes-stalled';
const UNREACHABLE: Code = 'node-unreachable';
/** The labels on which the agents that report one problem agree. */
const REPORTED_LABELS = (METRICS.bramble_problem.labels ?? []).filter(
  (name) => !['own', 'has_leader'].includes(name),
);

const withCodes = (codes: readonly Code[], operator = '=~'): string => `code${operator}"${codes.join('|')}"`;

/**
 * An agent is believed about its own node. About the rest, it is believed if its server has a leader, or if none has.
 * A node that is cut off therefore cannot accuse the others.
 */
function believed(scope: Scope, matchers = ''): string {
  const { raw, series, outdated } = promqlFor(scope);
  const reported = (more = ''): string => raw('bramble_problem', [matchers, more].filter(Boolean).join(','));
  const leaderless = `${reported()} unless on (cluster) ${series('bramble_has_leader')} == 1`;
  return `((${reported('own="1"')} or ${reported('has_leader="1"')} or ${leaderless}) unless ${outdated('bramble_problem', matchers)})`;
}

/** The nodes with each state that only Prometheus can tell. */
function nodeStates(scope: Scope) {
  const { series, agentUp, byNode } = promqlFor(scope);
  const { withoutAgent, nodeUp } = expressions(scope);
  const outdated = `(${byNode('max', agentUp)} == 1 unless on (cluster, node) ${series('bramble_problem')})`;
  const down = `(${nodeUp} == 0 unless ${withoutAgent})`;
  return { outdated, down, unreported: `${down} unless on (cluster, node) ${series('bramble_problem')}` };
}

/** What the agents report. `node` is the node that has the problem. */
function reportedProblems(scope: Scope): string {
  const { raw } = promqlFor(scope);
  const asMember = `label_join(${nodeStates(scope).down}, "member", "", "node")`;
  // An agent cannot tell a node that is down from one that is cut off, unless that node's agent responds.
  const knownDown = `${raw('bramble_problem', `code="${UNREACHABLE}"`)} and on (cluster, member) ${asMember}`;
  const merged = `max by (cluster, ${REPORTED_LABELS.join(', ')}) (${believed(scope, 'code!="none"')} unless (${knownDown}))`;
  return `label_join(${merged}, "node", "", "member")`;
}

/** For each row that PromQL decides, a series for each place. */
function decisions(scope: Scope): [Code, string][] {
  const { agentUp, exporterUp, byNode, recorded } = promqlFor(scope);
  const expr = expressions(scope);
  const { outdated, unreported } = nodeStates(scope);
  return [
    ['two-leaders', `${expr.leadersInTerm} > 1`],
    ['majority-lost', expr.majorityMissing],
    ['node-down', unreported],
    ['agent-down', expr.withoutAgent],
    ['agent-outdated', outdated],
    ['exporter-down', `${byNode('max', exporterUp)} == 0 and ${byNode('max', agentUp)} == 1`],
    ['disk-nearly-full', `${expr.storageFree} < ${LIMITS.freeShare}`],
    ['under-voltage', `${expr.voltageAlarm} > 0`],
    ['hot-board', `${expr.boardTemperature} > ${LIMITS.celsius}`],
    ['clock-unsynchronised', `${expr.clockSynchronised} == 0`],
    ['backup-too-old', `${expr.backupTooOld} == 1`],
    ['notifications-failing', recorded(RECORDED_UNDELIVERED)],
  ];
}

/** Gives the places of a row its level as their value, and the label `where`. */
function placed(scope: Scope, code: Code, found: string): string {
  const { level, where, alert } = PROBLEMS[code];
  const places = `group without () (${found})`;
  // Every board starts with such a clock, so it has no level until its alert fires.
  const firing = promqlFor(scope).recorded('ALERTS', `alertname="${alert?.name}",alertstate="firing"`);
  const valued =
    code === 'clock-unsynchronised'
      ? `${LEVEL_VALUES[level]} * (${places} and on (cluster, node) ${firing}) or 0 * ${places}`
      : `${LEVEL_VALUES[level]} * ${places}`;
  return `label_join(${valued}, "where", "", "${where.slice(1, -1)}")`;
}

/** The rows of the panel "Problems", with the labels `problem` and `where`, and the level as their value. */
export function problemRows(scope: Scope): string {
  const { raw, zero } = promqlFor(scope);
  const decided = decisions(scope).map(
    ([code, found]) => `${labelled(placed(scope, code, found), { problem: PROBLEMS[code].title })} > 0`,
  );
  const all = [`${reportedProblems(scope)} > 0`, ...decided].join(' or ');
  const none = labelled(`label_join(${zero}, "where", "", "cluster")`, { problem: 'No problem' });
  const notices = believed(scope, withCodes(CODES.filter((code) => PROBLEMS[code].level === 'ok')));
  const noRules = labelled(`${zero} - 1 unless ${raw(RULES_LOADED)}`, {
    problem: 'Alert rules are not loaded',
    where: 'Prometheus',
  });
  return `max by (cluster, problem, where) (((${all}) or on (cluster) ${none}) or ${notices} or ${noRules})`;
}

/**
 * The level of the worst row. Without the rules, it omits what node_exporter measures, and two leaders. An agent that
 * is outdated or does not respond is at least a warning, and it is a failure if none responds.
 */
export function health(scope: Scope): string {
  const { raw, agentUp } = promqlFor(scope);
  const unresponsive = `2 - max(${agentUp}) - min(${agentUp})`;
  const outdated = `${agentUp} unless on (node) ${raw('bramble_problem')}`;
  return `max(${believed(scope)} or ${unresponsive} or ${outdated} or ${raw(RECORDED_LEVEL)})`;
}

/** The tiles that depend on the list. */
export function verdictExpressions(scope: Scope) {
  const { series, byCluster, zero } = promqlFor(scope);
  const expr = expressions(scope);
  const cutOff = `label_join(group by (cluster, member) (${believed(scope, withCodes(CUT_OFF))}), "node", "", "member")`;
  const hasLeader = `${series('bramble_has_leader')} == 1`;
  return {
    nodesDown: `${byCluster('count', `${expr.nodeUp} == 0 or on (cluster, node) ${cutOff}`)} or ${zero}`,
    /** How many more voters can fail; -1 without a quorum. If no agent knows that, Prometheus counts the voters. */
    tolerance: [
      `(${expr.knowsLeader} == 0) - 1`,
      byCluster('min', `${series('bramble_fault_tolerance')} and on (cluster, node) ${hasLeader}`),
      `clamp_min(${expr.spareVoters}, -1)`,
    ].join(' or '),
    /** -3 while writes have stalled. */
    requestP99Now: `-3 * ${byCluster('group', believed(scope, withCodes([STALLED])))} or ${expr.requestP99Now}`,
  };
}

/** The code of each symptom that a row of the timeline has. A problem shows at each node that its place names. */
function symptoms(): string {
  const { agentUp, recorded, zero, byNode } = promqlFor(ALERT_SCOPE);
  const naming = (field: string): Code[] => CODES.filter((code) => PROBLEMS[code].where.includes(field));
  const [nodes, peers] = [naming('{node}'), naming('{peer}')];
  const listed = (labels: string, codes: string): string =>
    `group by (cluster, symptom${labels}) (${recorded(RECORDED_PROBLEM, codes)} > 0)`;
  const rows = [
    listed(', node', withCodes(nodes)),
    `label_join(${listed(', peer', withCodes(peers))}, "node", "", "peer")`,
    labelled(listed('', withCodes([...new Set([...nodes, ...peers])], '!~')), { node: WHOLE_CLUSTER }),
    labelled(`${byNode('group', agentUp)} or ${labelled(zero, { node: WHOLE_CLUSTER })}`, { symptom: 'ok' }),
  ];
  const codes = Object.entries(SYMPTOMS).map(([symptom, [code]]) => labelled(`vector(${code})`, { symptom }));
  return `group by (cluster, node, symptom) (${rows.join(' or ')}) * on (symptom) group_left () (${codes.join(' or ')})`;
}

/** The recording rules. Each reads those before it. */
export function recordingRules() {
  const { agentUp, recorded, byCluster, zero } = promqlFor(ALERT_SCOPE);
  const watched = (expression: string): string =>
    `(${expression}) and on (cluster) ${recorded(RULES_LOADED)}`;
  return [
    {
      record: RULES_LOADED,
      expr: byCluster('group', `${agentUp} and last_over_time(${agentUp}[${SCRAPED_AGE_MAX}])`),
    },
    undeliveredRule(),
    // If two rules wrote the same series, one could end it while the other still finds it.
    { record: RECORDED_PROBLEM, expr: watched(reportedProblems(ALERT_SCOPE)), labels: { source: 'agent' } },
    ...decisions(ALERT_SCOPE).map(([code, found]) => {
      const { title, history, alert } = PROBLEMS[code];
      return {
        record: RECORDED_PROBLEM,
        expr: watched(placed(ALERT_SCOPE, code, found)),
        labels: { source: 'promql', code, problem: title, symptom: history, alert: alert?.name ?? '' },
      };
    }),
    {
      record: RECORDED_LEVEL,
      expr: `${byCluster('max', recorded(RECORDED_PROBLEM, 'source="promql"'))} or ${zero}`,
    },
    { record: RECORDED_SYMPTOM, expr: watched(symptoms()) },
  ];
}
