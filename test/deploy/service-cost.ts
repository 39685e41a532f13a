// `npm run bench:services`, as root: what idle nodes with systemd cost, without services and with three adopted ones.
// Each service is a `sleep` with an address, a saved folder and a preferred node, so each node holds one of them. The
// figures cover all of a node's processes, because systemd works for bramble too.
// With `-- --previous`, a cluster of the previous release idles beside it, and is measured in the same rounds.

import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { formatNumber, formatSpread } from '../../bench/format.ts';
import { sampleNodes } from '../../bench/node-cost.ts';
import { readProcesses } from '../../bench/process-tree.ts';
import { type Spread, spread } from '../../bench/results.ts';
import { PREVIOUS_RELEASE } from '../../sim/release-list.ts';
import { packageFor } from '../support/build.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { buildRelease } from '../support/nodes/release-package.ts';
import { offerPackages } from '../support/nodes/repository.ts';
import { Scope, temporaryFolder } from '../support/processes.ts';

const SETTLE_MS = 90_000;
/** Some work recurs once a minute, so a shorter round would miss it. */
const ROUND_SECONDS = 60;

const scope = new Scope();
const { values: options } = parseArgs({
  options: { previous: { type: 'boolean' }, rounds: { type: 'string', default: '3' } },
});
const nodesOf = (bed: Bed): TestNode[] => [1, 2, 3].map((index) => bed.node(index));
const print = (...cells: string[]): boolean => process.stdout.write(`| ${cells.join(' | ')} |\n`);

async function install(bed: Bed, node: TestNode, deb: string): Promise<void> {
  await bed.start(node);
  await offerPackages(bed, node, ['iputils-arping']);
  execFileSync('scp', ['-q', ...bed.sshOptions, deb, `pi@${node.address}:bramble.deb`]);
  await bed.on(node, 'apt-get install --yes iputils-arping && dpkg --install ~pi/bramble.deb');
}

async function adopt(bed: Bed, holder: TestNode, index: number): Promise<void> {
  const name = `app${index}`;
  const flags = `--unit ${name} --folder /var/lib/${name} --prefer ${holder.name}`;
  for (const node of [holder, ...nodesOf(bed).filter(({ name }) => name !== holder.name)])
    await bed.on(
      node,
      `set -e; printf '[Service]\\nExecStart=sleep 1d\\n' >/etc/systemd/system/${name}.service
      mkdir /var/lib/${name}; echo data >/var/lib/${name}/file; systemctl daemon-reload
      bramble vip enable ${bed.node(73 + index).address} ${flags} ${node === holder ? '--first' : ''}`,
    );
}

function processesOf(bed: Bed, { name }: TestNode) {
  const lists = globSync(`/sys/fs/cgroup/{,unified/}${bed.name}-${name}/**/cgroup.procs`);
  const pids = lists.flatMap((list) => readFileSync(list, 'utf8').split('\n').map(Number));
  return readProcesses().filter(({ pid }) => pids.includes(pid));
}

async function startCluster(deb: string): Promise<Bed> {
  const bed = await Bed.open(scope);
  await Promise.all(nodesOf(bed).map((node) => install(bed, node, deb)));
  const [first, ...others] = nodesOf(bed) as [TestNode, ...TestNode[]];
  await bed.on(first, 'bramble init');
  const invitation = (await bed.on(first, 'bramble invite')).trim();
  for (const node of others) await bed.on(node, `echo '${invitation}' | bramble join`);
  return bed;
}

/** Prints a row, and resolves to its median CPU use. */
async function measure(bed: Bed, title: string): Promise<number> {
  await sleep(SETTLE_MS);
  const readNodes = () => nodesOf(bed).map((node) => processesOf(bed, node));
  const samples = await sampleNodes(readNodes, { seconds: ROUND_SECONDS, rounds: Number(options.rounds) });
  const [cpu, memory] = (['nodePercent', 'privateMebibytes'] as const).map((metric) =>
    spread(samples.map((sample) => sample[metric] as number)),
  ) as [Spread, Spread];
  print(title, formatSpread(cpu), formatSpread(memory));
  return cpu.median;
}

try {
  const packages = new Map([['this checkout', await packageFor(temporaryFolder(scope))]]);
  if (options.previous)
    packages.set(
      PREVIOUS_RELEASE.version,
      globSync(`${await buildRelease(PREVIOUS_RELEASE.commit)}/dist/*.deb`)[0]!,
    );
  const clusters: { readonly version: string; readonly bed: Bed }[] = [];
  for (const [version, deb] of packages) clusters.push({ version, bed: await startCluster(deb) });
  const measureAll = (title: string): Promise<number[]> =>
    Promise.all(clusters.map(({ version, bed }) => measure(bed, `${version}, ${title}`)));
  print('idle node with systemd', 'CPU, % of a core', 'private memory, MiB');
  print('---', '--:', '--:');
  const before = await measureAll('no service');
  for (const index of [0, 1, 2])
    await Promise.all(clusters.map(({ bed }) => adopt(bed, bed.node(index + 1), index)));
  const after = await measureAll('three adopted services');
  for (const [at, { version, bed }] of clusters.entries()) {
    // A service that has failed would cost less.
    for (const [index, node] of nodesOf(bed).entries()) await bed.on(node, `systemctl is-active app${index}`);
    print(`${version}, added by the services`, formatNumber(after[at]! - before[at]!), '');
  }
} finally {
  await scope.close();
}
