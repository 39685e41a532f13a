// The alert definitions. `build.ts` writes them as Prometheus rules, and docs/operations/runbook.md has a
// section for each.

import { RULES_LOADED } from '../agent/metrics/table.ts';
import { CRASHES_MIN } from '../service-manager/status/ranking.ts';
import { ALERT_SCOPE, expressions } from './expressions.ts';
import { symptomRules } from './problems.ts';

export interface Alert {
  readonly name: string;
  readonly severity: 'critical' | 'warning';
  readonly expression: string;
  /** How long the expression must hold before the alert fires, so that transient problems are ignored. */
  readonly forSeconds: number;
  /** One line, with the template's `$labels` and `$value`. */
  readonly summary: string;
}

const expr = expressions(ALERT_SCOPE);
/** A partition's lost datagrams are counted when it heals. They must leave the window before an alert fires. */
const lastMinute = expressions({ ...ALERT_SCOPE, window: '1m' });

const firing = (names: string): string => `ALERTS{alertname=~"${names}",alertstate="firing"}`;
/**
 * The level of each row of `bramble status`, unless another alert reports its cause. The state is no label, because it
 * changes while a service keeps failing, which would restart the alert.
 */
const unreportedServices = `(max by (cluster, kind, name) (${[
  expr.serviceLevel('state!~"overdue|not saved|rescued|crashing|disk failing|degraded|no standby|starting"'),
  `${expr.serviceLevel('state="disk failing"')} == 2`,
  `(${expr.serviceLevel('state=~"degraded|no standby|starting"')} unless on (cluster) ${firing('BrambleNodeDown|BrambleNodeUnreachable')} unless on (cluster, kind, name) ${firing('BrambleServiceNotStarting')})`,
].join(' or ')}) unless on (cluster, kind, name) ${expr.asAddressRow(firing('BrambleVip.+'))})`;

/**
 * A template for the title of the service in this label, or else for the label itself. As a label of the alert, the title
 * would restart it and end its silences.
 */
function title(label: string, matchers: string, values = `$labels.${label}`): string {
  const query = `printf "bramble_service_info{cluster=%q,${matchers}}" $labels.cluster ${values} | query`;
  return `{{ with ${query} }}{{ . | first | label "title" }}{{ else }}{{ $labels.${label} }}{{ end }}`;
}

const ADDRESS_TITLE = title('address', 'name=%q');
const LOCK_TITLE = title('name', 'lock=%q');
const ROW_TITLE = title('name', 'kind=%q,name=%q', '$labels.kind $labels.name');

export const ALERTS: readonly Alert[] = [
  {
    name: 'BrambleNoLeader',
    severity: 'critical',
    expression: `(${expr.knowsLeader}) == 0`,
    forSeconds: 30,
    summary: 'Cluster {{ $labels.cluster }} has no leader: it cannot grant locks or accept writes',
  },
  {
    name: 'BrambleWritesStalled',
    severity: 'critical',
    // The expressions already wait.
    expression: `${expr.writesStalled} or ${expr.writesLate}`,
    forSeconds: 0,
    summary:
      'Cluster {{ $labels.cluster }} has a leader, but its writes do not finish; bramble status shows stalled disks',
  },
  {
    name: 'BrambleTwoLeaders',
    severity: 'critical',
    expression: `${expr.leadersInTerm} > 1`,
    forSeconds: 0,
    summary:
      'Cluster {{ $labels.cluster }} has {{ $value }} leaders in term {{ $labels.term }}, which violates election safety',
  },
  {
    name: 'BrambleMajorityLost',
    severity: 'critical',
    expression: expr.majorityMissing,
    forSeconds: 30,
    summary:
      'Cluster {{ $labels.cluster }} needs {{ $value }} more of its servers for a quorum; run sudo bramble doctor on a remaining node',
  },
  {
    name: 'BrambleNoToleranceLeft',
    severity: 'warning',
    expression: `(${expr.tolerance}) == 0 and on (cluster) (${expr.voters} > 2)`,
    forSeconds: 60,
    summary: 'Cluster {{ $labels.cluster }} will lose quorum if one more server fails',
  },
  {
    name: 'BrambleNodeDown',
    severity: 'warning',
    expression: `${expr.nodeUp} == 0`,
    forSeconds: 60,
    summary: 'Node {{ $labels.node }} of {{ $labels.cluster }} is down',
  },
  {
    name: 'BrambleNodeUnreachable',
    severity: 'warning',
    expression: expr.unreachable,
    forSeconds: 60,
    summary: 'Node {{ $labels.node }} of {{ $labels.cluster }} is unreachable for the other servers',
  },
  {
    name: 'BrambleLinkDown',
    severity: 'warning',
    expression: expr.linksDown,
    forSeconds: 60,
    summary: 'Node {{ $labels.node }} of {{ $labels.cluster }} receives nothing from {{ $labels.peer }}',
  },
  {
    name: 'BrambleLinkSlow',
    severity: 'warning',
    expression: `${expr.measuredRoundTrip} > 1`,
    forSeconds: 120,
    summary:
      'A round trip from node {{ $labels.node }} to {{ $labels.peer }} takes {{ $value | humanizeDuration }}',
  },
  {
    name: 'BramblePacketLoss',
    severity: 'warning',
    expression: `${lastMinute.measuredLoss} > 0.1`,
    forSeconds: 120,
    summary:
      'Node {{ $labels.node }} misses {{ $value | humanizePercentage }} of the datagrams from {{ $labels.peer }}',
  },
  {
    name: 'BrambleLeaderFlapping',
    severity: 'warning',
    expression: `${expr.leaderChanges} >= 4`,
    forSeconds: 0,
    summary:
      'Cluster {{ $labels.cluster }} changed its leader {{ printf "%.0f" $value }} times in 15 minutes',
  },
  {
    name: 'BrambleFollowerLagging',
    severity: 'warning',
    expression: `${expr.lag} > 0`,
    forSeconds: 60,
    summary:
      'Node {{ $labels.node }} of {{ $labels.cluster }} is more than ten seconds behind, by {{ $value }} entries',
  },
  {
    name: 'BrambleFsyncSlow',
    severity: 'warning',
    expression: `(${expr.fsyncP99}) > 0.5 and on (cluster, node) (${expr.fsyncsSlow} > 2) or ${expr.diskStalled} > 5`,
    forSeconds: 120,
    summary: 'The disk of node {{ $labels.node }} takes {{ $value | humanizeDuration }} per fsync',
  },
  {
    name: 'BrambleUdpDrops',
    severity: 'warning',
    expression: `${expr.socketDrops} > 1`,
    forSeconds: 120,
    summary:
      'Node {{ $labels.node }} drops {{ $value | humanize }} datagrams per second because its socket buffer is full',
  },
  {
    name: 'BrambleUnderVoltage',
    severity: 'warning',
    expression: `${expr.underVoltage} > 0 or ${expr.underVoltageTimes} > 0`,
    forSeconds: 0,
    summary: 'Node {{ $labels.node }} reports under-voltage',
  },
  {
    name: 'BrambleTooHot',
    severity: 'warning',
    expression: `${expr.boardTemperature} > 80`,
    forSeconds: 120,
    summary: 'Node {{ $labels.node }} is at {{ $value | humanize }} °C and is throttling',
  },
  {
    name: 'BrambleClockUnsynchronised',
    severity: 'warning',
    expression: `${expr.clockSynchronised} == 0`,
    forSeconds: 900,
    summary: 'The clock of node {{ $labels.node }} is not synchronised',
  },
  {
    name: 'BrambleStorageNearlyFull',
    severity: 'warning',
    expression: `${expr.diskFull} > 0 or ${expr.storageFree} < 0.1`,
    forSeconds: 60,
    summary: 'A disk of node {{ $labels.node }} is nearly full; run sudo bramble doctor there',
  },
  {
    name: 'BrambleDiskReadOnly',
    severity: 'critical',
    expression: expr.diskReadOnly,
    forSeconds: 15,
    summary:
      'The disk of node {{ $labels.node }} of {{ $labels.cluster }} is read-only, so its server cannot vote; run sudo bramble doctor there',
  },
  {
    name: 'BrambleTableNearlyFull',
    severity: 'warning',
    expression: `${expr.tableUse} > 0.8`,
    forSeconds: 30,
    summary:
      'Table {{ $labels.table }} of cluster {{ $labels.cluster }} is at {{ $value | humanizePercentage }} of its limit',
  },
  {
    name: 'BrambleInternalErrors',
    severity: 'warning',
    expression: `${expr.internalErrors} > 0`,
    forSeconds: 0,
    summary: 'Node {{ $labels.node }} of {{ $labels.cluster }} failed a request with an internal error',
  },
  {
    name: 'BrambleGatewayDown',
    severity: 'warning',
    expression: `${expr.gatewayUp} == 0`,
    forSeconds: 60,
    summary: 'The gateway of node {{ $labels.node }} is down',
  },
  {
    name: 'BrambleFaultOverdue',
    severity: 'warning',
    expression: `${expr.faultExpires} < -10`,
    forSeconds: 0,
    summary:
      'An injected fault ({{ $labels.kind }}) on node {{ $labels.node }} is still active after its deadline',
  },
  {
    name: 'BrambleVipUnheld',
    severity: 'critical',
    expression: `${expr.vipHolders} == 0`,
    forSeconds: 30,
    summary: `No node of {{ $labels.cluster }} reports holding the virtual address ${ADDRESS_TITLE}; run sudo bramble doctor`,
  },
  {
    name: 'BrambleVipConflict',
    severity: 'critical',
    expression: expr.vipConflict,
    forSeconds: 30,
    summary: `Node {{ $labels.node }} of {{ $labels.cluster }} holds ${ADDRESS_TITLE}, but another machine has it too; bramble status shows its MAC address`,
  },
  {
    name: 'BrambleVipPinned',
    severity: 'warning',
    expression: `${expr.vipPinned} and on (cluster) ${expr.knowsLeader} == 1`,
    forSeconds: 60,
    summary: `Node {{ $labels.node }} of {{ $labels.cluster }} has ${ADDRESS_TITLE} permanently, so it cannot fail over; sudo bramble doctor shows how to remove it`,
  },
  {
    name: 'BrambleVipLastResort',
    severity: 'warning',
    expression: expr.vipLastResort,
    forSeconds: 30,
    summary: `No node of {{ $labels.cluster }} passes the health check of ${ADDRESS_TITLE}, so {{ $labels.node }} holds it as a last resort; run sudo bramble check-health {{ $labels.address }} there`,
  },
  {
    name: 'BrambleJobOverdue',
    severity: 'warning',
    expression: `${expr.jobOverdue} == 1`,
    forSeconds: 60,
    summary: 'Periodic job {{ $labels.name }} of {{ $labels.cluster }} has not succeeded in time',
  },
  {
    name: 'BrambleFolderNotSaved',
    severity: 'warning',
    // A folder that has never been saved has no age.
    expression: `(${expr.folderSaveAge} or 0 * ${expr.folderUnsaved}) and ${expr.folderUnsaved} == 1`,
    forSeconds: 120,
    summary: `Changes to the folder of ${LOCK_TITLE} in {{ $labels.cluster }} are not saved, {{ if $value }}and its last save is {{ $value | humanizeDuration }} old{{ else }}and it has no save{{ end }}; bramble status shows why`,
  },
  {
    name: 'BrambleFolderDiskFailing',
    severity: 'warning',
    // BrambleServiceDown reports a holder that cannot leave such a disk.
    expression: `${expr.serviceDiskFailing} unless on (cluster, kind, name) ${expr.serviceLevel('state="disk failing"')} == 2`,
    forSeconds: 30,
    summary: `Node {{ $labels.node }} of {{ $labels.cluster }} cannot run ${ROW_TITLE}, because the disk of its folder is read-only or returns I/O errors`,
  },
  {
    name: 'BrambleServiceCrashing',
    severity: 'warning',
    expression: `${expr.serviceCrashes} >= ${CRASHES_MIN}`,
    forSeconds: 0,
    summary: `The {{ $labels.kind }} ${ROW_TITLE} of {{ $labels.cluster }} has crashed or hung at least {{ $value }} times within an hour; bramble status shows where`,
  },
  {
    name: 'BrambleServiceNotStarting',
    severity: 'critical',
    expression: expr.serviceStarting,
    // Longer than a probe's default time for a start.
    forSeconds: 900,
    summary: `The {{ $labels.kind }} ${ROW_TITLE} of {{ $labels.cluster }} has been starting for 15 minutes; bramble status shows where`,
  },
  {
    name: 'BrambleServiceRescued',
    severity: 'warning',
    expression: expr.rescueAge,
    forSeconds: 60,
    summary: `Node {{ $labels.node }} of {{ $labels.cluster }} is rescuing ${ROW_TITLE}, which has no saves or failover until a majority is back`,
  },
  {
    name: 'BrambleServiceDown',
    severity: 'critical',
    expression: `${unreportedServices} == 2`,
    // Longer than the standbys wait for the last holder.
    forSeconds: 90,
    summary: `The {{ $labels.kind }} ${ROW_TITLE} of {{ $labels.cluster }} is not working; bramble status shows why`,
  },
  {
    name: 'BrambleServiceDegraded',
    severity: 'warning',
    expression: `${unreportedServices} > 0 unless on (cluster, kind, name) ${firing('BrambleServiceDown')}`,
    forSeconds: 300,
    summary: `The {{ $labels.kind }} ${ROW_TITLE} of {{ $labels.cluster }} needs attention; bramble status shows why`,
  },
  {
    name: 'BrambleBackupTooOld',
    severity: 'warning',
    expression: `${expr.backupAge} > on (cluster) group_left () ${expr.backupAgeMax}`,
    forSeconds: 900,
    summary:
      'Cluster {{ $labels.cluster }} has no recent {{ $labels.location }} backup; run sudo bramble doctor',
  },
  {
    name: 'BrambleBackupNotCopied',
    severity: 'warning',
    expression: expr.copiesEnded,
    forSeconds: 900,
    summary:
      'No node of {{ $labels.cluster }} copies backups to another machine any more; run sudo bramble auto-backup enable --copy-to on one',
  },
  {
    name: 'BrambleTwoClusters',
    severity: 'critical',
    expression: expr.otherServers,
    forSeconds: 60,
    summary:
      'Node {{ $labels.peer }} runs a second cluster beside {{ $labels.cluster }}, as after a restore; run sudo bramble doctor',
  },
];

/**
 * Returns the alerts in the format of a Prometheus rule file. `forSecondsMax` caps their `for` durations, so that a
 * test need not wait for minutes.
 */
export function ruleGroups({ forSecondsMax = Number.POSITIVE_INFINITY } = {}) {
  const rules = ALERTS.map(({ name, severity, expression, forSeconds, summary }) => ({
    alert: name,
    expr: expression,
    for: `${Math.min(forSeconds, forSecondsMax)}s`,
    labels: { severity },
    annotations: { summary, runbook: `docs/operations/runbook.md#${name.toLowerCase()}` },
  }));
  const recorded = [{ record: RULES_LOADED, expr: expr.rulesLoaded }, ...symptomRules(ALERT_SCOPE)];
  // The group has its own interval, because a shared Prometheus may evaluate only once a minute.
  return { groups: [{ name: 'bramble', interval: ALERT_SCOPE.interval, rules: [...rules, ...recorded] }] };
}
