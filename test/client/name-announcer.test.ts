// A client announces its name to the leader.

import test from 'ava';
import type { ClientName } from '#core/wire/client-messages.ts';
import {
  A,
  B,
  type FakeServers,
  oneServer,
  pass,
  refused,
  scene,
  settled,
  willing,
} from '../support/fake-servers.ts';

const keptAlive = {
  introduce: (_request: unknown, reply: (body: { type: 'kept-alive' }) => void) =>
    reply({ type: 'kept-alive' }),
};

/** The announcements that the client has sent, and the server that each went to. */
function announced(servers: FakeServers): { to: string; session: number; names: readonly ClientName[] }[] {
  return servers.of('introduce').map(({ to, request: { session, body } }) => ({
    to,
    session,
    names: body.type === 'introduce' ? body.names : [],
  }));
}

test('NameAnnouncer: the client sends its own name with its first lock, and a holder’s name with the lock that has one', async (t) => {
  const { clock, servers, client } = oneServer(keptAlive, { name: ' gate\nway ' });
  await settled(clock, client.kv.put('a', 'b'));
  t.deepEqual(announced(servers), [], 'a client that acquires no lock announces nothing');
  const first = await settled(clock, client.lock('files'));
  await settled(clock, client.lock('other', { holder: 'alice' }));
  t.deepEqual(announced(servers), [
    { to: A, session: 1, names: [{ owner: 0, name: 'gate way' }] },
    { to: A, session: 1, names: [{ owner: 2, name: 'alice' }] },
  ]);
  t.true(first.held);
  await settled(clock, client.close());
});

test('NameAnnouncer: the client repeats its own name after a timeout, until the leader has it', async (t) => {
  let [isSilent, responses] = [true, 0];
  const introduce: typeof keptAlive.introduce = (request, reply) => {
    if (isSilent) return;
    responses++;
    keptAlive.introduce(request, reply);
  };
  const { clock, servers, client } = oneServer({ introduce }, { name: 'pi1' });
  await settled(clock, client.lock('files', { holder: 'alice' }));
  await pass(clock, 25_000, 100);
  isSilent = false;
  await pass(clock, 25_000, 100);
  t.is(responses, 1);
  t.deepEqual(announced(servers).at(-1)?.names, [{ owner: 0, name: 'pi1' }]);
  await settled(clock, client.close());
});

test('NameAnnouncer: the client sends a new leader the names that are still in use', async (t) => {
  let leader = A;
  const second = willing(keptAlive);
  const { clock, servers, client } = scene(
    {
      [A]: (request, reply, sent) =>
        leader === A ? first(request, reply, sent) : reply(refused(5, 'not-leader', leader)),
      [B]: second,
    },
    { name: 'gateway', servers: [A, B] },
  );
  const first = willing(keptAlive);
  const gone = await settled(clock, client.lock('gone', { holder: 'bob' }));
  await settled(clock, client.lock('files', { holder: 'alice' }));
  await settled(clock, gone.release());
  servers.sent.length = 0;
  leader = B;
  await pass(clock, 2_000, 10);
  t.deepEqual(announced(servers), [
    {
      to: B,
      session: 1,
      names: [
        { owner: 0, name: 'gateway' },
        { owner: 2, name: 'alice' },
      ],
    },
  ]);
  await settled(clock, client.close());
});

test('NameAnnouncer: a client without a name sends no announcement', async (t) => {
  const { clock, servers, client } = oneServer({}, { name: '' });
  await settled(clock, client.lock('files'));
  t.deepEqual(announced(servers), []);
  await settled(clock, client.close());
});

test('NameAnnouncer: the client sends the name of a lease’s holder only once, however often it renews', async (t) => {
  const leased = { type: 'leased', session: 7, lock: 'files', token: 3, ttlMs: 2_000 } as const;
  const { clock, servers, client } = oneServer({
    ...keptAlive,
    lease: ({ attempt }, reply) => reply({ ...leased, confirmedAttempt: attempt }),
  });
  const lease = '0'.repeat(32);
  for (let times = 3; times > 0; times--)
    await settled(clock, client.leases.renew(lease, { holder: 'curl' }));
  t.deepEqual(announced(servers), [{ to: A, session: 7, names: [{ owner: 0, name: 'curl' }] }]);
  await settled(clock, client.close());
});
