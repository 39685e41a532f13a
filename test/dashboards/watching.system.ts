// No panel and no alert takes old samples for current ones, at scrape intervals of 5 and 60 s, with and without the rules.

import test from 'ava';
import { RECORDED_PROBLEM, RULES_LOADED } from '../../agent/metrics/table.ts';
import type { PanelJson } from '../../dashboards/json.ts';
import { NOT_WATCHED } from '../../dashboards/watching.ts';
import { agent, type Scrape, type State, scraped } from './made-up-cluster.ts';
import { panelsOf, panelTitled, type Query, queryOf, type Sample, simulate } from './simulated-prometheus.ts';

const PANELS = (['cluster', 'node', 'chaos'] as const).flatMap(panelsOf);
const ofTypes = (...types: string[]): PanelJson[] => PANELS.filter(({ type }) => types.includes(type));
const TIMELINES = ofTypes('state-timeline');
/** The seconds between two points in the view of a week. */
const WEEK_STEP = 1_200;

/** What a panel says of each result: the label of its value, or else the value. */
function words({ fieldConfig }: PanelJson, samples: readonly Sample[]): string[] {
  const labels = fieldConfig?.defaults.mappings?.find(({ type }) => type === 'value')?.options ?? {};
  return [...new Set(samples.map(({ value }) => labels[value]?.text ?? String(value)))].sort();
}

/** The mark that the rules leave at each evaluation while Prometheus runs. */
const evaluations = (cluster: string, seconds: number, isOff: (at: number) => boolean) => ({
  [`${RULES_LOADED}{cluster="${cluster}"}`]: Array.from({ length: seconds / 5 + 1 }, (_, index) =>
    isOff(5 * index) ? '_' : '1',
  ).join(' '),
});

for (const scrapeSeconds of [5, 60]) {
  for (const hasRules of [true, false]) {
    const setting = `scrapes every ${scrapeSeconds} s, ${hasRules ? 'with' : 'without'} the rules`;
    const rules = hasRules ? 'all' : 'none';
    /** A cluster whose Prometheus is sometimes off. promtool cannot stop its rules, so their mark is made up too. */
    const withOutage = (cluster: string, seconds: number, isOff: (at: number) => boolean) => ({
      ...scraped(cluster, (node, at) => (isOff(at) ? 'off' : agent(node)), { seconds, scrapeSeconds }),
      ...(hasRules && evaluations(cluster, seconds, isOff)),
    });

    test(`after a restart of Prometheus, only the latest scrape counts (${setting})`, async (t) => {
      const restart =
        (before: State, after: State): State =>
        (node, at) =>
          at < 60 ? before(node, at) : at < 65 ? 'off' : after(node, at);
      const survivor = agent('n3', {
        leader: null,
        unheard: ['n1', 'n2'],
        problems: [{ code: 'no-leader' }],
      });
      const twoDead = restart(
        (node) => agent(node),
        (node) => (node === 'n3' ? survivor : 'down'),
      );
      const recovered = restart(
        (node) => agent(node, { unheard: ['n3'], problems: [{ code: 'node-down', node: 'n3' }] }),
        (node) => agent(node, { leader: 'n2' }),
      );
      const seconds = 65 + scrapeSeconds + 35;
      const series = {
        ...scraped('dead', twoDead, { seconds, scrapeSeconds }),
        ...scraped('recovered', recovered, { seconds, scrapeSeconds }),
      };
      const titles = ['Health', 'Leader', 'Fault tolerance', 'Nodes down', 'Problems', 'Roles'];
      const queries = ['dead', 'recovered'].flatMap((cluster): Query[] => [
        ...titles.map((title): Query => [queryOf(panelTitled(title), { cluster }), seconds]),
        [`ALERTS{cluster="${cluster}",alertname="BrambleMajorityLost",alertstate="firing"}`, seconds],
      ]);
      const shown = (await simulate(t, { series, rules }, queries)).map((samples) =>
        samples
          .filter(({ labels }) => labels.where !== 'Prometheus')
          .map(({ labels, value }) => `${labels.where ?? labels.node ?? ''}=${value}`)
          .sort()
          .join(' '),
      );
      const alert = hasRules ? '=1' : '';
      t.deepEqual(shown.slice(0, 7), [
        '=2',
        'none=0',
        '=-1',
        '=2',
        'c=2 dead=2 n1=2 n2=2',
        'n1=0 n2=0 n3=3',
        alert,
      ]);
      t.deepEqual(shown.slice(7), ['=0', 'n2=1', '=1', '=0', 'recovered=0', 'n1=3 n2=4 n3=3', '']);
    });

    test(`without fresh data, every tile, table and timeline says so, and no graph has a point (${setting})`, async (t) => {
      const series = withOutage('c', 300, (at) => at >= 300);
      const panels = ofTypes('stat', 'table', 'state-timeline', 'timeseries');
      // The last moment is beyond the five minutes for which Prometheus repeats a value.
      const moments = [295, hasRules ? 320 : 480, 900];
      const queries = panels.flatMap((panel) =>
        moments.map((at): Query => [queryOf(panel, { cluster: 'c' }), at]),
      );
      const results = await simulate(t, { series, rules: 'none' }, queries);
      for (const [index, panel] of panels.entries()) {
        const [before = [], ...after] = results
          .slice(3 * index, 3 * index + 3)
          .map((all) => all.map(({ value }) => value));
        const expected = panel.type === 'timeseries' ? [] : [NOT_WATCHED];
        t.false(before.includes(NOT_WATCHED), panel.title);
        t.deepEqual(after, [expected, expected], panel.title);
        if (panel.type !== 'timeseries')
          t.regex(JSON.stringify(panel.fieldConfig), /"not watched","color":"(red|gray)"/);
      }
    });

    test(`a short outage of Prometheus survives the view of a week in every timeline (${setting})`, async (t) => {
      const outageSeconds = hasRules ? 35 : 240;
      const series = {
        ...withOutage('off', WEEK_STEP, (at) => at >= 300 && at < 300 + outageSeconds),
        ...withOutage('on', WEEK_STEP, () => false),
      };
      const queries = TIMELINES.flatMap((panel) =>
        ['off', 'on'].map((cluster): Query => [queryOf(panel, { cluster }, WEEK_STEP), WEEK_STEP]),
      );
      const results = await simulate(t, { series, rules: 'none' }, queries);
      for (const [index, panel] of TIMELINES.entries()) {
        const marks = results
          .slice(2 * index, 2 * index + 2)
          .map((all) => words(panel, all).includes('not watched'));
        t.deepEqual(marks, [true, false], panel.title);
      }
    });

    test(`a short outage of a node or a service survives the view of a week in every timeline (${setting})`, async (t) => {
      const services = (node: string, isBad: boolean): Scrape => ({
        bramble_gateway_up: Number(!isBad),
        'bramble_vip_held{address="a"}': Number(!isBad && node === 'n1'),
        'bramble_job_overdue{name="j"}': Number(isBad),
        'bramble_pi_throttled{condition="under-voltage"}': Number(isBad),
        [`bramble_service_level{kind="election",name="e",holder="${isBad ? 'nobody' : 'n1'}"}`]: isBad
          ? 2
          : 0,
        ...(isBad && { 'bramble_fault_requested_state{kind="kill",target="n3",peer="none"}': 1 }),
      });
      const isBad = (at: number): boolean => at >= 60 && at < 200;
      const state: State = (node, at) =>
        isBad(at) && node === 'n3'
          ? 'down'
          : { ...agent(node, { unheard: isBad(at) ? ['n3'] : [] }), ...services(node, isBad(at)) };
      const backups: State = (_, at) => ({
        'bramble_backup_last_success_timestamp_seconds{location="local"}': at < 200 ? 0 : at,
        bramble_backup_max_age_seconds: 100,
      });
      const seconds = 360;
      const series = {
        ...scraped('c', state, { seconds, scrapeSeconds }),
        ...scraped('c', backups, { seconds, scrapeSeconds, job: 'node' }),
      };
      const expected: Readonly<Record<string, string>> = {
        'Problem history': hasRules ? 'down' : 'not recorded',
        Roles: 'down',
        Alerts: hasRules ? 'firing' : 'no rules',
        Throttling: 'under-voltage',
        'Service holder': 'failure',
        'Address holder': 'no holder',
        'Job overdue': 'yes',
        'Backup too old': 'yes',
        'Firmware throttling flags': 'yes',
        Gateway: 'down',
        Faults: 'active',
      };
      const queries = TIMELINES.map((panel): Query => [queryOf(panel, { cluster: 'c' }, WEEK_STEP), seconds]);
      const results = await simulate(t, { series, rules, ruleSeconds: 15 }, queries);
      for (const [index, panel] of TIMELINES.entries()) {
        const shown = words(panel, results[index]!);
        t.true(shown.includes(expected[panel.title!]!), `${panel.title}: ${shown}`);
      }
    });
  }
}

test('a problem that Prometheus recorded just before its disk was full fires no alert', async (t) => {
  const recorded = (cluster: string): string =>
    `${RECORDED_PROBLEM}{cluster="${cluster}",node="n1",alert="BrambleFollowerLagging"}`;
  const series = { [recorded('full')]: '1 1', [recorded('lasting')]: '1x20' };
  const [firing] = await simulate(t, { series, rules: 'alerts' }, [['ALERTS', 90]]);
  t.deepEqual(
    firing?.map(({ labels }) => labels.cluster),
    ['lasting'],
  );
});
