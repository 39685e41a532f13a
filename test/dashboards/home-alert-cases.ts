// The cases of the alerts about a service, a read-only disk and a misplaced address, in the form of alert-cases.ts.

import type { AlertCase } from './alert-cases.ts';

const ADDRESS = ',address="10.0.0.53"';
const n1 = { cluster: 'c', node: 'n1' };
const holder = { ...n1, address: '10.0.0.53' };
const on = (node: string, more = ''): string => `{job="bramble",cluster="c",node="${node}"${more}}`;

/** Three voters, led by n1, which hears both followers. `cut` matches directions such as `n2>n3`. */
function threeServers(cut = /^$/): Record<string, string> {
  const nodes = ['n1', 'n2', 'n3'];
  const series: Record<string, string> = {
    [`bramble_voters_reachable${on('n1')}`]: '3x60',
    [`bramble_server_role${on('n1', ',role="leader"')}`]: '1x60',
  };
  for (const node of nodes) {
    for (const name of ['up', 'bramble_has_leader']) series[`${name}${on(node)}`] = '1x60';
    series[`bramble_voters${on(node)}`] = '3x60';
    for (const peer of nodes.filter((other) => other !== node))
      series[`bramble_peer_reachable${on(node, `,peer="${peer}"`)}`] =
        `${Number(!cut.test(`${peer}>${node}`))}x60`;
  }
  return series;
}

/** The alert must fire on the first situation or situations, and stay quiet on the last. */
function cases(
  alert: string,
  expected: AlertCase['expectedAlerts'][number],
  situations: Record<string, AlertCase['series']>,
): AlertCase[] {
  return Object.entries(situations).map(([when, series], at, { length }) => ({
    alert,
    when,
    series,
    at: '2m',
    expectedAlerts: at < length - 1 ? [expected] : [],
  }));
}

const readOnly = (values: string) => ({ [`bramble_disk_read_only${on('n1')}`]: values });
const conflict = (values: string) => ({ [`bramble_vip_conflict${on('n1', ADDRESS)}`]: values });
const pinned = { [`bramble_vip_pinned${on('n1', ADDRESS)}`]: '1x60' };

const service = (state: string, values: string) => ({
  [`bramble_service_level${on('n1', `,kind="election",name="web",state="${state}"`)}`]: values,
});
const WEB = ',kind="election",name="web"';
const crashes = (values: string) => ({ [`bramble_service_recent_crashes${on('n1', WEB)}`]: values });
const failingDisk = { [`bramble_service_disk_failing${on('n1', `${WEB},member="n2"`)}`]: '1x60' };
const web = { cluster: 'c', kind: 'election', name: 'web' };

export const HOME_ALERT_CASES: readonly AlertCase[] = [
  ...cases(
    'BrambleServiceDown',
    { labels: web, summary: 'The election web of c is not working; bramble status shows why' },
    {
      'its state changes while it fails': {
        ...service('no leader', '2x9 stale'),
        ...service('failing', '_x10 2x60'),
      },
      'the standbys have waited for a minute': service('waiting', '_x12 2x12'),
    },
  ),
  ...cases(
    'BrambleServiceDegraded',
    { labels: web, summary: 'The election web of c needs attention; bramble status shows why' },
    {
      'it has no standby': service('no standby', '1x80'),
      'a dead node is the cause': {
        ...service('no standby', '1x80'),
        'ALERTS{alertname="BrambleNodeDown",alertstate="firing",cluster="c"}': '1x80',
      },
    },
  ).map((each) => ({ ...each, at: '6m' })),
  ...cases(
    'BrambleServiceRescued',
    {
      labels: { ...web, node: 'n1' },
      summary: 'Node n1 of c is rescuing web, which has no saves or failover until a majority is back',
    },
    {
      'a rescue lasts': { [`bramble_service_rescue_start_timestamp_seconds${on('n1', WEB)}`]: '0x60' },
      'it has ended': { [`bramble_service_rescue_start_timestamp_seconds${on('n1', WEB)}`]: '0x20 stale' },
    },
  ),
  ...cases(
    'BrambleServiceCrashing',
    {
      labels: web,
      summary:
        'The election web of c has crashed or hung at least 3 times within an hour; bramble status shows where',
    },
    { 'it has crashed three times': crashes('3x60'), 'it has crashed twice': crashes('2x60') },
  ),
  ...cases(
    'BrambleServiceNotStarting',
    {
      labels: web,
      summary: 'The election web of c has been starting for 15 minutes; bramble status shows where',
    },
    {
      'its start hangs': service('starting', '0x200'),
      'it starts slowly': service('starting', '_x80 0x120'),
    },
  ).map((each) => ({ ...each, at: '16m' })),
  ...cases(
    'BrambleFolderDiskFailing',
    {
      labels: { ...web, node: 'n2' },
      summary:
        'Node n2 of c cannot run web, because the disk of its folder is read-only or returns I/O errors',
    },
    {
      'a standby has that disk': failingDisk,
      'the holder has it': { ...failingDisk, ...service('disk failing', '2x60') },
    },
  ),
  ...cases(
    'BrambleDiskReadOnly',
    {
      labels: n1,
      summary:
        'The disk of node n1 of c is read-only, so its server cannot vote; run sudo bramble doctor there',
    },
    { 'the disk turns read-only': readOnly('0x5 1x60'), 'a reboot has repaired it': readOnly('1x10 0x60') },
  ),
  ...cases(
    'BrambleVipConflict',
    {
      labels: holder,
      summary:
        'Node n1 of c holds 10.0.0.53, but another machine has it too; bramble status shows its MAC address',
    },
    { 'another machine replies': conflict('1x60'), 'it has just begun to': conflict('0x21 1x60') },
  ),
  ...cases(
    'BrambleVipPinned',
    {
      labels: holder,
      summary:
        'Node n1 of c has 10.0.0.53 permanently, so it cannot fail over; sudo bramble doctor shows how to remove it',
    },
    {
      'the majority is back': { ...pinned, ...threeServers() },
      'the majority is still lost': {
        ...pinned,
        [`up${on('n1')}`]: '1x60',
        [`bramble_has_leader${on('n1')}`]: '0x60',
      },
    },
  ),
  ...cases(
    'BrambleNoToleranceLeft',
    { labels: { cluster: 'c' }, summary: 'Cluster c will lose quorum if one more server fails' },
    {
      'one direction between the followers is cut': threeServers(/n2>n3/),
      'a voter’s disk is read-only': { ...threeServers(), ...readOnly('1x60') },
      'all links and disks work': { ...threeServers(), ...readOnly('0x60') },
    },
  ),
  ...(
    [
      {
        alert: 'BrambleVipUnheld',
        series: { [`bramble_vip_held${on('n1', ',address="10.0.0.83"')}`]: '0x60' },
        labels: { address: '10.0.0.83' },
        summary:
          'No node of c reports holding the virtual address mosquitto (10.0.0.83); run sudo bramble doctor',
      },
      {
        alert: 'BrambleServiceDown',
        series: {
          [`bramble_service_level${on('n1', ',kind="address",name="10.0.0.83",state="failing"')}`]: '2x60',
        },
        labels: { kind: 'address', name: '10.0.0.83' },
        summary: 'The address mosquitto (10.0.0.83) of c is not working; bramble status shows why',
      },
      {
        alert: 'BrambleFolderNotSaved',
        series: { [`bramble_folder_unsaved${on('n1', ',name="vip-10.0.0.83"')}`]: '1x60' },
        labels: { name: 'vip-10.0.0.83' },
        summary:
          'Changes to the folder of mosquitto (10.0.0.83) in c are not saved, and it has no save; bramble status shows why',
      },
    ] as const
  ).map(({ alert, series, labels, summary }) => ({
    alert,
    when: 'the service runs a unit, which the text names and the labels do not',
    series: {
      ...series,
      [`bramble_service_info${on('n1', ',kind="address",name="10.0.0.83",lock="vip-10.0.0.83",title="mosquitto (10.0.0.83)"')}`]:
        '1x60',
    },
    at: '3m',
    expectedAlerts: [{ labels: { cluster: 'c', ...labels }, summary }],
  })),
];
