// Transfers of leadership and changes of membership when responses get lost.

import test from 'ava';
import { RefusedError, UnknownOutcomeError } from '#core/base/errors.ts';
import type { ServerStatus } from '#core/wire/client-messages.ts';
import {
  A,
  B,
  type Handler,
  noAnswer,
  oneServer,
  refused,
  scene,
  settled,
  willing,
} from '../support/fake-servers.ts';

const MEMBER = {
  role: 'follower',
  voter: true,
  commitIndex: 1,
  appliedIndex: 1,
  durableIndex: 1,
  reachable: true,
} as const;

/**
 * Two servers that refuse sessions. n1 is the leader until a client requests a transfer. `onTransfer` supplies its response to each attempt.
 * With `hangs`, n1 stops responding after that request, and n2 is the leader after three status requests.
 */
function pair(
  onTransfer: (attempt: number) => Parameters<Parameters<Handler>[1]>[0] | null,
  { hangs = false } = {},
) {
  let leader = 'n1';
  let hasHung = false;
  let requested = 0;
  const server = (node: string): Handler =>
    willing({
      'open-session': refused(4, 'too-many-sessions'),
      status: (_request, reply) => {
        if (hasHung && node === 'n1') return;
        if (hasHung && ++requested === 3) leader = 'n2';
        const members = [
          // With `hangs`, the cluster knows n1 by another address than the client does.
          { ...MEMBER, id: 'n1', address: hangs ? '10.9.9.9:7700' : A },
          { ...MEMBER, id: 'n2', address: B },
        ];
        const of = {
          version: '',
          cluster: 'bramble',
          clusterId: '00',
          health: 'ok',
          insecure: true,
        } as const;
        const status: ServerStatus = { ...of, node, leader, term: 5, members, uptimeMs: 1, metrics: [] };
        reply({ type: 'status', status });
      },
      'transfer-leader': (request, reply) => {
        if (hangs && node === 'n1') {
          hasHung = true;
          return;
        }
        if (leader !== node) return reply(refused(5, 'not-leader', leader === 'n1' ? A : B));
        const said = onTransfer(request.attempt);
        if (said?.type !== 'refused') leader = node === 'n1' ? 'n2' : 'n1';
        if (said !== null) reply(said);
      },
    });
  return { ...scene({ [A]: server('n1'), [B]: server('n2') }, { servers: [B, A] }), leader: () => leader };
}

test('transferLeader: without a name, a lost response does not make the next leader transfer leadership again', async (t) => {
  const { clock, client, servers, leader } = pair(() => null);
  await settled(clock, client.members.transferLeader());
  t.is(leader(), 'n2');
  t.deepEqual([...new Set(servers.of('transfer-leader').map(({ to }) => to))], [A]);
});

test('transferLeader: without a name, the caller gets the leader’s refusal', async (t) => {
  const { clock, client, leader } = pair(() => refused(5, 'no-successor'));
  const error = await t.throwsAsync(settled(clock, client.members.transferLeader()), {
    instanceOf: RefusedError,
  });
  t.is((error as RefusedError).reason, 'no-successor');
  t.is(leader(), 'n1');
});

test('transferLeader: without a name, if the leader hangs, the client waits until another server leads', async (t) => {
  const { clock, client, servers, leader } = pair(() => null, { hangs: true });
  await settled(clock, client.members.transferLeader());
  t.is(leader(), 'n2');
  t.false(servers.of('transfer-leader').some(({ to }) => to === B));
});

test('remove: the outcome is unknown, not a refusal, if an earlier leader may have begun the change', async (t) => {
  const { clock, client } = oneServer({
    'open-session': { type: 'opened', session: 1, hasTable: true },
    administer: noAnswer(3, 'change-under-way'),
  });
  const error = await t.throwsAsync(settled(clock, client.members.remove('n3')));
  t.true(error instanceof UnknownOutcomeError, String(error));
});
