// The exact nft script that cuts servers off from each other, and how the agent reads nft's listing.

import test from 'ava';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { NftInjector } from '../../../agent/faults/nft.ts';
import { elementsOf, nftScript, parseTable, tableOf } from '../../../agent/faults/plan/nft.ts';
import { networkFault } from './plan-kit.ts';

test('nftScript: replaces the whole table, and gives each peer its remaining time', (t) => {
  const one = networkFault({ kind: 'partition', hand: 'nft', direction: 'out', endsAt: 20_000 });
  const all = networkFault({ kind: 'partition', hand: 'nft', direction: 'in', peer: null, endsAt: 5_500 });
  t.is(
    nftScript('bramble_faults', [one, all], 0),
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
    owner: '[fd00::1]:7700',
    peers: { n2: '[fd00::2]:7700' },
    devices: { n2: 'eth0' },
  } as const;
  for (const direction of ['in', 'out'] as const) {
    const cut = networkFault({ kind: 'partition', hand: 'nft', direction, endsAt: 5_000, target });
    t.deepEqual(nftScript('bramble_faults', [cut], 9_000).match(/set \w+ .* elements = .*/g), [
      `set ${direction}6 { type ipv6_addr . inet_service; flags timeout; counter; elements = { fd00::2 . 7700 timeout 1s } }`,
    ]);
  }
});

test('nftScript: without faults it removes the table, whether or not one exists', (t) => {
  t.is(
    nftScript('bramble_faults', [], 0),
    'add table inet bramble_faults\ndelete table inet bramble_faults\n',
  );
});

const listing = (packets: number): string => `table inet bramble_faults {
  set in4 {
    elements = { 10.0.0.2 . 7700 counter packets ${packets} bytes 9 timeout 1m expires ${packets}s,
           10.0.0.3 . 7701 counter packets 100 bytes 9 timeout 1m expires 5s }
  }
  set in6 {
  }
  set out4 {
    elements = { 10.0.0.2 . 7700 timeout 1m expires 5s counter packets 7 bytes 9 }
  }
}`;

test('parseTable: counts the datagrams of each element, which do not change the content', (t) => {
  const { packets, content } = parseTable(listing(5));
  const elements = elementsOf(networkFault({ kind: 'partition', direction: 'both', peer: null }));
  t.deepEqual(
    elements.map((element) => packets.get(element)),
    [5, 100, 7, undefined],
  );
  t.is(parseTable(listing(6)).content, content);
  t.not(parseTable(listing(5).replace('7701', '7702')).content, content);
});

test('tableOf: each server has its own table', (t) => {
  const fault = networkFault({ kind: 'partition' });
  t.is(tableOf(fault), 'bramble_faults__7700');
  t.is(
    tableOf({ ...fault, target: { ...fault.target, owner: '[fd00::1]:7700' } }),
    'bramble_faults__fd00__1__7700',
  );
});

test('nftScript: refuses a server’s address that is not a plain IP address', (t) => {
  const fault = networkFault({ kind: 'partition', hand: 'nft', peer: null });
  for (const host of ['10.0.0.2 timeout 1s } }\nflush ruleset\n', '10.0.0.2;flush ruleset', 'n2', '']) {
    const target = { ...fault.target, peers: { n2: `${host}:7700` } };
    t.throws(() => nftScript('bramble_faults', [{ ...fault, target }], 0), {
      message: /n2 is at .*, not an IP address/,
    });
  }
});

test('NftInjector: writes the table again only if it is missing or differs, and any other failure throws', async (t) => {
  const cut = networkFault({ kind: 'partition', hand: 'nft', direction: 'in' });
  const missing = new Error('Error: No such file or directory');
  let kernel: string | Error = missing;
  let writes = 0;
  const injector = new NftInjector(SILENT_LOGGER, async (_tool, _args, script) => {
    if (script !== undefined) [kernel, writes] = [listing(0), writes + 1];
    if (kernel instanceof Error) throw kernel;
    return kernel;
  });
  const after = async (state: string | Error) => {
    kernel = state;
    return [(await injector.reconcile([cut], [])).get(cut.id)?.newPackets, writes];
  };
  t.deepEqual(await after(missing), [0, 1]);
  t.deepEqual(await after(listing(5)), [5, 1]);
  t.deepEqual(await after(listing(7)), [2, 1]);
  t.deepEqual(await after(missing), [0, 2]);
  await t.throwsAsync(after(new Error('Command failed')));
});
