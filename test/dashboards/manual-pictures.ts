// Retakes the manual's dashboard pictures: `node test/dashboards/manual-pictures.ts dashboards/pictures` runs a
// monitored lab for three minutes. It kills the leader once, and later delays a follower. Run it on an idle machine.

import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, Scope } from '../support/processes.ts';
import { PI } from './pi-node.ts';
import { committedDashboard, DASHBOARD_NAMES, drawn, firstScreen, screenshots } from './pictures.ts';
import { startTestbed } from './testbed.ts';

const [target = '.'] = process.argv.slice(2);
const scope = new Scope();
try {
  const t = scope;
  const testbed = await startTestbed(t, { forSecondsMax: Number.POSITIVE_INFINITY, hasRecipes: false });
  const { prometheus } = testbed;
  const now = (): number => Date.now() / 1_000;
  const rates = 'rate(bramble_commit_index{cluster="bramble"}[20s])';
  await eventually(
    async () => (await prometheus.query(rates, { from: 0, to: now() }, null)).length === 3,
    'rates',
  );
  const from = now();
  await sleep(30_000);
  const killed = (await testbed.leader())!;
  await testbed.inject({ kind: 'kill', node: killed, ttlSeconds: 20 });
  await sleep(60_000);
  const leader = await testbed.leader();
  const follower = testbed.nodes.find((node) => node !== killed && node !== leader)!;
  await testbed.inject({ kind: 'delay', node: follower, delayMs: 100, ttlSeconds: 120 });
  await sleep(45_000);
  const window = { from, to: now() };
  const variables = () => ({ cluster: 'bramble' });
  const ofPi = () => ({ ...PI, endurance: '30' });
  const pages = new Map<string, string>();
  for (const name of DASHBOARD_NAMES)
    pages.set(
      name,
      (
        await drawn(prometheus, {
          dashboard: committedDashboard(name),
          variables: name === 'node' ? ofPi : variables,
          window,
        })
      ).html,
    );
  const dashboard = firstScreen(committedDashboard('cluster'));
  pages.set('failover', (await drawn(prometheus, { dashboard, variables, window })).html);
  await screenshots(pages, target);
} finally {
  await scope.close();
}
