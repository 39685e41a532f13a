// Types the tutorial's commands on a network at home, in their order, and compares what they print with the page.
// Grafana's server is not installed, so the dashboard's own queries go to the Prometheus that the tutorial deploys.

import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import test from 'ava';
import { queryPanels } from '../../dashboards/json.ts';
import { readText } from '../../docs/tools/files.ts';
import { tableOf } from '../dashboards/grafana-data.ts';
import { committedDashboard } from '../dashboards/pictures.ts';
import { Prometheus } from '../dashboards/prometheus.ts';
import { outputMatches, stepsOf } from '../docs/page.ts';
import { boot, type Home, host, NAMES, on, onAll, openHome, play, subnetOf } from '../support/nodes/home.ts';
import { offerPackages } from '../support/nodes/repository.ts';
import { eventually, freePort, Scope, startProgram, type Teardown } from '../support/processes.ts';

/** Types a block of commands, and returns what the terminal shows. */
async function typeBlock(home: Home, block: string): Promise<string> {
  const commands: string[] = block.match(/^for .*?^done$|^[^\n]+$/gms) ?? [];
  const ansible = commands.includes('cd ansible') ? commands.splice(commands.indexOf('cd ansible')) : null;
  let output = '';
  // These two print a service's alias only on a terminal.
  for (const command of commands)
    output += await home.laptop.type(
      `set -e; ${command.replace(/^bramble (?=status$|move )/, 'bramble_on_terminal ')}`,
    );
  return ansible === null ? output : play(home, ansible.slice(0, ansible.indexOf('cd ..')));
}

/** Waits until a table or a timeline of the Cluster dashboard has a current row that matches. */
async function dashboardShows(t: Teardown, home: Home, title: string, row: RegExp): Promise<void> {
  const port = await freePort();
  const tunnel = ['-N', '-L', `${port}:127.0.0.1:9090`, `pi@${host(home, 'pi1').address}`];
  startProgram(t, 'ssh', [...home.bed.sshOptions, ...tunnel]);
  const prometheus = new Prometheus(`http://127.0.0.1:${port}`);
  const panel = queryPanels(committedDashboard('cluster')).find((each) => each.title === title)!;
  const rows = async (): Promise<string[]> => {
    const to = Date.now() / 1_000;
    const data = await prometheus.panelData(panel, { cluster: 'bramble' }, { from: to - 300, to });
    if (panel.type !== 'table')
      return data.series.filter(({ points }) => points.at(-1)![0] > to - 15).map(({ name }) => name);
    const columns = await tableOf(data);
    return (columns[0]?.cells ?? []).map((_, at) => columns.map(({ cells }) => cells[at]!.text).join(' '));
  };
  await eventually(
    async () => (await rows().catch(() => [])).some((text) => row.test(text)),
    `${title}: ${row}`,
  );
}

test('the tutorial prints what it shows, and its faults appear on the dashboard', async (t) => {
  t.timeout(45 * 60_000);
  const scope = new Scope();
  t.teardown(scope.close);
  const home = await openHome(scope);
  const { bed, laptop } = home;
  const packages = ['dnsmasq', 'bind9-host', 'mosquitto', 'mosquitto-clients'];
  const offer = () => Promise.all(NAMES.map((name) => offerPackages(bed, host(home, name), packages)));
  await offer();
  mkdirSync(join(laptop.folder, 'dist'));
  copyFileSync(home.package, join(laptop.folder, 'dist', basename(home.package)));

  const unplug = (name: string) =>
    bed.on(host(home, name), 'sync').then(() => bed.cutPower(host(home, name)));
  const loseAllCards = async (): Promise<void> => {
    home.deployment.disconnect();
    await Promise.all(
      NAMES.map((name) => bed.cutPower(host(home, name)).then(() => bed.wipe(host(home, name)))),
    );
    await Promise.all(NAMES.map((name) => boot(home, name)));
    await offer();
  };
  const shows = (title: string, row: RegExp) => dashboardShows(scope, home, title, row);
  const resolves = async () =>
    t.regex(await laptop.type(`host -t A nas.home.arpa ${bed.node(43).address}`), /has address/);
  /** What the page's prose tells the reader to do or to see before a block, in order. */
  const actions: [RegExp, () => Promise<unknown>][] = [
    [/^host .*\nbramble status/, () => unplug('pi1')],
    [/^bramble status\n$/, () => boot(home, 'pi1')],
    [/fault add/, () => shows('Problems', /No problem/)],
    [/fault clear/, () => shows('Problems', /Node is cut off pi3/)],
    [/fault clear/, () => shows('Injected faults', /partition.*pi3|pi3.*partition/)],
    [/fault clear/, resolves],
    [/mosquitto_sub .*\nbramble status/, () => shows('Service holder', /mosquitto \(.*\.83\) on pi2/)],
    [/mosquitto_sub .*\nbramble status/, () => unplug('pi2')],
    [/^bramble status\n$/, () => shows('Service holder', /mosquitto \(.*\.83\) on pi[13]/)],
    [/^bramble status\n$/, () => boot(home, 'pi2')],
    [/restore\.yml/, loseAllCards],
  ];
  let block = '';
  const page = readText('docs/tutorial.md').replaceAll('192.168.1.', `${subnetOf(bed.controller)}.`);
  for (const step of stepsOf(page)) {
    if (step.type === 'file') {
      block = step.text;
      writeFileSync(join(laptop.folder, step.name), block);
    }
    if (step.type !== 'command') continue;
    while (actions[0]?.[0].test(block)) await actions.shift()![1]();
    let output = '';
    const matches = async (): Promise<boolean> => {
      output = await typeBlock(home, block).catch(String);
      return outputMatches(step.output, output.split('\n').filter(Boolean), []);
    };
    // Only a block that changes nothing may be typed again, as a reader would after waiting.
    const isQuery = /^(?:(?:host|bramble status|ssh pi1 mosquitto_sub).*\n)+$/.test(block);
    const isMatch = await (isQuery
      ? eventually(matches, block).then(
          () => true,
          () => false,
        )
      : matches());
    t.log(`${block}${output.slice(-1_500)}`);
    t.true(isMatch, `line ${step.line}`);
  }
  t.deepEqual(actions, []);
  await resolves();
  t.is(await laptop.type('bramble kv get greeting'), 'hello\n');
  await onAll(home, "sed -n 's/^30 2 [* ]* root //p' /etc/cron.d/heating | grep . >job && sh job");
  t.regex(await on(home, 'pi3', 'bramble read heating'), /^21\n+$/);
  await shows('Service holder', /mosquitto \(.*\.83\) on pi/);
});
