import test from 'ava';
import { inCluster, reasonOf, startNode } from '../../support/simulated.ts';

test('a watch follows instances that register, die, pause and deregister', async (t) => {
  await inCluster(async ({ cluster, a, b, pause }) => {
    const seen: string[] = [];
    void (async () => {
      for await (const state of b.services.watch('web'))
        seen.push(state.type === 'unknown' ? '?' : state.instances.map(({ address }) => address).join());
    })();
    await a.services.register('web2', 'other');
    const [pi1, pi2] = [startNode(cluster, 'pi1'), startNode(cluster, 'pi2')];
    await pause(100);
    await pi1.client.services.register('web', 'pi1');
    await pause(100);
    const second = await pi2.client.services.register('web', 'pi2');
    t.deepEqual(
      (await a.services.list()).map(({ address }) => address),
      ['pi1', 'pi2', 'other'],
    );
    pi1.kill();
    await pause(2_100);
    const resume = pi2.pause();
    await pause(5_000);
    t.false(second.registered);
    resume();
    await pause(1_000);
    t.true(second.registered);
    await second.deregister();
    await pause(5_000);
    t.deepEqual(seen, ['', 'pi1', 'pi1,pi2', 'pi2', '', 'pi2', '']);
  });
});

test('a registration is restored after a long outage, and ends with its client', async (t) => {
  await inCluster(async ({ cluster, a, pause }) => {
    const node = startNode(cluster, 'pi1');
    await node.client.services.register('web', 'pi1');
    const heal = node.cutOff();
    await pause(90_000);
    t.deepEqual(await a.services.list('web'), []);
    heal();
    await pause(15_000);
    t.is((await a.services.list('web')).length, 1);
    await node.client.close();
    await pause(1_000);
    t.deepEqual(await a.services.list('web'), []);
    t.is(await reasonOf(a.services.register('w'.repeat(60), 'pi1')), 'bad-name');
    t.is(await reasonOf(a.services.register('web', '')), 'bad-value');
  });
});
