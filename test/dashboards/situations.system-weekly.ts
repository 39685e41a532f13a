// In each of six situations, the Cluster dashboard's first screen and the console's Services page say what is wrong
// and where. The cluster and Prometheus are real; deploy/versions.system-weekly.ts repeats this with Prometheus 3. The
// screenshots are kept in .artifacts/console.

import test from 'ava';
import { artifactPath, openBrowser } from '../support/browser.ts';
import { eventually } from '../support/processes.ts';
import { tableOf } from './grafana-data.ts';
import { show } from './grafana-ui.ts';
import { API_TOKEN, SITUATIONS, type Situation, startHomeSite } from './home-site.ts';
import { SCREEN } from './page.ts';
import { committedDashboard, drawn } from './pictures.ts';

const TIMEOUT_MS = 90_000;

test('the dashboard and the console name what is wrong and where', async (t) => {
  t.timeout(15 * 60_000);
  const site = await startHomeSite(t);
  const browser = await openBrowser(t);
  const viewport = SCREEN;
  const [page, grafana] = [await browser.newPage({ viewport }), await browser.newPage({ viewport })];
  await page.goto(`http://${site.network.agentAddressOf(1)}/services`);
  await page.getByLabel('API token').fill(API_TOKEN);
  await page.keyboard.press('Enter');
  const dashboard = committedDashboard('cluster');
  const variables = { cluster: 'bramble' };
  const from = Date.now() / 1_000;
  const window = () => ({ from, to: Date.now() / 1_000 });
  const columns = async (title: string): Promise<string[][]> => {
    const panel = dashboard.panels.find((each) => each.title === title)!;
    const table = await tableOf(await site.prometheus.panelData(panel, variables, window()));
    return table.map(({ cells }) => cells.map(({ text }) => text));
  };
  const waitFor = (name: string, { problems, page: pattern }: Omit<Situation, 'cause'>): Promise<void> => {
    let seen = '';
    const isShown = async (): Promise<boolean> => {
      await page.waitForTimeout(1_000);
      const [, found = [], places = []] = await columns('Problems');
      const rows = found.map((problem, at) => `${problem}: ${places[at]}`);
      const text = (await page.locator('#page').innerText()).replace(/\s+/g, ' ');
      const hasFault = (await columns('Injected faults'))[0]?.includes('active') ?? false;
      const scraped = await site.prometheus.query('count_over_time(up[1m]) > 3', window(), null);
      seen = `${rows.join('; ')}\n${text}`;
      const isLink = name.endsWith('link');
      const isExplained = hasFault === isLink && text.includes('Injected faults') === isLink;
      return String(rows) === String(problems) && pattern.test(text) && isExplained && scraped.length === 3;
    };
    return eventually(isShown, name, TIMEOUT_MS).catch(({ message }: Error) => {
      throw new Error(`${message}: ${seen}`);
    });
  };
  for (const [name, situation] of Object.entries(SITUATIONS)) {
    await waitFor('recovery', { ...SITUATIONS.healthy!, page: /^(?!.*Show the diagram).*Details ok / });
    const repair = await situation.cause(site);
    await t.notThrowsAsync(waitFor(name, situation));
    if (name === 'healthy') {
      const changes = await site.prometheus.query('changes(bramble_commit_index[10s]) > 0', window(), null);
      t.deepEqual(changes, [], 'an idle cluster writes nothing while the page is open');
    }
    const file = name.replaceAll(' ', '-');
    await page.screenshot({ path: artifactPath(`services-${file}.png`) });
    const { html } = await drawn(site.prometheus, {
      dashboard,
      variables: () => variables,
      window: window(),
    });
    await show(grafana, html);
    await grafana.screenshot({ path: artifactPath(`dashboard-${file}.png`) });
    await repair();
  }
});
