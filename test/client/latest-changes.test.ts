import test from 'ava';
import { inCluster } from '../support/simulated.ts';

test('kv.watch with latest yields each current value or deletion once, and nothing that was replaced', async (t) => {
  await inCluster(async ({ a: { kv } }) => {
    await kv.put('x', '1');
    await using changes = kv.watch('', { initial: true, latest: true });
    const next = async () => (await changes.next()).value;
    t.like(await next(), { key: 'x', value: '1' });
    await kv.delete('x');
    await kv.put('y', 'typo');
    await kv.put('x', '2');
    await kv.delete('y');
    t.like(await next(), { key: 'x', value: '2' });
    t.like(await next(), { key: 'y', value: null });
    await kv.put('x', '3');
    t.like(await next(), { key: 'x', value: '3' });
  });
});
