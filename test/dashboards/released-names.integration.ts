// Users' own dashboards and alert routes refer to the metrics, labels and alerts of the previous release.

import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { parse } from 'yaml';
import { METRICS, type Metric } from '../../agent/metrics/table.ts';
import { ALERTS } from '../../dashboards/alerts.ts';
import { previousReleaseFolder } from '../support/releases.ts';

const RULES = 'dashboards/prometheus/rules/bramble.yml';

const metricFacts = (metrics: Readonly<Record<string, Metric>>): string[] =>
  Object.entries(metrics).flatMap(([name, { type, labels = [], buckets = [] }]) =>
    [type, ...labels, ...buckets].map((fact) => `${name} ${fact}`),
  );

function alertFacts(file: URL): string[] {
  const rules: { alert?: string; for: string; labels: object }[] = parse(readFileSync(file, 'utf8')).groups[0]
    .rules;
  return rules.flatMap((rule) =>
    rule.alert ? `${rule.alert} ${rule.for} ${JSON.stringify(rule.labels)}` : [],
  );
}

/** The labels that the released alerts' expressions give them besides `cluster`. A rule file does not state them. */
const ALERTS_BY_LABELS = {
  '': 'NoLeader WritesStalled MajorityLost NoToleranceLeft LeaderFlapping BackupNotCopied',
  node: 'NodeDown NodeUnreachable FollowerLagging FsyncSlow UdpDrops UnderVoltage TooHot ClockUnsynchronised StorageNearlyFull DiskReadOnly InternalErrors GatewayDown NodeCrashing ClockWrong AgentDown AgentOutdated NodeExporterDown',
  'node,peer': 'LinkDown LinkSlow PacketLoss',
  'kind,node,peer': 'FaultOverdue',
  'address,node': 'VipConflict VipPinned VipLastResort',
  'kind,name': 'ServiceCrashing ServiceNotStarting ServiceDown ServiceDegraded',
  'kind,name,node': 'FolderDiskFailing ServiceRescued',
  name: 'JobOverdue FolderNotSaved',
  address: 'VipUnheld',
  location: 'BackupTooOld',
  peer: 'TwoClusters',
  table: 'TableNearlyFull',
  term: 'TwoLeaders',
};

test('the released alerts keep their labels', (t) => {
  for (const [labels, names] of Object.entries(ALERTS_BY_LABELS))
    for (const short of names.split(' '))
      t.is(String(ALERTS.find(({ name }) => name === `Bramble${short}`)?.labels.toSorted()), labels, short);
});

test('the previous release’s metrics with their labels and buckets, and its alerts with their waits and severities, still exist', async (t) => {
  const root = pathToFileURL(`${previousReleaseFolder()}/`);
  const table = await import(new URL('agent/metrics/table.ts', root).href);
  const released = [...metricFacts(table.METRICS), ...alertFacts(new URL(RULES, root))];
  const current = [...metricFacts(METRICS), ...alertFacts(new URL(`../../${RULES}`, import.meta.url))];
  t.deepEqual(
    released.filter((fact) => !current.includes(fact)),
    [],
  );
});
