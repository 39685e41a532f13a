// The list of current problems on the Cluster dashboard: what is wrong and where, in words. Unlike an alert, a row
// appears at the first scrape that shows its cause.

import { expressions } from './expressions.ts';
import { promqlFor, type Scope } from './promql.ts';

/** A link on a LAN is slow above this round-trip time, and lossy above this share of lost datagrams. */
export const LINK_LIMITS = { roundTripSeconds: 0.05, loss: 0.01 } as const;

const NONE = 0;
const WARNING = 1;
const FAILURE = 2;

/** A row for each series of `found`. The values of the labels `where` are joined with `separator`. */
function rows(
  severity: number,
  problem: string,
  found: string,
  where: string[] = [],
  separator = '',
): string {
  const labels = (where.length === 0 ? ['cluster'] : where).map((label) => `"${label}"`).join(', ');
  const placed = `group by (cluster, where) (label_join(${found}, "where", "${separator}", ${labels}))`;
  return `label_replace(${severity} * ${placed}, "problem", "${problem}", "", "")`;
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
    `${expr.serviceLevel('state="disk failing"')} == ${FAILURE}`,
    unlessListed(placeStates, misplaced.join(' or ')),
    unlessListed('no standby', expr.vipWithoutStandby),
    `(${unlessListed('degraded', ['failed', 'stopped', 'unhealthy'].map(expr.vipNodes).join(' or '))} unless on (cluster) ${expr.nodeUp} == 0)`,
  ].join(' or ');
  const named = `label_join(label_join(${expr.titled(`(${found}) > 0`, 'row')}, "problem", ": ", "kind", "state"), "where", "", "title")`;
  return `max by (cluster, problem, where) (${named})`;
}

/** The result has the labels `problem` and `where`, and the severity as its value. It is empty without any agent. */
export function problems(scope: Scope): string {
  const expr = expressions(scope);
  const { series, byCluster } = promqlFor(scope);
  const node = ['node'];
  const paused = series('bramble_fault_expires_seconds', 'kind="pause"');
  const down = `${expr.nodeUp} == 0 unless on (cluster, node) (${paused} or ${expr.withoutAgent})`;
  const link = (severity: number, problem: string, found: string): string =>
    rows(severity, problem, found, ['node', 'peer'], ' → ');
  const address = (severity: number, problem: string, found: string, on: string[] = []): string =>
    rows(severity, problem, expr.titled(found, 'address'), ['title', ...on], ' on ');
  const candidate = (problem: string, state: string): string =>
    address(WARNING, problem, expr.vipNodes(state), node);
  const known = [
    rows(FAILURE, 'No leader', `${expr.knowsLeader} == 0`),
    rows(FAILURE, 'Second cluster runs', expr.otherServers, ['peer']),
    rows(FAILURE, 'Node is down', down, node),
    rows(FAILURE, 'Server is paused', paused, node),
    rows(WARNING, 'Agent is down', expr.withoutAgent, node),
    rows(FAILURE, 'Node is cut off', expr.isolated, node),
    link(FAILURE, 'Link is cut', expr.cutLinks),
    link(WARNING, 'Link is slow', `${expr.measuredRoundTrip} >= ${LINK_LIMITS.roundTripSeconds}`),
    link(WARNING, 'Link loses packets', `(${expr.lossByLink}) >= ${LINK_LIMITS.loss} < 1`),
    address(FAILURE, 'Address has no holder', `${expr.vipHolders} == 0`),
    address(FAILURE, 'Two machines have address', expr.vipConflict),
    address(WARNING, 'Address cannot move', expr.vipPinned, node),
    address(WARNING, 'Address has no standby', expr.vipWithoutStandby),
    address(WARNING, 'Unhealthy last resort', expr.vipLastResort, node),
    candidate('Unit has failed', 'failed'),
    candidate('Unit is stopped', 'stopped'),
    candidate('Health check fails', 'unhealthy'),
    rows(FAILURE, 'Job is overdue', `${expr.jobOverdue} == 1`, ['name']),
    rows(WARNING, 'Folder is not saved', expr.titled(`${expr.folderUnsaved} == 1`, 'lock'), ['title']),
    serviceRows(scope),
    rows(WARNING, 'Service is rescued', expr.titled(expr.rescueAge, 'row'), ['title', 'node'], ' on '),
    rows(
      WARNING,
      'Service is still starting',
      expr.titled(expr.serviceStillStarting, 'row'),
      ['title', 'holder'],
      ' on ',
    ),
    rows(
      WARNING,
      'Disk of folder fails',
      expr.titled(expr.serviceDiskFailing, 'row'),
      ['title', 'node'],
      ' on ',
    ),
    rows(FAILURE, 'Disk is read-only', expr.diskReadOnly, node),
    rows(FAILURE, 'Disk is full', `${expr.diskFull} > 0`, node),
    rows(WARNING, 'Gateway is down', `${expr.gatewayUp} == 0`, node),
    rows(WARNING, 'Under-voltage', `${expr.underVoltage} > 0`, node),
    rows(WARNING, 'Board is too hot', `${expr.boardTemperature} > 80`, node),
    rows(WARNING, 'Backup is too old', `(${expr.backupTooOld}) == 1`, ['location']),
    rows(WARNING, 'No node copies backups', expr.copiesEnded),
  ].join(' or ');
  // Most alerts repeat a row above. The others must at least keep the list from saying that all is well.
  const firing = series('ALERTS', 'alertstate="firing"');
  const reporting = `${byCluster('max', series('up', 'job="bramble"'))} == 1`;
  const otherwise = [
    rows(WARNING, 'Alert is firing', firing, ['alertname', 'node'], ' '),
    rows(NONE, 'No problem', `${reporting} unless on (cluster) ${firing}`),
  ].join(' or ');
  const stops = rows(NONE, 'Stopped by its owner', expr.titled(expr.stopAge, 'row'), ['title']);
  return `${known} or on (cluster) (${otherwise}) or ${stops}`;
}
