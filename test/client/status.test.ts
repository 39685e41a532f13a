// Ping and status: the client queries every server, and merges the responses.

import test from 'ava';
import { UnreachableError } from '#core/base/errors.ts';
import { mergeStatus } from '#core/client/admin/status.ts';
import type { MemberStatus, ServerStatus } from '#core/wire/client-messages.ts';
import { A, B, C, scene, settled, willing } from '../support/fake-servers.ts';
import { ManualClock } from '../support/manual-clock.ts';

const member = (id: string, more: Partial<MemberStatus> = {}): MemberStatus => ({
  id,
  address: { n1: A, n2: B, n3: C }[id] ?? '',
  role: 'follower',
  voter: true,
  commitIndex: 10,
  appliedIndex: 10,
  durableIndex: 10,
  reachable: true,
  ...more,
});

const view = (node: string, more: Partial<ServerStatus> = {}): ServerStatus => ({
  node,
  version: '0.1.0',
  cluster: 'bramble',
  clusterId: '00',
  leader: 'n1',
  term: 5,
  members: [member('n1', { role: 'leader' }), member('n2'), member('n3')],
  health: 'ok',
  insecure: true,
  uptimeMs: 1,
  metrics: [],
  ...more,
});

test('ping: lists the servers in the given order, and reports a problem for each unresponsive one', async (t) => {
  const { clock, client } = scene(
    { [A]: willing(), [C]: willing() },
    { servers: [A, B, C], timeoutMs: 10_000 },
  );
  const started = clock.now();
  const pinged = await settled(clock, client.ping());
  t.deepEqual(
    pinged.map(({ address, node, roundTripMs }) => [address, node, roundTripMs]),
    [
      [A, 'n1', 2],
      [B, null, null],
      [C, 'n1', 2],
    ],
  );
  t.is(typeof pinged[1]?.problem, 'string');
  // The client does not wait much longer for an unresponsive server than for those that respond.
  t.true(clock.now() - started < 2_000);
  const { clock: other, client: alone } = scene({}, { servers: [A, B], timeoutMs: 500 });
  await t.throwsAsync(settled(other, alone.ping()), {
    instanceOf: UnreachableError,
    message:
      /10\.0\.0\.1.*10\.0\.0\.2.* within 500 ms\. Is a server running there, and does it use this key\?$/,
  });
});

test('ping: lists a server with several addresses once, and does not wait for its unresponsive addresses', async (t) => {
  const { clock, client } = scene({ [B]: willing() }, { servers: [[A, B]], timeoutMs: 10_000 });
  const started = clock.now();
  const pinged = await settled(clock, client.ping());
  t.deepEqual(
    pinged.map(({ address, node }) => [address, node]),
    [[B, 'n1']],
  );
  t.true(clock.now() - started < 100);
  t.is((await settled(clock, client.kv.put('k', 'v'))).revision, 1);
});

test('status: reports the newest term and its leader, and marks the members that responded as reachable', async (t) => {
  const { clock, servers, client } = scene(
    {
      [A]: willing({ status: (_request, reply) => reply({ type: 'status', status: view('n1') }) }),
      [B]: willing({
        status: (_request, reply) => reply({ type: 'status', status: view('n2', { term: 4, leader: 'n3' }) }),
      }),
    },
    { servers: [A, B, C] },
  );
  const status = await settled(clock, client.status());
  t.is(status.leader, 'n1');
  t.is(status.term, 5);
  t.deepEqual(
    status.members.map(({ id, reachable }) => [id, reachable]),
    [
      ['n1', true],
      ['n2', true],
      ['n3', false],
    ],
  );
  t.is(status.servers.length, 3);
  t.is(servers.of('open-session').length, 0);
});

test('status: with everyMember, the client queries all members although it was given only one address', async (t) => {
  const says = (node: string, members: readonly MemberStatus[]) =>
    willing({ status: (_request, reply) => reply({ type: 'status', status: view(node, { members }) }) });
  // What a follower knows of the others.
  const stranger = { role: 'unknown', commitIndex: 0, reachable: false } as const;
  const follower = [member('n1', { role: 'leader' }), member('n2'), member('n3', stranger)];
  const { clock, client } = scene(
    { [B]: says('n2', follower), [C]: says('n3', [member('n3')]) },
    { servers: [B] },
  );
  const rolesOf = async (options: { readonly everyMember?: boolean }) =>
    (await settled(clock, client.status(options))).members.map(({ role, reachable }) => [role, reachable]);
  t.deepEqual((await rolesOf({}))[2], ['unknown', false]);
  const started = clock.now();
  t.deepEqual(await rolesOf({ everyMember: true }), [
    ['leader', false],
    ['follower', true],
    ['follower', true],
  ]);
  t.true(clock.now() - started < 2_000, 'the client does not wait for an unresponsive leader');
});

test('status: the client suspects a slow server that stops responding, even if it had time for only one transmission', async (t) => {
  const clock = new ManualClock();
  const slowly = willing({ ping: (_request, reply) => void clock.after(600, () => reply(pong)) });
  const pong = { type: 'pong', node: 'n2' } as const;
  const { servers, client } = scene({ [A]: willing(), [B]: slowly }, { clock, servers: [A, B] });
  t.is((await settled(clock, client.ping()))[1]?.node, 'n2');
  servers.handlers.delete(B);
  servers.suspected.length = 0;
  t.is((await settled(clock, client.ping()))[1]?.node, null);
  t.true(servers.suspected.includes(B), 'it may have restarted with a new boot id');
});

test('mergeStatus: takes a member’s state from the member and its address from the others; an unknown leader is null', (t) => {
  const follower = view('n2', { members: [member('n1', { commitIndex: 3 })] });
  const leader = view('n1', { members: [member('n1', { role: 'leader', commitIndex: 9 })] });
  for (const order of [
    [follower, leader],
    [leader, follower],
  ]) {
    const merged = mergeStatus(order.map((status) => ({ address: A, status, problem: null })));
    t.is(merged.members[0]?.commitIndex, 9);
  }
  const moved = view('n2', { members: [member('n2', { address: C, commitIndex: 7 })] });
  const whole = mergeStatus([view('n1'), moved].map((status) => ({ address: A, status, problem: null })));
  t.like(whole.members[1], { commitIndex: 7, address: B }, 'the address in the configuration');
  const away = view('n1', { members: [member('n1', { role: 'leader', address: C }), member('n2')] });
  const seen = (...views: ServerStatus[]) =>
    mergeStatus(views.map((status) => ({ address: A, status, problem: null }))).members[0]?.address;
  t.is(seen(away, view('n2')), A, 'the address at which the others reach the leader');
  t.is(seen(away), C, 'no other server reports an address');
  const behind = [member('n1', { address: B }), member('n3', { appliedIndex: 3 })];
  t.is(seen(away, view('n3', { members: behind }), view('n2')), A, 'the view of a lagging server is ignored');
  const lost = mergeStatus([
    { address: A, status: null, problem: 'no answer' },
    { address: B, status: view('n2', { leader: null, term: 7 }), problem: null },
  ]);
  t.is(lost.leader, null);
  t.is(lost.term, 7);
});

test('mergeStatus: of two clusters, it shows one with a leader, and prefers the restored one', (t) => {
  const restored = (leader: string | null, tokens: number, members = [member('n2')]) =>
    view('n2', { clusterId: '11', leader, members, metrics: [{ name: 'tokens_issued', value: tokens }] });
  const merge = (leader: string | null, second: ServerStatus) => {
    const views = [view('n1', { leader }), second];
    const { clusterId, servers } = mergeStatus(
      views.map((status, at) => ({ address: [A, B][at]!, status, problem: null })),
    );
    return [clusterId, ...servers.flatMap(({ other }) => (other ? `${other.node} ${other.relation}` : []))];
  };
  t.deepEqual(merge(null, restored('n2', 1.8e15)), ['11', 'n1 outdated']);
  t.deepEqual(merge('n1', restored('n2', 1.8e15)), ['11', 'n1 outdated']);
  t.deepEqual(merge('n1', restored(null, 1.8e15)), ['00', 'n2 restored']);
  // A server that has started a cluster by mistake, and a restored cluster on other machines, have replaced nothing.
  t.deepEqual(merge('n1', restored('n2', 9)), ['00', 'n2 unknown']);
  t.deepEqual(merge('n1', restored('n2', 1.8e15, [member('n4')])), ['00', 'n2 unknown']);
  t.deepEqual(merge(null, restored('n2', 9)), ['11', 'n1 unknown']);
});

test('mergeStatus: when servers of two clusters respond, it uses the first cluster and reports the others as problems', (t) => {
  // Both clusters call their servers n1, n2 and so on.
  const stranger = view('n1', { clusterId: '11', cluster: 'other', term: 9, leader: 'n2' });
  const views = [view('n2', { clusterId: '' }), view('n1'), stranger].map((status, index) => ({
    address: [C, A, B][index] as string,
    status,
    problem: null,
  }));
  const merged = mergeStatus(views);
  t.like(merged, { clusterId: '00', leader: 'n1', term: 5 });
  t.deepEqual(
    merged.servers.map(({ status }) => status?.clusterId),
    ['', '00', undefined],
  );
  t.regex(merged.servers[2]?.problem ?? '', /different cluster, other \(11\)/);
});
