// Renders the detailed Markdown report from a run's results.

import { describeKnee, explainUnmetGoal } from './explain.ts';
import { evaluateGoals, type GoalResult } from './goals.ts';
import { formatNumber, goalText, metricText } from './report.ts';
import { type Figures, findMetric, type Metric, type Results, type Row, type Spread } from './results.ts';
import { SLOW_SYNC_MS, SLOW_WORKLOADS, WORKLOADS } from './works.ts';

function renderTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
  const rule = head.map((_, index) => (index === 0 ? '---' : '--:'));
  return [line(head), line(rule), ...rows.map(line)].join('\n');
}

const cell = (spread: Spread | undefined): string =>
  spread === undefined ? '–' : formatNumber(spread.median);

function rateCell({ figures }: Figures): string {
  const rate = figures.perSecond;
  if (rate === undefined || rate.least === rate.most) return cell(rate);
  return `${cell(rate)} (${formatNumber(rate.least)}–${formatNumber(rate.most)})`;
}

function workloadsTable(rows: readonly Row[]): string {
  const columns: readonly Metric[] = [
    ...(['p50Ms', 'p99Ms', 'leaderMicroseconds', 'followerMicroseconds', 'clientMicroseconds'] as const),
    ...(['bytesWritten', 'perDatagram'] as const),
  ];
  const head = [
    'workload',
    'per second',
    'p50 ms',
    'p99 ms',
    'leader µs',
    'follower µs',
    'client µs',
    'disk B',
  ];
  const lines = rows.flatMap(({ title, systems }) =>
    systems.map((one, index) => [
      `${index === 0 ? `**${title}**<br>` : ''}${one.system}`,
      rateCell(one),
      ...columns.map((metric) => cell(one.figures[metric])),
    ]),
  );
  return renderTable([...head, 'requests per datagram'], lines);
}

function othersTable(rows: readonly Row[]): string {
  const lines = rows.flatMap(({ title, systems }) =>
    systems.map(({ system, figures }, index) => {
      const cells = Object.entries(figures).map(([metric, { median, least, most }]) => {
        const range = least === most ? '' : ` (${formatNumber(least)}–${formatNumber(most)})`;
        return `${metricText(metric as Metric, median)}${range}`;
      });
      return [`${index === 0 ? `**${title}**<br>` : ''}${system}`, cells.join(', ')];
    }),
  );
  return renderTable(['', 'median (min–max)'], lines);
}

function goalsTable(all: readonly GoalResult[]): string {
  const formatCells = ({ goal, ours, theirs, value }: GoalResult): string[] => [
    formatNumber(ours),
    theirs === null ? '–' : formatNumber(theirs),
    theirs === null ? formatNumber(value) : `${formatNumber(value)}×`,
    goalText(goal),
  ];
  return renderTable(
    ['goal', 'bramble', 'etcd or baseline', 'ratio', 'target', ''],
    all.map((one) => [one.goal.title, ...formatCells(one), one.isMet ? 'met' : '**not met**']),
  );
}

function profilesTable({ profiles }: Results): string {
  const names = [...new Set(profiles.flatMap(({ parts }) => parts.map(({ name }) => name)))];
  const cpuShare = (index: number, name: string): number =>
    profiles[index]?.parts.find((one) => one.name === name)?.part ?? 0;
  const total = (name: string): number => profiles.reduce((sum, _, index) => sum + cpuShare(index, name), 0);
  return renderTable(
    ['share of CPU time', ...profiles.map(({ id, role }) => `${id}, ${role}`)],
    names
      .toSorted((a, b) => total(b) - total(a))
      .map((name) => [name, ...profiles.map((_, index) => `${Math.round(cpuShare(index, name) * 100)} %`)]),
  );
}

/** Estimates multi-group throughput from the measured costs, with the formula in docs/internals/protocol.md. */
function multiGroupEstimate(results: Results): string {
  const leader = findMetric(results, 'append-64', 'bramble', 'leaderMicroseconds')?.median;
  const follower = findMetric(results, 'append-64', 'bramble', 'followerMicroseconds')?.median;
  if (!leader || follower === undefined) return '';
  const one = 1e6 / leader;
  const multiGroupPerSecond = 3e6 / (leader + 2 * follower);
  return (
    `## Estimated throughput with multiple Raft groups\n\nBy the formula of [the protocol page](../../docs/internals/protocol.md#request-cost): an append costs the leader ${formatNumber(leader)} µs and a follower ${formatNumber(follower)} µs ` +
    `with 64 clients, so one group does at most ${formatNumber(one)} appends per second on single-core servers, and multiple groups ${formatNumber(multiGroupPerSecond)}, ` +
    `${formatNumber(multiGroupPerSecond / one)} times as many; with four cores each, as on a Pi, ${formatNumber((4 * multiGroupPerSecond) / one)} times. Clients are not counted.`
  );
}

/** Goals for the same workload share one explanation. */
function unmetList(results: Results, unmet: readonly GoalResult[]): string {
  const rows = Map.groupBy(unmet, ({ goal }) => goal.ours[0]);
  const points = [...rows.values()].map((group) => {
    const names = group.map(
      ({ goal, value }) => `**${goal.title}** (${formatNumber(value)}, target ${goalText(goal)})`,
    );
    const reasons = new Set(group.map((one) => explainUnmetGoal(results, one)));
    return `- ${names.join('; ')}. ${[...reasons][0]}`;
  });
  return points.join('\n');
}

const SLOW_DISK_HEADING = '## On a slow disk';
const SLOW_DISK_INTRODUCTION = `These workloads simulate a worn or busy SD card: strace delays each return from fdatasync and fsync by ${SLOW_SYNC_MS} ms, for both systems alike. For this, bramble calls fdatasync as etcd does, instead of writing with O_DSYNC. Tracing costs CPU, so compare these rates only with each other.`;

/** `plots` is the path of the plot folder, relative to the page. */
export function renderReport(results: Results, plots: string): string {
  const { machine, versions, rows, curves, profiles, notes, seconds, rounds } = results;
  const all = evaluateGoals(results);
  const unmet = all.filter(({ isMet }) => !isMet);
  const workloads = rows.filter(({ id }) => WORKLOADS.some((work) => work.id === id));
  const slow = rows.filter(({ id }) => SLOW_WORKLOADS.some((work) => work.id === id));
  const others = rows.filter((row) => ![...workloads, ...slow].includes(row) && row.systems.length > 0);
  const failures = [...rows, ...curves].filter(({ failure }) => failure !== undefined);
  const missing = [
    ...notes.map((note) => `- ${note}`),
    ...failures.map(({ title, failure }) => `- ${title}: ${failure}`),
  ];
  const page = [
    '<!-- Generated by `npm run bench -- --report` from the results of `npm run bench -- --full`. Do not edit. -->',
    '# Benchmarks',
    `This run compares bramble and etcd on one machine. Each has three servers on loopback, fsyncs every write and has its own load generator process; bramble's traffic is encrypted. ${rounds === 1 ? 'One round' : `${rounds} rounds`} of ${seconds} s each, alternating between the systems, after a warm-up; the figures are medians. They are not comparable with figures from another machine.`,
    `${machine.processor}, ${machine.cores} cores for servers and clients together, ${machine.memoryGibibytes} GiB, ${machine.kernel}, ${machine.disk}. ${Object.entries(
      versions,
    )
      .map(([name, version]) => `${name} ${version}`)
      .join(
        ', ',
      )}. ${results.began.slice(0, 10)}, ${results.tookSeconds} s, load average ${results.loadBefore} at the start.`,
    '## Goals',
    `${all.length - unmet.length} of ${all.length} goals are met. Ratios are relative to etcd with its Go client, or to a baseline of the machine.`,
    goalsTable(all),
    ...(unmet.length === 0 ? [] : ['### Unmet goals']),
    unmetList(results, unmet),
    '## Workloads',
    `![Operations per second](${plots}/works.svg)`,
    'The µs columns show the CPU time per operation at the leader, at each follower and at the client. The disk column shows the bytes that each member writes per operation.',
    workloadsTable(workloads),
    ...(slow.length === 0 ? [] : [SLOW_DISK_HEADING, SLOW_DISK_INTRODUCTION, workloadsTable(slow)]),
    ...(others.length === 0 ? [] : ['## Other measurements', othersTable(others)]),
    ...(profiles.length === 0 ? [] : ['## CPU profiles', profilesTable(results)]),
    ...(curves.length === 0 ? [] : ['## Scaling']),
    ...curves.flatMap((curve) => [
      `![${curve.title}](${plots}/${curve.id}.svg)`,
      describeKnee(curve, machine.cores),
    ]),
    multiGroupEstimate(results),
    ...(missing.length === 0 ? [] : ['## Skipped or failed measurements', missing.join('\n')]),
  ];
  return `${page.filter((part) => part !== '').join('\n\n')}\n`;
}
