// Which of a node's ports the output of `ufw status verbose` leaves closed.

import test from 'ava';
import { closedPorts } from '#host/installation/ufw.ts';

const PORTS = [
  { number: 7_700, protocol: 'udp', service: 'the server' },
  { number: 7_710, protocol: 'tcp', service: 'the agent' },
] as const;
const NETWORK = { device: 'eth0', subnet: '192.168.1.0/24', peers: ['10.8.0.2'] };
const BOTH = [7_700, 7_710];

const closed = (status: string): number[] => closedPorts(status, PORTS, NETWORK).map(({ number }) => number);
const active = (rule: string, policy = 'deny'): string => `Status: active
Logging: on (low)
Default: ${policy} (incoming), allow (outgoing), disabled (routed)
New profiles: skip

To                         Action      From
--                         ------      ----
22/tcp                     LIMIT IN    Anywhere
${rule}
22/tcp (v6)                LIMIT IN    Anywhere (v6)
`;

test('closedPorts: a firewall that is off, unreadable or open by default closes nothing', (t) => {
  t.deepEqual(['Status: inactive\n', '', active('', 'allow')].map(closed), [[], [], []]);
  t.deepEqual(closed(active('', 'reject')), BOTH);
});

test('closedPorts: a rule opens its ports, if its protocol, interface and source apply', (t) => {
  for (const [rule, expected] of [
    ['7700/udp                   ALLOW IN    192.168.1.0/24', [7_710]],
    ['7700/tcp                   ALLOW IN    Anywhere', BOTH],
    ['7700                       ALLOW IN    192.168.0.0/16             # mine', [7_710]],
    ['80,7700:7780/tcp           ALLOW IN    Anywhere', [7_700]],
    ['7700/udp (bramble)         ALLOW IN    192.168.1.12', [7_710]],
    ['192.168.1.11 7710/tcp      ALLOW IN    10.8.0.0/24', [7_700]],
    ['Anywhere                   ALLOW IN    192.168.1.0/24', []],
    ['Anywhere                   ALLOW IN    192.168.178.0/24', BOTH],
    ['Anywhere/udp               ALLOW IN    192.168.1.0/24/udp', [7_710]],
    ['Anywhere on eth0           ALLOW IN    Anywhere', []],
    ['Anywhere on wg0            ALLOW IN    Anywhere', BOTH],
    ['7700/udp (v6)              ALLOW IN    Anywhere (v6)', BOTH],
    ['7700/udp                   ALLOW IN    fd00::/8', BOTH],
    ['7700/udp                   ALLOW OUT   Anywhere', BOTH],
  ] as const)
    t.deepEqual(closed(active(rule)), [...expected], rule);
});
