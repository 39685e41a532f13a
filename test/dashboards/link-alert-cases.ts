// The cases of the alerts about links, in the form of alert-cases.ts.

import type { AlertCase } from './alert-cases.ts';

const NODES = ['n1', 'n2', 'n3', 'n4', 'n5'];
const LINK = '{cluster="c",node="n2",peer="n3"}';
const labels = { cluster: 'c', node: 'n2', peer: 'n3' };

/** Five servers, led by n1. `broken` matches the directions in which nothing arrives, such as `n1>n5`. */
export function fiveServers(broken: RegExp, down: readonly string[] = []): Record<string, string> {
  const series: Record<string, string> = {};
  for (const node of NODES) {
    const put = (name: string, value: boolean, more = ''): void => {
      series[`${name}{job="bramble",cluster="c",node="${node}"${more}}`] = `${Number(value)}x60`;
    };
    put('up', true);
    put('bramble_server_up', !down.includes(node));
    if (down.includes(node)) continue;
    put('bramble_server_role', node === 'n1', ',role="leader"');
    for (const peer of NODES.filter((other) => other !== node))
      put('bramble_peer_reachable', !broken.test(`${peer}>${node}`), `,peer="${peer}"`);
  }
  return series;
}

/** Each situation with its unreachable nodes, and whether the link from n3 to n2 has an alert of its own. */
const SITUATIONS: readonly (readonly [string, Record<string, string>, string[], boolean])[] = [
  ['a follower receives nothing', fiveServers(/>n5/), ['n5'], false],
  ['a follower is not heard', fiveServers(/n5>/), ['n5'], false],
  ['two followers hear only each other', fiveServers(/n[123]>n[45]|n[45]>n[123]/), ['n4', 'n5'], false],
  ['one direction between followers is broken', fiveServers(/n3>n2/), [], true],
  ['a server is down', fiveServers(/n5>/, ['n5']), [], false],
  ['all servers but one are down', fiveServers(/>/, NODES.slice(0, 4)), [], false],
];

const losing = (lost: string): Record<string, string> => ({
  [`bramble_peer_datagrams_lost_total${LINK}`]: lost,
  [`bramble_peer_datagrams_received_total${LINK}`]: '0+30x60',
});

/** The link's alert must fire with `summary`, or stay quiet without one. */
function linkCase(alert: string, when: string, series: AlertCase['series'], summary?: string): AlertCase {
  return {
    alert,
    when,
    series,
    at: '150s',
    expectedAlerts: summary === undefined ? [] : [{ labels, summary }],
  };
}

export const LINK_ALERT_CASES: readonly AlertCase[] = [
  ...SITUATIONS.flatMap(([when, series, nodes, isLinkDown]) => [
    {
      alert: 'BrambleNodeUnreachable',
      when,
      series,
      at: '70s',
      expectedAlerts: nodes.map((node) => ({
        labels: { cluster: 'c', node },
        summary: `Node ${node} of c is unreachable for the other servers`,
      })),
    },
    linkCase(
      'BrambleLinkDown',
      when,
      series,
      isLinkDown ? 'Node n2 of c receives nothing from n3' : undefined,
    ),
  ]),
  linkCase(
    'BrambleLinkSlow',
    'a round trip takes 5 s',
    { [`bramble_peer_round_trip_seconds${LINK}`]: '5x60' },
    'A round trip from node n2 to n3 takes 5s',
  ),
  linkCase('BrambleLinkSlow', 'a member is far away', {
    [`bramble_peer_round_trip_seconds${LINK}`]: '0.3x60',
  }),
  linkCase(
    'BramblePacketLoss',
    'a quarter is lost',
    losing('0+10x60'),
    'Node n2 misses 25% of the datagrams from n3',
  ),
  linkCase('BramblePacketLoss', 'a partition has healed', losing('0x3 5000x57')),
];
