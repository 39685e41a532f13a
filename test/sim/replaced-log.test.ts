import test from 'ava';
import type { RefusedError } from '#core/base/errors.ts';
import { Cluster, simulated } from './cluster.ts';

test('tail: the reader does not resume at its old offset in a log that was deleted and recreated', async (t) => {
  const { seen, ended } = await simulated(() => {
    const cluster = new Cluster(1, { latencyMs: [0.1, 0.5], syncMs: [0.5, 5] });
    const { events } = cluster;
    const seen: (string | null)[] = [];
    let isReplaced = false;
    let ended: RefusedError | null = null;
    const following = cluster.client(async (client) => {
      await client.logs.create('jobs');
      for (let n = 0; n < 3; n++) await client.append('jobs', `old ${n}`);
      try {
        for await (const { text } of client.tail('jobs', { follow: true })) {
          seen.push(text);
          while (seen.length === 3 && !isReplaced) await new Promise<void>((go) => events.after(1, null, go));
        }
      } catch (error) {
        ended = error as RefusedError;
      }
    });
    cluster.pass(() => seen.length === 3, 10_000);
    const other = cluster.client(async (client) => {
      await client.logs.delete('jobs');
      await client.logs.create('jobs');
      for (let n = 0; n < 5; n++) await client.append('jobs', `new ${n}`);
    });
    cluster.pass(() => other.isDone, 10_000);
    isReplaced = true;
    cluster.pass(() => following.isDone, 10_000);
    return { seen, ended: ended as RefusedError | null };
  });
  t.deepEqual(seen, ['old 0', 'old 1', 'old 2']);
  t.like(ended, { name: 'RefusedError', code: 1, reason: 'no-such-log' });
});
