import assert from 'node:assert/strict';
import { step } from './step.ts';

step('reset.yml leaves the folders, and nothing of the units', async (cluster) => {
  const holderOf = await cluster.settle();
  await cluster.deployment.succeed('reset.yml', '-e', 'reset_confirmed=yes');
  for (const [name, folder] of Object.entries({ [cluster.notes]: 'notes', box: 'box' }))
    assert.equal(
      await cluster.bed.on(holderOf(name), `cat /srv/${folder}/marks`),
      `${cluster.marks.join('\n')}\n`,
    );
  assert.deepEqual(await cluster.onAll("find /etc -name 'bramble*'"), ['', '', '']);
});
