import assert from 'node:assert/strict';
import { parse } from 'yaml';
import { INVENTORY_LISTS } from '#service-manager/units/entry.ts';
import { step, UNCHANGED } from './step.ts';

step('site.yml changes nothing the second time', async (cluster) => {
  const before = await cluster.invocations();
  const { changed, output } = await cluster.deployment.succeed('site.yml');
  const changingTasks = output
    .split(/^(?=TASK |RUNNING HANDLER )/m)
    .filter((task) => /^changed: /m.test(task));
  assert.deepEqual(changed, UNCHANGED, `${JSON.stringify(changed)}\n${changingTasks.join('')}`);
  assert.deepEqual(await cluster.invocations(), before);
  const { hosts } = parse(await cluster.run('bramble inventory')).all.children.bramble;
  const countsOf = (host: string) =>
    Object.values(INVENTORY_LISTS)
      .map((list) => hosts[host][list]?.length ?? 0)
      .join();
  assert.deepEqual(Object.keys(UNCHANGED).map(countsOf), ['2,0,1', '2,1,1', '2,1,1']);
});
