import test from 'ava';
import { PROBE_EVERY_MS } from '#core/base/limits.ts';
import { Health } from '#core/raft/health.ts';
import type { ServerId } from '#core/raft/types.ts';
import { Counters } from '#core/server/counters.ts';
import { Peers } from '#core/server/replica/peers/peers.ts';
import type { Endpoint, LinkCounters, Remote } from '#core/transport/interface.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const member = { node: 'n1', storageId: 'disk', address: '10.0.0.1:7700', voter: true };
const from = (boot: string): Remote => ({ boot, keyClass: 'peer', address: member.address });

/** The address that the member's name resolves to. */
let homeNow: string | null = null;

function peersWith(
  endpoint: Partial<Endpoint>,
  clock = new ManualClock(),
  self: ServerId = { node: 'n2', storageId: 'other' },
): Peers {
  return new Peers({
    self,
    endpoint: endpoint as Endpoint,
    clock,
    pauseAwareClock: clock,
    health: new Health(),
    counters: new Counters(),
    resolveHost: () => homeNow,
    configuration: () => ({ clusterId: '', clusterName: '', version: 1, members: [member] }),
  });
}

test('Peers: when a member sends with a new boot id, the server repeats the handshake at once, and only once', (t) => {
  const suspected: string[] = [];
  const peers = peersWith({ suspect: (to) => suspected.push(to) });
  peers.recordContact('n1', from('first'));
  peers.recordContact('n1', from('first'));
  t.deepEqual(suspected, [member.address]);
  // The member's messages keep it responsive, but the replies would still go to its old boot.
  peers.recordContact('n1', from('second'));
  peers.recordContact('n1', from('second'));
  t.deepEqual(suspected, [member.address, member.address]);
});

test('Peers: the server suspects even a responsive member, as long as the endpoint sends to another boot', (t) => {
  // An endpoint sends to the old boot if it got a delayed handshake reply from that boot.
  let spokenTo = 'first';
  let hellos = 0;
  const peers = peersWith({ suspect: (_to, speaks) => void (speaks === spokenTo || hellos++) });
  peers.recordContact('n1', from('second'));
  hellos = 0;
  peers.suspectRestarts();
  t.is(hellos, 1);
  spokenTo = 'second';
  peers.suspectRestarts();
  t.is(hellos, 1);
});

test('Peers.copied: detects a cloned disk if a member requests to join from another address and then sends from its own', (t) => {
  const clock = new ManualClock();
  const peers = peersWith({ boot: 'own', suspect: () => {} }, clock);
  const elsewhere = (boot: string): Remote => ({ boot, keyClass: 'peer', address: '10.0.0.9:7700' });
  /** The member requests to join from `source`, later sends from its own address, and retries the join request. */
  const isCopied = (
    source: Remote,
    home: string | null,
    { disk = member.storageId, afterMs = 2_500 } = {},
  ): boolean => {
    const id = { ...member, storageId: disk };
    const before = peers.detectClone(id, source);
    clock.advance(afterMs);
    if (home !== null) peers.recordContact('n1', from(home));
    clock.advance(500);
    return before === null && peers.detectClone(id, source) === member.address;
  };
  peers.recordContact('n1', from('first'));
  t.false(isCopied(elsewhere('second'), null), 'it has moved');
  t.false(isCopied(elsewhere('third'), 'third'), 'it has two addresses');
  t.false(isCopied(from('fourth'), 'fourth'), 'it has restarted');
  t.false(isCopied(elsewhere('fifth'), 'fourth', { disk: 'another' }), 'it has a disk of its own');
  t.false(isCopied(elsewhere('sixth'), 'fourth', { afterMs: 500 }), 'a datagram was late');
  t.true(isCopied(elsewhere('copy'), 'fourth'));
});

test('Peers.copied: a server recognises a clone of its own disk', (t) => {
  const peers = peersWith({ boot: 'own' }, new ManualClock(), member);
  const elsewhere = { keyClass: 'peer', address: '10.0.0.9:7700' } as const;
  t.is(peers.detectClone(member, { ...elsewhere, boot: 'copy' }), member.address);
  t.is(peers.detectClone(member, { ...elsewhere, boot: 'own' }), null, 'it receives its own message');
});

test('Peers.moved: without a leader, the server replies to a member at its new address, but to only one of two clones of a disk', (t) => {
  const sentTo: string[] = [];
  const clock = new ManualClock();
  const send = (to: string): boolean => sentTo.push(to) > 0;
  const peers = peersWith({ send, suspect: () => {} }, clock);
  const elsewhere: Remote = { boot: 'copy', keyClass: 'peer', address: '10.0.0.9:7700' };
  peers.recordContact('n1', from('first'));
  t.is(peers.handleAddressChange(member, elsewhere, true), null);
  clock.advance(3_000);
  t.is(peers.handleAddressChange({ ...member, storageId: 'another' }, elsewhere, true), null);
  t.is(peers.handleAddressChange(member, elsewhere, false), member.address);
  t.is(peers.handleAddressChange(member, elsewhere, false), null, 'the new address is already known');
  peers.send('n1', new Uint8Array(1));
  t.deepEqual(sentTo, [member.address], 'the address stays while there is a leader');
  t.is(peers.handleAddressChange(member, elsewhere, true), null);
  peers.send('n1', new Uint8Array(1));
  peers.recordContact('n1', from('second'));
  peers.send('n1', new Uint8Array(1));
  clock.advance(3_000);
  peers.recordContact('n1', from('second'));
  peers.send('n1', new Uint8Array(1));
  t.deepEqual(sentTo.slice(1), [elsewhere.address, elsewhere.address, member.address]);
});

test('Peers.moved: the server sends to the address that a member’s name resolves to, and offers it for the configuration', (t) => {
  t.teardown(() => {
    homeNow = null;
  });
  const peers = peersWith({ suspect: () => {} });
  const away = { ...from('second'), address: '10.0.0.7:7700' };
  t.is(peers.handleAddressChange(member, away, false), member.address);
  t.is(peers.addressOf('n1'), member.address, 'the sender may run on a clone of its disk');
  t.is(peers.relocatedMember(), null);
  homeNow = away.address;
  t.is(peers.handleAddressChange(member, away, false), null, 'reported once');
  t.is(peers.addressOf('n1'), away.address);
  t.deepEqual(peers.relocatedMember(), { ...member, address: away.address });
});

test('Peers: a member has not moved just because an earlier version spelled its address differently', (t) => {
  const written = { ...member, address: '[fd00:0::2]:7700' };
  const peers = new Peers({
    self: { node: 'n2', storageId: 'other' },
    endpoint: { suspect: () => {} } as unknown as Endpoint,
    clock: new ManualClock(),
    pauseAwareClock: new ManualClock(),
    health: new Health(),
    counters: new Counters(),
    resolveHost: () => null,
    configuration: () => ({ clusterId: '', clusterName: '', version: 1, members: [written] }),
  });
  t.is(peers.addressOf('n1'), '[fd00::2]:7700');
  t.is(
    peers.handleAddressChange(
      { node: 'n1', storageId: 'disk' },
      { ...from('boot'), address: '[fd00::2]:7700' },
      true,
    ),
    null,
  );
});

test('Peers: late replies to old probes from a returning member do not inflate its round-trip time', (t) => {
  const clock = new ManualClock();
  const link = { datagramsSent: 0 } as LinkCounters;
  const peers = peersWith(
    { suspect: () => {}, send: () => true, watch: () => link, pathInfo: () => null },
    clock,
  );
  let probes = 0;
  const roundTrip = () => peers.metrics().find(([name]) => name === 'peer_round_trip_ms.n1')?.[1];
  const answer = (...numbers: number[]): void => {
    for (const number of numbers) {
      peers.recordContact('n1', from('boot'));
      peers.recordProbeReply('n1', number);
    }
  };
  const probe = (answerAfterMs: number | null): void => {
    peers.probe();
    probes += 1;
    if (answerAfterMs !== null) {
      clock.advance(answerAfterMs);
      answer(probes);
    }
    clock.advance(PROBE_EVERY_MS - (answerAfterMs ?? 0));
  };
  probe(4);
  t.is(roundTrip(), undefined, 'the first one may have waited for the member to start');
  for (let count = 4; count > 0; count--) probe(4);
  t.is(roundTrip(), 4);
  for (let count = 12; count > 0; count--) probe(null);
  answer(...Array.from({ length: 12 }, (_, at) => probes - 11 + at));
  t.is(roundTrip(), 4);
  for (let count = 100; count > 0; count--) probe(20);
  t.true((roundTrip() as number) > 19, 'a link that has become slow is reported');
});

test('Peers.isOtherServer: a server may have a stopped member’s address if its name resolves to it', (t) => {
  const peers = peersWith({ suspect: () => {} });
  homeNow = null;
  t.true(peers.isOtherServer('n3', from('new')));
  homeNow = member.address;
  t.false(peers.isOtherServer('n3', from('new')));
  // A stale DNS record does not turn a request that n1 forwards into one from n3.
  peers.recordContact('n1', from('running'));
  t.true(peers.isOtherServer('n3', from('running')));
  homeNow = null;
});
