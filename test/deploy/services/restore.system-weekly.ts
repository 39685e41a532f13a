import { step } from './step.ts';

step('restore.yml brings the saves back', async (cluster) => {
  await cluster.run('bramble backup /var/tmp/all.backup');
  await cluster.deployment.succeed(
    'restore.yml',
    '-e',
    'restore_from=/var/tmp/all.backup restore_from_node=pi2 restore_confirmed=yes',
  );
});
