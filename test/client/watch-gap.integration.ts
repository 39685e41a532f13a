// A resumed watch that may have missed deletions fails, unless the caller can repair its copy.

import test from 'ava';
import { connect } from '#core/index.ts';
import { startServer } from '../support/processes.ts';

test('the command and the library fail at a gap, and resume without one', async (t) => {
  const server = await startServer(t);
  await using client = await connect({ servers: [server.address], insecure: true });
  await client.kv.put('app/unchanged', '1');
  const { revision } = await client.kv.put('app/deleted', '1');
  await client.kv.delete('app/deleted');
  const watch = ['kv', 'watch', 'app/', '--since', `${revision}`];
  t.is(await server.start(watch).line(/./), 'app/deleted');

  const others = Array.from({ length: 128 }, (_, index) => ({ put: `other/${index}`, value: '' }));
  await Promise.all(Array.from({ length: 33 }, () => client.write(others)));
  await client.kv.put('app/changed', '2');

  const { code, stdout, stderr } = await server.run(watch);
  t.deepEqual([code, String(stdout)], [4, '']);
  t.regex(stderr, /may have missed deletions, because .* compacted.*\[history-trimmed\]/);
  t.regex(stderr, /use --initial instead of --since/);

  await t.throwsAsync(client.kv.watch('app/', { since: revision }).next(), {
    message: /may have missed deletions/,
  });
  await using changes = client.kv.watch('app/', { since: revision, keys: ['app/unchanged', 'app/deleted'] });
  t.like((await changes.next()).value, { key: 'app/deleted', value: null });
});
