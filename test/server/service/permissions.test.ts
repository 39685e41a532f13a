// Which requests each key class may send.

import test from 'ava';
import { mayRequest } from '#core/server/service/requests/permissions.ts';

const change = { type: 'member-remove', node: 'n1' } as const;
const put = { type: 'operation', operation: { type: 'kv-put', key: 'a', value: 'b' } } as const;
const numbered = { type: 'operation', operation: { type: 'administer', change } } as const;

test('mayRequest: a gateway may write for its clients, but may not change the cluster or take a backup', (t) => {
  t.true(mayRequest('gateway', put));
  t.true(mayRequest('gateway', { type: 'ping' }));
  for (const body of [change, numbered, { type: 'backup', index: 0, offset: 0 } as const]) {
    t.false(mayRequest('gateway', body));
    t.true(mayRequest('client', body));
  }
});

test('mayRequest: an observer may read the status, but may not read or write values', (t) => {
  t.true(mayRequest('observer', { type: 'status' }));
  t.false(mayRequest('observer', { type: 'kv-get', key: 'a', stale: true }));
  t.false(mayRequest('observer', put));
});
