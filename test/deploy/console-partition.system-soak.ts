// The Services page while a node is unplugged with its agent, its election and its units. The lab cannot show that,
// because its partitions affect only the servers.

import test from 'ava';
import type { Page } from 'playwright-core';
import { artifactPath, openBrowser } from '../support/browser.ts';
import { deployedCluster } from '../support/nodes/deployed-cluster.ts';
import { row, visit } from '../web/console/data-lab.ts';

const APP = '[Service]\nExecStart=/usr/bin/sleep 1d';

test('Services shows where a service runs after its node is cut off, and that node’s page shows no old state', async (t) => {
  t.timeout(20 * 60_000);
  const { bed, nodes } = await deployedCluster(t);
  const [pi1, pi2, pi3] = nodes;
  const browser = await openBrowser(t, ['--no-proxy-server']);
  const open = async ({ address }: typeof pi1): Promise<Page> => {
    const origin = `http://${address}:7710`;
    const page = await visit(t, { browser, origin }, `${origin}/services`, 'laptop');
    page.setDefaultTimeout(120_000);
    return page;
  };
  const enable = `echo '${APP}' >/etc/systemd/system/app.service; systemctl daemon-reload; bramble failover enable app --unit app`;
  const app = (page: Page, text: RegExp) => row(page, 'Services', text).waitFor();
  const [outside, inside] = [await open(pi3), await open(pi1)];
  await bed.on(pi1, enable);
  await app(outside, /appelectionpi1/);
  await bed.on(pi2, enable);
  for (const page of [outside, inside]) await app(page, /^okappelectionpi1.*standby: pi2/);

  bed.setLink(pi1, 'down');
  await app(outside, /^(no standby|degraded)appelectionpi2.*pi1/);
  await outside
    .getByRole('region', { name: 'Problems' })
    .getByText(/pi1 is (down|cut off)/)
    .first()
    .waitFor();
  t.is(await bed.on(pi2, 'systemctl is-active app'), 'active\n');
  await inside.getByText(/Cannot refresh.* This is the state from \d+.s ago/).waitFor();
  await app(inside, /^unknownapp/);
  t.is(await inside.locator('.badge.good').count(), 0);
  for (const [name, page] of Object.entries({ outside, inside }))
    await page.screenshot({ path: artifactPath(`unplugged-${name}.png`) });

  bed.setLink(pi1, 'up');
  for (const page of [outside, inside]) await app(page, /^okappelectionpi2.*standby: pi1/);
});
