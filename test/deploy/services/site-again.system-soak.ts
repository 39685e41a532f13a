// The playbooks that must leave the services alone.

import { parse } from 'yaml';
import { INVENTORY_LISTS } from '#service-manager/units/entry.ts';
import { startMailbox, startWebhook } from '../../support/nodes/receivers.ts';
import { eventually } from '../../support/processes.ts';
import { journey, UNCHANGED } from './journey.ts';

const { step, checkFailover } = journey();

step('site.yml changes nothing the second time', async (t, cluster) => {
  const before = await cluster.invocations();
  const { changed, output } = await cluster.deployment.succeed('site.yml');
  const changingTasks = output
    .split(/^(?=TASK |RUNNING HANDLER )/m)
    .filter((task) => /^changed: /m.test(task));
  t.deepEqual(changed, UNCHANGED, changingTasks.join(''));
  t.deepEqual(await cluster.invocations(), before);
  const { hosts } = parse(await cluster.run('bramble inventory')).all.children.bramble;
  const countsOf = (host: string) =>
    Object.values(INVENTORY_LISTS)
      .map((list) => hosts[host][list]?.length ?? 0)
      .join();
  t.deepEqual(Object.keys(UNCHANGED).map(countsOf), ['2,0,1', '2,1,1', '2,1,1']);
});

step(
  'site.yml --check names the services that empty lists would stop, and stops none',
  async (t, cluster) => {
    const before = await cluster.invocations();
    const empty = JSON.stringify({ bramble_vips: null, bramble_services: null, bramble_workers: null });
    const { output } = await cluster.deployment.succeed('site.yml', '--check', '--diff', '-e', empty);
    t.regex(output, /Stop and disable bramble-failover@box/);
    t.deepEqual(await cluster.invocations(), before);
  },
);

step('test-alert.yml reaches a webhook and a mailbox', async (t, cluster, scope) => {
  const { bed, deployment } = cluster;
  const webhook = await startWebhook(scope, bed.controller);
  const mailbox = await startMailbox(scope, bed.controller);
  const email = { to: 'owner@example.org', smarthost: mailbox.address, require_tls: false };
  cluster.alerts = { webhook: webhook.address, email };
  cluster.describe();
  await deployment.succeed('site.yml');
  await deployment.succeed('test-alert.yml');
  for (const receiver of [webhook, mailbox])
    t.regex((await receiver.messages()).join().replaceAll('=\n', ''), /Test alert from pi1/);
});

step('faults.yml loses no write, and ends no service', async (t, cluster) => {
  const short = 'bramble_chaos=8s bramble_unattended_seconds=10';
  const { output } = await cluster.deployment.succeed('faults.yml', '-e', short);
  t.regex(output, /\d+ appends were acknowledged\. The logs have each once/);
  t.regex(output, /Linearizable: no acknowledged write was lost/);
  if (cluster.alerts !== null) t.regex(output, /No alert has begun to fire|These alerts have fired/);
  t.notRegex(await cluster.run('bramble log list'), /demonstration/);
  await cluster.checkFolders(await cluster.settle());
});

step('a partition does not outlive the agent that has injected it', async (t, cluster) => {
  const isCutOff = async () => (await cluster.run('nft list tables')).includes('bramble');
  await cluster.run('bramble fault add partition --node pi2 --ttl 10m');
  t.true(await isCutOff());
  await cluster.run('systemctl kill --signal=KILL --kill-who=main bramble-agent');
  await eventually(async () => !(await isCutOff()), 'the partition is over');
});

checkFailover();
