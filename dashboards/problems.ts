// What is wrong and where, in words: the list of current problems on the Cluster dashboard, and the rules that record
// them for its timeline. Unlike an alert, a problem appears within a few scrapes.

import { expressions, WHOLE_CLUSTER } from './expressions.ts';
import { endsOf, linkFaults } from './link-faults.ts';
import { RECORDED_SYMPTOM } from './metrics.ts';
import { promqlFor, type Scope } from './promql.ts';
import { SEVERITY, SYMPTOMS, type Symptom, severityOf } from './symptoms.ts';

/** The labels that say where a problem is, and the text between their values. */
type Place = readonly [separator: string, ...labels: string[]];

const CLUSTER: Place = ['', 'cluster'];
const NODE: Place = ['', 'node'];
const LINK: Place = [' → ', 'node', 'peer'];
const SERVICE: Place = ['', 'title'];
const SERVICE_ON_NODE: Place = [' on ', 'title', 'node'];

/** `found` has a series for each occurrence. */
type Problem = readonly [symptom: Symptom, text: string, found: string, place: Place];

function rows([symptom, text, found, [separator, ...labels]]: Problem): string {
  const names = labels.map((label) => `"${label}"`).join(', ');
  const placed = `group by (cluster, where) (label_join(${found}, "where", "${separator}", ${names}))`;
  return `label_replace(${severityOf(symptom)} * ${placed}, "problem", "${text}", "", "")`;
}

/** A row such as "election: failing" for each verdict of `bramble status` that no other row of the list already gives. */
function serviceRows(scope: Scope): string {
  const expr = expressions(scope);
  const unlessListed = (states: string, listed: string): string =>
    `(${expr.serviceLevel(`state=~"${states}"`)} unless on (cluster, kind, name) ${expr.asAddressRow(listed)})`;
  const misplaced = [`${expr.vipHolders} == 0`, expr.vipConflict, expr.vipPinned, expr.vipLastResort];
  const placeStates = 'no holder|conflict|pinned|last resort';
  const found = [
    expr.serviceLevel(`state!~"${placeStates}|no standby|degraded|overdue|not saved|disk failing|rescued"`),
    `${expr.serviceLevel('state="disk failing"')} == ${SEVERITY.failure}`,
    unlessListed(placeStates, misplaced.join(' or ')),
    unlessListed('no standby', expr.vipWithoutStandby),
    `(${unlessListed('degraded', ['failed', 'stopped', 'unhealthy'].map(expr.vipNodes).join(' or '))} unless on (cluster) ${expr.nodeUp} == 0)`,
  ].join(' or ');
  const named = `label_join(label_join(${expr.titled(`(${found}) > 0`, 'row')}, "problem", ": ", "kind", "state"), "where", "", "title")`;
  return `max by (cluster, problem, where) (${named})`;
}

/** What clients notice, whatever the cause. */
function clientProblems(scope: Scope): Problem[] {
  const expr = expressions(scope);
  return [
    ['no leader', 'No leader', `${expr.knowsLeader} == 0`, CLUSTER],
    ['writes stalled', 'Writes have stalled', expr.writesStalled, CLUSTER],
    ['writes stalled', 'Writes time out', `${expr.writesLate} unless ${expr.writesStalled}`, CLUSTER],
    ['lost responses', 'Clients miss responses', expr.missedResponses, NODE],
  ];
}

function nodeProblems(scope: Scope): Problem[] {
  const expr = expressions(scope);
  const paused = promqlFor(scope).series('bramble_fault_expires_seconds', 'kind="pause"');
  const down = `${expr.nodeUp} == 0 unless on (cluster, node) (${paused} or ${expr.withoutAgent})`;
  return [
    ['second cluster', 'Second cluster runs', `label_join(${expr.otherServers}, "node", "", "peer")`, NODE],
    ['down', 'Node is down', down, NODE],
    ['down', 'Server is paused', paused, NODE],
    ['agent down', 'Agent is down', expr.withoutAgent, NODE],
    ['read-only disk', 'Disk is read-only', expr.diskReadOnly, NODE],
    ['full disk', 'Disk is full', `${expr.diskFull} > 0`, NODE],
    ['stalled disk', 'Disk has stalled', expr.stalledDisks, NODE],
    ['slow disk', 'Disk is slow', `${expr.slowDisks} unless ${expr.stalledDisks}`, NODE],
    ['gateway down', 'Gateway is down', `${expr.gatewayUp} == 0`, NODE],
    ['under-voltage', 'Under-voltage', `${expr.underVoltage} > 0`, NODE],
    ['hot board', 'Board is too hot', `${expr.boardTemperature} > 80`, NODE],
  ];
}

function networkProblems(scope: Scope): Problem[] {
  const { cut, slow, lossy } = linkFaults(promqlFor(scope));
  return [
    ['cut off', 'Node is cut off', cut.nodes, NODE],
    ['cut link', 'Link is cut', cut.links, LINK],
    ['slow node', 'Node has slow links', slow.nodes, NODE],
    ['slow link', 'Link is slow', slow.links, LINK],
    ['lossy node', 'Node loses packets', lossy.nodes, NODE],
    ['lossy link', 'Link loses packets', lossy.links, LINK],
  ];
}

function serviceProblems(scope: Scope): Problem[] {
  const expr = expressions(scope);
  const address = (found: string): string => expr.titled(found, 'address');
  const row = (found: string): string => expr.titled(found, 'row');
  const [failure, warning] = ['service failure', 'service warning'] as const;
  return [
    [failure, 'Address has no holder', address(`${expr.vipHolders} == 0`), SERVICE],
    [failure, 'Two machines have address', address(expr.vipConflict), SERVICE],
    [warning, 'Address cannot move', address(expr.vipPinned), SERVICE_ON_NODE],
    [warning, 'Address has no standby', address(expr.vipWithoutStandby), SERVICE],
    [warning, 'Unhealthy last resort', address(expr.vipLastResort), SERVICE_ON_NODE],
    [warning, 'Unit has failed', address(expr.vipNodes('failed')), SERVICE_ON_NODE],
    [warning, 'Unit is stopped', address(expr.vipNodes('stopped')), SERVICE_ON_NODE],
    [warning, 'Health check fails', address(expr.vipNodes('unhealthy')), SERVICE_ON_NODE],
    [failure, 'Job is overdue', `${expr.jobOverdue} == 1`, ['', 'name']],
    [warning, 'Folder is not saved', expr.titled(`${expr.folderUnsaved} == 1`, 'lock'), SERVICE],
    [warning, 'Service is rescued', row(expr.rescueAge), SERVICE_ON_NODE],
    [warning, 'Service is still starting', row(expr.serviceStillStarting), [' on ', 'title', 'holder']],
    [warning, 'Disk of folder fails', row(expr.serviceDiskFailing), SERVICE_ON_NODE],
    ['backup', 'Backup is too old', `(${expr.backupTooOld}) == 1`, ['', 'location']],
    ['backup', 'No node copies backups', expr.copiesEnded, CLUSTER],
  ];
}

const knownProblems = (scope: Scope): Problem[] =>
  [clientProblems, nodeProblems, networkProblems, serviceProblems].flatMap((list) => list(scope));

/** The result has the labels `problem` and `where`, and the severity as its value. It is empty without any agent. */
export function problems(scope: Scope): string {
  const expr = expressions(scope);
  const { series, byCluster } = promqlFor(scope);
  const known = [...knownProblems(scope).map(rows), serviceRows(scope)].join(' or ');
  // Most alerts repeat a row above. The others must at least keep the list from saying that all is well.
  const firing = series('ALERTS', 'alertstate="firing"');
  const reporting = `${byCluster('max', series('up', 'job="bramble"'))} == 1`;
  const otherwise = [
    rows(['alert', 'Alert is firing', firing, [' ', 'alertname', 'node']]),
    rows(['ok', 'No problem', `${reporting} unless on (cluster) ${firing}`, CLUSTER]),
  ].join(' or ');
  const stops = rows(['ok', 'Stopped by its owner', expr.titled(expr.stopAge, 'row'), SERVICE]);
  return `${known} or on (cluster) (${otherwise}) or ${stops}`;
}

/** The rows of the timeline on which a problem appears: its node, both ends of its link, or else the whole cluster. */
function timelineRows(found: string, place: Place): string {
  if (place === LINK) return endsOf(found);
  if (place.includes('node')) return `group by (cluster, node) (${found})`;
  return `label_replace(group by (cluster) (${found}), "node", "${WHOLE_CLUSTER}", "", "")`;
}

/** One recording rule for each symptom. They must follow the alerts in their group. */
export function symptomRules(scope: Scope) {
  const { series } = promqlFor(scope);
  const targets = series('up', 'job="bramble"');
  const causes = series(RECORDED_SYMPTOM, 'symptom!~"ok|alert"');
  const unexplained = `${series('ALERTS', 'alertstate="firing"')} unless on (cluster) ${causes}`;
  const all: Problem[] = [
    ['ok', '', targets, NODE],
    ['ok', '', targets, CLUSTER],
    ...knownProblems(scope),
    ['service warning', '', `${serviceRows(scope)} == ${SEVERITY.warning}`, SERVICE],
    ['service failure', '', `${serviceRows(scope)} == ${SEVERITY.failure}`, SERVICE],
    ['alert', '', unexplained, CLUSTER],
  ];
  return [...Map.groupBy(all, ([symptom]) => symptom)].map(([symptom, list]) => ({
    record: RECORDED_SYMPTOM,
    expr: `${SYMPTOMS[symptom][0]} * (${list.map(([, , found, place]) => timelineRows(found, place)).join(' or ')})`,
    labels: { symptom },
  }));
}
