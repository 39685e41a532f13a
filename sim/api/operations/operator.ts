/** Operator and monitoring calls: status, membership changes, cluster version raises and fault injection. */

import type { Reason } from '../../../core/base/codes.ts';
import { SERVER_FAULT_KINDS } from '../../../core/base/faults.ts';
import { SESSIONS_MAX } from '../../../core/base/limits.ts';
import type { Client } from '../../../core/client/client.ts';
import { mismatch } from '../history.ts';
import type { Call, User } from '../user.ts';
import { singleWrite } from './requests.ts';
import { perform } from './writes.ts';

export async function monitor(user: User): Promise<void> {
  const { client, prng, workload } = user;
  const nodes = workload.cluster.servers.map(({ node }) => node);
  const checkKnownNode = (node: string | null): string | null =>
    nodes.includes(node as string) || (node === null && !workload.isFaultFree)
      ? null
      : `the response names the unknown node ${node}`;
  switch (prng.pick(['ping', 'status', 'raftNotes', 'incidents', 'checkDisks'] as const)) {
    case 'ping': {
      const call = await user.call(['ping'], () => client.ping());
      if (call.type === 'ok') for (const { node } of call.value) user.check(call, checkKnownNode(node));
      return;
    }
    case 'status': {
      const options = user.maybe(0.5, { everyMember: true });
      const call = await user.call(['status', options], () => client.status(options));
      if (call.type !== 'ok') return;
      user.check(call, checkKnownNode(call.value.leader));
      if (workload.isFaultFree)
        user.check(
          call,
          mismatch(
            nodes,
            call.value.members.map(({ id }) => id),
          ),
        );
      return;
    }
    case 'checkDisks':
      return void (await user.call(['checkDisks'], () => client.checkDisks()));
    case 'raftNotes':
      return void (await user.call(['raftNotes'], () => client.raftNotes(prng.pick([0, 5]))));
    case 'incidents': {
      const since = prng.pick([0, 1]);
      const call = await user.call(['locks.incidents', since], () => client.locks.incidents(since));
      if (call.type === 'ok')
        user.check(
          call,
          call.value.every(({ number }) => number >= since) ? null : 'an incident precedes `since`',
        );
    }
  }
}

/**
 * Checks the restricted roles: an observer's key cannot access data, and a gateway's key cannot administer the cluster.
 */
export async function useRestrictedKey(user: User): Promise<void> {
  const role = user.prng.pick(['observer', 'gateway'] as const);
  const client = user.connect(role);
  const forbiddenCalls: readonly (() => Promise<unknown>)[] =
    role === 'observer'
      ? [() => client.kv.get('a'), () => client.kv.put('a', 'forbidden')]
      : [() => client.state(), () => client.members.raiseVersion(), () => client.faults.list()];
  const call = await user.call([`forbidden for the ${role}`], user.prng.pick(forbiddenCalls), {
    refusals: ['not-allowed-for-this-key'],
  });
  user.check(call, call.type === 'ok' ? 'the server allowed a call that this role forbids' : null);
  await user.call([`locks.list as ${role}`], () => client.locks.list());
  await client.close();
}

const MEMBER_REFUSALS: readonly Reason[] = [
  'no-such-member',
  'last-voter',
  'no-successor',
  'too-few-left',
  'server-not-heard',
  'change-under-way',
];

export async function changeMembers(user: User): Promise<void> {
  const { prng, workload } = user;
  const { members } = user.client;
  const { servers } = workload.cluster;
  const spare = servers.at(-1)!;
  // Clients know only the initial members' addresses, so n1 is removed only if it is the last member.
  const isAlone = workload.plan.servers === 1 && !spare.isUp;
  const removable = isAlone ? servers : servers.slice(1);
  const [action, node] = prng.pick([
    ['add', isAlone ? 'n9' : spare.node],
    ['remove', prng.pick(removable).node],
    ['transferLeader', prng.pick(servers).node],
    ['transferLeader', ''],
  ] as const);
  if (node === 'n9' && workload.plan.timeoutMs > 2_000) return;
  const address = action === 'add' && prng.chance(0.3) ? spare.address : '';
  const run = (): Promise<void> => (action === 'add' ? members.add(node, address) : members[action](node));
  await user.call([`members.${action}`, node], run, { refusals: MEMBER_REFUSALS });
}

/** Tries to remove n2 while n3 is down, which would leave the cluster without a quorum. */
export async function removeDuringOutage(user: User): Promise<void> {
  const stoppedServer = user.workload.cluster.servers[2];
  if (stoppedServer?.isUp !== true || user.prng.chance(0.7)) return;
  stoppedServer.kill();
  await user.clock.pause(600);
  await user.call(['members.remove', 'n2'], () => user.client.members.remove('n2'), {
    refusals: MEMBER_REFUSALS,
  });
  stoppedServer.start();
}

export function raiseVersion(user: User): Promise<Call<void>> {
  const refusals = ['version-not-supported', 'change-under-way'] as const;
  return user.call(['members.raiseVersion'], () => user.client.members.raiseVersion(), { refusals });
}

export async function injectFault(user: User): Promise<void> {
  const { prng, workload } = user;
  const { faults } = user.client;
  const isAllowed = workload.has('injected-faults');
  const id = prng.pick(['one', 'two', 'three']);
  const fault = {
    kind: prng.pick(SERVER_FAULT_KINDS),
    peer: prng.chance(0.8) ? null : 'n2',
    direction: prng.pick(['in', 'out', 'both'] as const),
    delayMs: 20,
    jitterMs: 5,
    percent: 30,
    kilobitsPerSecond: 500,
  };
  const action = prng.pick(['add', 'add', 'list', 'clear'] as const);
  const run = {
    add: () => faults.add(id, prng.pick([50, 600]), fault),
    list: () => faults.list(),
    clear: () => faults.clear(id),
  }[action];
  const call = await user.call([`faults.${action}`, id, fault.kind], run, {
    refusals: isAllowed ? ['no-such-member', 'too-many-faults'] : ['faults-not-allowed'],
  });
  if (call.type !== 'ok' || action === 'list') return;
  user.check(
    call,
    mismatch(
      isAllowed && action === 'add',
      call.value.some((active) => active.id === id),
    ),
  );
}

/** Connects more clients than there can be sessions. */
export async function connectMany(user: User): Promise<void> {
  const originalClient = user.client;
  const clients: Client[] = [];
  while (clients.length <= SESSIONS_MAX) {
    user.client = user.connect();
    clients.push(user.client);
    if (
      (await perform(user, singleWrite(user, { put: 'b', value: user.workload.uniqueText(0) }))).type !== 'ok'
    )
      break;
  }
  user.client = originalClient;
  await Promise.all(clients.map((client) => client.close()));
}
