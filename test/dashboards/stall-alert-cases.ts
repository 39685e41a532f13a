// The cases of the alert about stalled writes, in the form of alert-cases.ts.

import type { AlertCase } from './alert-cases.ts';

const node = (id: string, more = ''): string => `{job="bramble",cluster="c",node="${id}"${more}}`;

/** A server with a leader, and with these indexes. */
export const indexes = (id: string, last: string, commit: string): Record<string, string> => ({
  [`bramble_has_leader${node(id)}`]: '1x60',
  [`bramble_server_role${node(id, ',role="leader"')}`]: `${Number(id === 'n1')}x60`,
  [`bramble_server_uptime_seconds${node(id)}`]: '0+5x60',
  [`bramble_last_index${node(id)}`]: last,
  [`bramble_commit_index${node(id)}`]: commit,
});

const requests = (inTime: string, all: string): Record<string, string> => ({
  [`bramble_request_duration_seconds_bucket${node('n1', ',le="10"')}`]: inTime,
  [`bramble_request_duration_seconds_bucket${node('n1', ',le="+Inf"')}`]: all,
});

const SUMMARY = 'Cluster c has a leader, but its writes do not finish; bramble status shows stalled disks';
const BUSY = indexes('n1', '9+9x60', '7+9x60');

const SITUATIONS: readonly (readonly [string, Record<string, string>, boolean])[] = [
  ['an entry has waited for 15 s', indexes('n1', '7x8 8x51', '7x60'), true],
  ['only a follower’s agent reports that', indexes('n2', '7x8 8x51', '7x60'), true],
  ['every write takes longer than a client waits', { ...BUSY, ...requests('0x60', '0+1x60') }, true],
  [
    'a former leader has finished its last requests late',
    {
      ...BUSY,
      ...requests('0x60', '0x7 5x52'),
      [`bramble_server_role${node('n1', ',role="leader"')}`]: '1x8 0x51',
    },
    false,
  ],
  ['the first write after a long rest has waited for 10 s', indexes('n1', '7x9 8x50', '7x60'), false],
  ['the cluster is idle', indexes('n1', '7x60', '7x60'), false],
  ['entries always wait, but are committed', { ...BUSY, ...requests('0+9x60', '0+10x60') }, false],
  ['only a follower is stuck', { ...indexes('n1', '9x60', '9x60'), ...indexes('n2', '8x60', '7x60') }, false],
  [
    'a busy leader is scraped only every 35 s',
    { ...indexes('n1', '9 _x6 99', '7 _x6 97'), [`bramble_server_uptime_seconds${node('n1')}`]: '0 _x6 35' },
    false,
  ],
];

export const STALL_ALERT_CASES: readonly AlertCase[] = SITUATIONS.map(([when, series, fires]) => ({
  alert: 'BrambleWritesStalled',
  when,
  series,
  at: '60s',
  expectedAlerts: fires ? [{ labels: { cluster: 'c' }, summary: SUMMARY }] : [],
}));
