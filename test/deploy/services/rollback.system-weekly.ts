import { step } from './step.ts';

step('rollback.yml restarts every unit', async (cluster) => {
  await cluster.deployment.succeed(...(await cluster.offerUpgrade()));
  await cluster.settle();
  await cluster.deployment.succeed('rollback.yml');
});
