// The console sends an API token only in a secure context, unless its agent allows plain HTTP.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { Page } from 'playwright-core';
import { startAgent, type TestAgent } from '../../support/agents.ts';
import { artifactPath, openBrowser } from '../../support/browser.ts';
import { startGateway } from '../../support/gateways.ts';
import { shared, startServer, temporaryFolder } from '../../support/processes.ts';
import { HOME_TOKEN, openPage, usabilityProblems, visit } from './data-lab.ts';

/** The browser resolves this name to loopback, but does not count it as secure. */
const HOST = 'pi1.test';

const site = shared(test, async (scope) => {
  const server = await startServer(scope);
  const file = join(temporaryFolder(scope), 'tokens.json');
  writeFileSync(file, JSON.stringify({ home: { token: HOME_TOKEN } }), { mode: 0o600 });
  const gateway = await startGateway(scope, [server.address], { flags: ['--insecure', '--tokens', file] });
  const flags = ['--gateway', gateway.url, '--host-names', HOST];
  const environment = { ...server.environment, BRAMBLE_ALLOW_HTTP_SIGN_IN: '1' };
  const [agent, trusting, browser] = await Promise.all([
    startAgent(scope, server, { flags }),
    startAgent(scope, { address: server.address, environment }, { flags }),
    openBrowser(scope, [`--host-resolver-rules=MAP ${HOST} 127.0.0.1`, '--no-proxy-server']),
  ]);
  return { agent, trusting, browser };
});

function openKeys(t: ExecutionContext, agent: TestAgent, host: string): Promise<Page> {
  const origin = `http://${host}:${new URL(agent.url).port}`;
  return visit(t, { browser: site().browser, origin }, `${origin}/keys`, 'laptop');
}

test.serial(
  'over plain HTTP, the page shows the tunnel’s command and sends no token, not even a stored one',
  async (t) => {
    const { agent } = site();
    const page = await openKeys(t, agent, HOST);
    const sent: (string | undefined)[] = [];
    page.on('request', (request) => {
      if (request.url().includes('/gateway/')) sent.push(request.headers().authorization);
    });
    await page.evaluate(`sessionStorage.setItem('bramble-api-token', '${HOME_TOKEN}')`);
    await page.reload();
    const command = page.getByText(`ssh -L 7710:${new URL(agent.url).host} ${HOST}`, { exact: true });
    await command.waitFor();
    t.is(await page.getByRole('link', { name: 'http://localhost:7710/keys' }).count(), 1);
    t.deepEqual(await usabilityProblems(page), []);
    await page.screenshot({ path: artifactPath('sign-in.png') });
    for (const name of ['Logs', 'Services', 'Locks']) {
      await openPage(page, name);
      await page.getByRole('heading', { level: 2, name, exact: true }).first().waitFor();
      await command.waitFor();
      t.is(await page.getByLabel('API token').count(), 0, name);
    }
    await openPage(page, 'Nodes');
    await page.getByRole('table').getByText('n1').first().waitFor();
    t.deepEqual(new Set(sent), new Set([undefined]));
  },
);

const signsIn = test.macro(async (t, agent: 'agent' | 'trusting', host: string) => {
  const page = await openKeys(t, site()[agent], host);
  await page.getByLabel('API token').fill(HOME_TOKEN);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('button', { name: 'Sign out' }).waitFor();
  await page.reload();
  t.regex(await page.locator('.account').innerText(), /home: read, write/);
});

test.serial('the page signs in on localhost', signsIn, 'agent', 'localhost');
test.serial('the page signs in over plain HTTP if the agent allows that', signsIn, 'trusting', HOST);
