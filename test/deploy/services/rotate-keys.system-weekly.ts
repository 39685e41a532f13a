import assert from 'node:assert/strict';
import { step } from './step.ts';

step('rotate-keys.yml restarts the units only when their key changes', async (cluster) => {
  for (const restarts of [false, true, false]) {
    const before = await cluster.invocations();
    await cluster.deployment.succeed('rotate-keys.yml');
    if (restarts) assert.notDeepEqual(await cluster.invocations(), before);
    else assert.deepEqual(await cluster.invocations(), before);
  }
});
