// The positions that a gateway hands out for keys name their cluster, once every gateway can accept that.

import test from 'ava';
import { jsonOf, Reading, startGateway } from '../support/gateways.ts';
import { eventually, startServer } from '../support/processes.ts';

test('ids are revisions until the raise, and then cursors, which a recreated cluster answers with a reset', async (t) => {
  const old = await startServer(t, { environment: { BRAMBLE_CLUSTER_VERSION_MAX: '6' } });
  const gateway = await startGateway(t, [old.address]);
  const eventsUntil = async (pattern: RegExp, since?: string): Promise<string> => {
    const headers = since === undefined ? {} : { 'last-event-id': since };
    const events = new Reading(await gateway.ask('/kv?as=events', { headers }));
    return events.until(pattern).finally(() => events.leave());
  };
  /** The id of the event of `guest`, and the positions of a listing and of a page. */
  const positions = async () => [
    /^id: (.*)\n.*guest/m.exec(await eventsUntil(/guest/))?.[1],
    (await gateway.ask('/kv')).headers.get('bramble-cursor'),
    (await jsonOf(gateway.ask('/keys'))).cursor,
  ];
  await old.run(['kv', 'put', 'guest', 'yes']);
  t.deepEqual(await positions(), ['1', '1', '1']);

  await old.kill();
  const upgraded = await startServer(t, { dataDir: old.dataDir, listen: old.address });
  t.deepEqual(await positions(), ['1', '1', '1']);
  t.like(await upgraded.run(['cluster-version', 'raise']), { code: 0 });
  await eventually(async () => (await positions())[0] !== '1', 'the gateway notices the raise');
  const [cursor, ...others] = (await positions()) as [string, string, string];
  t.regex(cursor, /^1@[0-9a-f]{32}$/);
  t.deepEqual(others, [cursor, cursor]);
  await upgraded.run(['kv', 'put', 'friend', 'yes']);
  for (const since of [cursor, '1']) t.notRegex(await eventsUntil(/friend/, since), /reset|guest/);

  await upgraded.kill();
  const recreated = await startServer(t, { listen: old.address });
  for (const key of ['owner', 'child']) await recreated.run(['kv', 'put', key, 'yes']);
  await eventually(async () => (await gateway.ask('/kv/child')).ok, 'the gateway finds the new cluster');
  t.regex(await eventsUntil(/child/, cursor), /event: reset.*owner.*child/s);
  for (const since of ['1@', 'x', '9'.repeat(16)])
    t.is((await gateway.ask(`/kv?as=events&since=${since}`)).status, 400, since);
});
