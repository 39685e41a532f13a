// `npm run bench:services`, as root: what idle nodes with systemd cost, without services and with three adopted ones.
// Each service is a `sleep` with an address, a saved folder and a preferred node, so each node holds one of them. The
// figures cover all of a node's processes, because systemd works for bramble too.

import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { formatSpread } from '../../bench/format.ts';
import { sampleNodes } from '../../bench/node-cost.ts';
import { readProcesses } from '../../bench/process-tree.ts';
import { type Spread, spread } from '../../bench/results.ts';
import { packageFor } from '../support/build.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { offerPackages } from '../support/nodes/repository.ts';
import { Scope, temporaryFolder } from '../support/processes.ts';

const SETTLE_MS = 90_000;
const ROUNDS = { seconds: 20, rounds: 3 };

const scope = new Scope();
const deb = await packageFor(temporaryFolder(scope));
const bed = await Bed.open(scope);
const nodes = [1, 2, 3].map((index) => bed.node(index));
const print = (...cells: string[]): boolean => process.stdout.write(`| ${cells.join(' | ')} |\n`);

async function install(node: TestNode): Promise<void> {
  await bed.start(node);
  await offerPackages(bed, node, ['iputils-arping']);
  execFileSync('scp', ['-q', ...bed.sshOptions, deb, `pi@${node.address}:bramble.deb`]);
  await bed.on(node, 'apt-get install --yes iputils-arping && dpkg --install ~pi/bramble.deb');
}

async function adopt(holder: TestNode, index: number): Promise<void> {
  const name = `app${index}`;
  const flags = `--unit ${name} --folder /var/lib/${name} --prefer ${holder.name}`;
  for (const node of new Set([holder, ...nodes]))
    await bed.on(
      node,
      `set -e; printf '[Service]\\nExecStart=sleep 1d\\n' >/etc/systemd/system/${name}.service
      mkdir /var/lib/${name}; echo data >/var/lib/${name}/file; systemctl daemon-reload
      bramble vip enable ${bed.node(73 + index).address} ${flags} ${node === holder ? '--first' : ''}`,
    );
}

function processesOf({ name }: TestNode) {
  const lists = globSync(`/sys/fs/cgroup/{,unified/}${bed.name}-${name}/**/cgroup.procs`);
  const pids = lists.flatMap((list) => readFileSync(list, 'utf8').split('\n').map(Number));
  return readProcesses().filter(({ pid }) => pids.includes(pid));
}

async function measure(title: string): Promise<void> {
  await sleep(SETTLE_MS);
  const samples = await sampleNodes(() => nodes.map(processesOf), ROUNDS);
  const cells = (['nodePercent', 'privateMebibytes'] as const).map((metric) =>
    formatSpread(spread(samples.map((sample) => sample[metric] as number)) as Spread),
  );
  print(title, ...cells);
}

try {
  await Promise.all(nodes.map(install));
  const [first, ...others] = nodes as [TestNode, ...TestNode[]];
  await bed.on(first, 'bramble init');
  const invitation = (await bed.on(first, 'bramble invite')).trim();
  for (const node of others) await bed.on(node, `echo '${invitation}' | bramble join`);
  print('idle node with systemd', 'CPU, % of a core', 'private memory, MiB');
  print('---', '--:', '--:');
  await measure('no service');
  for (const [index, node] of nodes.entries()) await adopt(node, index);
  await measure('three adopted services');
  // A service that has failed would cost less.
  for (const [index, node] of nodes.entries()) await bed.on(node, `systemctl is-active app${index}`);
} finally {
  await scope.close();
}
