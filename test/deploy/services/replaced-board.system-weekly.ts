import { step } from './step.ts';

step('site.yml gives a replaced board what the dead one ran', async (cluster) => {
  const { bed, deployment, nodes } = cluster;
  deployment.disconnect();
  await bed.cutPower(nodes[0]);
  await bed.wipe(nodes[0]);
  await bed.start(nodes[0]);
  await cluster.prepare(nodes[0]);
  await deployment.succeed('site.yml');
});
