// The exact nft script that cuts servers off from each other, and how the agent reads nft's listing.

import test from 'ava';
import { NftInjector } from '../../../agent/faults/nft.ts';
import { droppedBy, type NftListing, nftScript } from '../../../agent/faults/plan/nft.ts';
import { networkFault } from './plan-kit.ts';

test('nftScript: replaces the whole table, and gives each peer its remaining time', (t) => {
  const one = networkFault({ kind: 'partition', hand: 'nft', direction: 'out', endsAt: 20_000 });
  const all = networkFault({ kind: 'partition', hand: 'nft', direction: 'in', peer: null, endsAt: 5_500 });
  t.is(
    nftScript([one, all], 0),
    `add table inet bramble_faults
delete table inet bramble_faults
table inet bramble_faults {
  set in4 { type ipv4_addr . inet_service; flags timeout; counter; elements = { 10.0.0.2 . 7700 timeout 6s, 10.0.0.3 . 7701 timeout 6s } }
  set in6 { type ipv6_addr . inet_service; flags timeout; counter; }
  set out4 { type ipv4_addr . inet_service; flags timeout; counter; elements = { 10.0.0.2 . 7700 timeout 20s } }
  set out6 { type ipv6_addr . inet_service; flags timeout; counter; }
  chain input { type filter hook input priority -300; policy accept;
    udp dport 7700 ip saddr . udp sport @in4 drop
    udp dport 7700 ip6 saddr . udp sport @in6 drop
  }
  chain output { type filter hook output priority -300; policy accept;
    udp sport 7700 ip daddr . udp dport @out4 drop
    udp sport 7700 ip6 daddr . udp dport @out6 drop
  }
}
`,
  );
});

test('nftScript: works over IPv6, and gives an expired cut a timeout of one second', (t) => {
  const target = {
    type: 'network',
    port: 7_700,
    peers: { n2: '[fd00::2]:7700' },
    devices: { n2: 'eth0' },
  } as const;
  for (const direction of ['in', 'out'] as const) {
    const cut = networkFault({ kind: 'partition', hand: 'nft', direction, endsAt: 5_000, target });
    t.deepEqual(nftScript([cut], 9_000).match(/set \w+ .* elements = .*/g), [
      `set ${direction}6 { type ipv6_addr . inet_service; flags timeout; counter; elements = { fd00::2 . 7700 timeout 1s } }`,
    ]);
  }
});

test('nftScript: without faults it removes the table, whether or not one exists', (t) => {
  t.is(nftScript([], 0), 'add table inet bramble_faults\ndelete table inet bramble_faults\n');
});

test('droppedBy: counts the datagrams of the fault’s peers and directions, and is null once the cut has expired', (t) => {
  const element = (host: string, port: number, packets: number) => ({
    elem: { val: { concat: [host, port] }, counter: { packets } },
  });
  const listing: NftListing = {
    nftables: [
      {},
      { set: { name: 'in4', elem: [element('10.0.0.2', 7_700, 5), element('10.0.0.3', 7_701, 100)] } },
      { set: { name: 'out4', elem: [element('10.0.0.2', 7_700, 7)] } },
      { set: { name: 'out6' } },
    ],
  };
  const cut = (direction: 'in' | 'out' | 'both', peer: string | null) =>
    droppedBy(networkFault({ kind: 'partition', direction, peer }), listing);
  t.is(cut('in', 'n2'), 5);
  t.is(cut('both', 'n2'), 12);
  t.is(cut('in', null), 105);
  t.is(cut('out', 'n3'), null);
});

test('nftScript: refuses a server’s address that is not a plain IP address', (t) => {
  const fault = networkFault({ kind: 'partition', hand: 'nft', peer: null });
  for (const host of ['10.0.0.2 timeout 1s } }\nflush ruleset\n', '10.0.0.2;flush ruleset', 'n2', '']) {
    const target = { ...fault.target, peers: { n2: `${host}:7700` } };
    t.throws(() => nftScript([{ ...fault, target }], 0), { message: /n2 is at .*, not an IP address/ });
  }
});

test('NftInjector: a cut is over once all rules are flushed, and any other failure of nft throws', async (t) => {
  const cut = networkFault({ kind: 'partition', hand: 'nft' });
  const failing = (why: string) => new NftInjector(() => Promise.reject(new Error(why))).packets([cut]);
  t.deepEqual([...(await failing('Error: No such file or directory'))], [[cut.id, null]]);
  await t.throwsAsync(failing('Command failed'));
});
