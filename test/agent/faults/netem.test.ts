// The exact tc commands that inject network faults.

import test from 'ava';
import { SHAPED_DATAGRAMS_MAX } from '#core/base/limits.ts';
import * as netem from '../../../agent/faults/plan/netem.ts';
import type { NetworkFault } from '../../../agent/faults/tc-device.ts';
import { devicesTo, networkFault, PEERS } from './plan-kit.ts';

const { leaves, netemProblem, rootOwner, tcCommands: steps } = netem;
type Leaf = netem.Leaf;

const commands = (before: readonly Leaf[], after: readonly Leaf[]): string[] =>
  steps('eth0', before, after).map((args) => args.join(' '));

const ROOT = 'qdisc add dev eth0 root handle b7a: prio bands 16 priomap 1 2 2 2 1 2 0 0 1 1 1 1 1 1 1 1';
const TO_N2 =
  'protocol ip pref 104 u32 match ip dst 10.0.0.2/32 match ip protocol 17 0xff match ip sport 7700 0xffff match ip dport 7700 0xffff';

test('steps: the first fault adds the root, then a netem for its peer, then the filter', (t) => {
  const after = leaves([networkFault({ kind: 'delay', delayMs: 40, jitterMs: 10 })]);
  t.deepEqual(commands([], after), [
    ROOT,
    'qdisc add dev eth0 parent b7a:4 handle b04: netem limit 10000 delay 40ms 10ms',
    `filter add dev eth0 parent b7a: ${TO_N2} flowid b7a:4`,
  ]);
});

test('steps: a second fault on a link replaces that link’s netem, and leaves the root and other peers alone', (t) => {
  const delay = networkFault({ kind: 'delay', delayMs: 40, peer: null });
  const loss = networkFault({ kind: 'loss', percent: 2.5 });
  t.deepEqual(commands(leaves([delay]), leaves([delay, loss])), [
    'filter del dev eth0 parent b7a: protocol ip pref 104',
    'qdisc del dev eth0 parent b7a:4',
    'qdisc add dev eth0 parent b7a:4 handle b04: netem limit 10000 delay 40ms loss 2.5%',
    `filter add dev eth0 parent b7a: ${TO_N2} flowid b7a:4`,
  ]);
});

test('steps: a rate limit drops datagrams that would wait over half a second, like the server’s own limit', (t) => {
  const [, , filter] = commands([], leaves([networkFault({ kind: 'rate', kilobitsPerSecond: 800 })]));
  t.regex(filter ?? '', / flowid b7a:4 action police rate 800kbit burst 51514 conform-exceed drop\/ok$/);
  t.is(netem.QUEUED_DATAGRAMS_MAX, SHAPED_DATAGRAMS_MAX);
});

test('steps: returns no commands if nothing has changed', (t) => {
  const state = leaves([networkFault({ kind: 'rate', kilobitsPerSecond: 500 })]);
  t.deepEqual(commands(state, state), []);
});

const netems: readonly (readonly [string, readonly NetworkFault[], string])[] = [
  ['reorder', [networkFault({ kind: 'reorder', percent: 25 })], 'limit 10000 delay 10ms reorder 25%'],
  ['duplicate', [networkFault({ kind: 'duplicate', percent: 3 })], 'limit 10000 duplicate 3%'],
  ['rate', [networkFault({ kind: 'rate', kilobitsPerSecond: 500 })], 'limit 10000 rate 500kbit'],
  [
    'partition beside a loss',
    [networkFault({ kind: 'loss', percent: 5 }), networkFault({ kind: 'partition' })],
    'limit 10000 loss 100%',
  ],
];

for (const [kind, faults, expected] of netems) {
  test(`leaves: translates ${kind} into netem's arguments`, (t) => {
    t.is(leaves(faults)[0]?.netem.join(' '), expected);
  });
}

test('leaves: a peer that joined during a fault gets its own band', (t) => {
  const peers = { ...PEERS, n4: '10.0.0.4:7700' };
  const target = { type: 'network', port: 7_700, peers, devices: devicesTo(peers) } as const;
  const faults = [
    networkFault({ kind: 'delay', delayMs: 40 }),
    networkFault({ kind: 'loss', percent: 5, peer: 'n4', target }),
  ];
  t.deepEqual(
    leaves(faults).map(({ band, netem }) => `${band} ${netem.join(' ')}`),
    ['4 limit 10000 delay 40ms', '6 limit 10000 loss 5%'],
  );
});

test('leaves: a filter matches only UDP between the two servers’ ports, also over IPv6', (t) => {
  const target = {
    type: 'network',
    port: 7_700,
    peers: { n2: '[fd00::2]:7700' },
    devices: { n2: 'eth0' },
  } as const;
  const [leaf] = leaves([networkFault({ kind: 'loss', percent: 1, target })]);
  t.is(
    leaf?.match.join(' '),
    'protocol ipv6 pref 104 u32 match ip6 dst fd00::2/128 match ip6 protocol 17 0xff match ip6 sport 7700 0xffff match ip6 dport 7700 0xffff',
  );
});

test('netemProblem: refuses more peers than bands, and a duplicate fault beside another peer’s netem', (t) => {
  const peers = Object.fromEntries(
    Array.from({ length: 14 }, (_, index) => [`p${index}`, `10.0.1.${index}:7700`]),
  );
  const many = networkFault({
    kind: 'loss',
    percent: 1,
    target: { type: 'network', port: 1, peers, devices: devicesTo(peers) },
  });
  t.regex(netemProblem([many]) ?? '', /14 peers, but tc supports at most 13/);
  const duplicate = networkFault({ kind: 'duplicate', percent: 3 });
  t.is(netemProblem([duplicate]), null);
  t.regex(
    netemProblem([duplicate, networkFault({ kind: 'delay', delayMs: 5, peer: 'n3' })]) ?? '',
    /duplicate cannot/,
  );
});

test('rootOwner: a default qdisc has no owner, ours is known by its handle, any other is left alone', (t) => {
  t.is(rootOwner([{ kind: 'noqueue', handle: '0:', root: true }]), 'none');
  t.is(
    rootOwner([
      { kind: 'prio', handle: 'b7a:', root: true },
      { kind: 'netem', handle: 'b04:' },
    ]),
    'bramble',
  );
  t.is(rootOwner([{ kind: 'htb', handle: '1:', root: true }]), 'other');
  t.is(rootOwner([{ kind: 'htb', handle: 'b7a:', root: true }]), 'other');
});
