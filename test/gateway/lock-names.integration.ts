// Lock names with slashes and colons, in paths, queries and the Bramble-Token header.

import test from 'ava';
import { jsonOf, Reading, sharedGateway } from '../support/gateways.ts';

const gateway = sharedGateway(test);

test('a lock name may have slashes and colons, whether or not the path encodes them', async (t) => {
  const names = ['jobs/backup', 'app:migrate', 'shard:17', '/a//b:', `${'a/'.repeat(31)}:1`];
  for (const [at, lock] of names.entries()) {
    const encoded = encodeURIComponent(lock);
    const held = new Reading(await gateway().ask(`/locks/${lock}`, { method: 'POST' }));
    const token = /"token":(\d+)/.exec(await held.until(/"token":\d+\D/))?.[1];
    t.is((await gateway().ask(`/locks/${encoded}?wait=0s`, { method: 'POST' })).status, 409, lock);
    const found = await jsonOf<{ lock: string }[]>(gateway().ask(`/locks?name=${encoded}`));
    t.deepEqual(
      found.map((each) => each.lock),
      [lock],
    );
    const created = gateway().ask(`/logs/log${at}?guard=${encoded}`, { method: 'PUT' });
    t.like(await jsonOf(created), { guard: lock });
    const append = { method: 'POST', body: 'x', headers: { 'bramble-token': `${lock}:${token}` } };
    t.like(await jsonOf(gateway().ask(`/logs/log${at}`, append)), { offset: 0 });
    t.deepEqual(await jsonOf(gateway().ask(`/locks/${lock}`, { method: 'DELETE' })), { lock });
    t.like(await jsonOf(gateway().ask(`/logs/log${at}`, append)), { reason: 'token-not-current' });
    await held.leave();
    const leased = gateway().ask(`/leases/${String(at).repeat(32)}?lock=${encoded}`, { method: 'PUT' });
    t.like(await jsonOf(leased), { lock });
  }
});

test('an invalid lock name is refused with its rule, and a log name still has neither character', async (t) => {
  const refusal = await jsonOf(gateway().ask('/locks/a/b@c', { method: 'POST' }));
  t.like(refusal, { status: 400, reason: 'bad-name' });
  t.regex(String(refusal.detail), / \/ : /);
  for (const log of ['a:b', 'a%2Fb'])
    t.like(await jsonOf(gateway().ask(`/logs/${log}`, { method: 'PUT' })), { reason: 'bad-name' });
  const headers = { 'bramble-token': 'app:migrate' };
  t.is((await gateway().ask('/kv/k', { method: 'PUT', body: 'v', headers })).status, 400);
});
