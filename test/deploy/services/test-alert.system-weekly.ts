import assert from 'node:assert/strict';
import { startWebhook } from '../../support/nodes/receivers.ts';
import { step } from './step.ts';

step('test-alert.yml reaches its receiver', async (cluster, scope) => {
  const { bed, deployment } = cluster;
  cluster.webhook = await startWebhook(scope, bed.controller);
  cluster.describe();
  await deployment.succeed('site.yml');
  await deployment.succeed('test-alert.yml');
  assert.match((await cluster.webhook.messages()).join(), /BrambleTestAlert/);
});
