// The warning of a watch that may have missed deletions reaches a user who has set no option.

import { once } from 'node:events';
import process from 'node:process';
import test from 'ava';
import { connect } from '#core/index.ts';
import { startServer } from '../support/processes.ts';

test('the command and the library warn of a gap, and yield only the changed keys', async (t) => {
  const server = await startServer(t);
  await using client = await connect({ servers: [server.address], insecure: true });
  await client.kv.put('app/unchanged', '1');
  const { revision } = await client.kv.put('app/deleted', '1');
  await client.kv.delete('app/deleted');
  const others = Array.from({ length: 128 }, (_, index) => ({ put: `other/${index}`, value: '' }));
  await Promise.all(Array.from({ length: 33 }, () => client.write(others)));
  await client.kv.put('app/changed', '2');

  const command = server.start(['kv', 'watch', 'app/', '--since', `${revision}`, '--quiet']);
  await command.errorLine(/^The watch of "app\/" may have missed deletions, because .* compacted/);
  t.is(await command.line(/./), 'app/changed\t2');

  const warned = once(process, 'warning');
  await using changes = client.kv.watch('app/', { since: revision });
  t.like((await changes.next()).value, { key: 'app/changed' });
  t.like(await warned, [{ code: 'BRAMBLE_WATCH_GAP' }]);
});
