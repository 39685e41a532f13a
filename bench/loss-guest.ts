// Runs inside user-mode Linux for loss.ts: measures each system on a loopback interface with packet loss.

import { execFileSync } from 'node:child_process';
import { programPath } from '#core/node/programs.ts';
import type { Series, SystemName } from './results.ts';
import { measureRound } from './rounds.ts';
import { startSystem } from './systems.ts';
import { workload } from './workloads.ts';

const { LOSS_PERCENT, LOSS_SECONDS, LOSS_SYSTEMS = '', LOSS_BINARY: binary = '', TMPDIR = '' } = process.env;
const series: Series[] = [];
for (const system of LOSS_SYSTEMS.split(',') as SystemName[]) {
  const cluster = await startSystem(system, `${TMPDIR}/${system}`, { binary });
  execFileSync(programPath('tc'), ['qdisc', 'add', 'dev', 'lo', 'root', 'netem', 'loss', `${LOSS_PERCENT}%`]);
  series.push({
    system,
    samples: [await measureRound(cluster, workload('append', 1), Number(LOSS_SECONDS))],
  });
  execFileSync(programPath('tc'), ['qdisc', 'del', 'dev', 'lo', 'root']);
  await cluster.stop();
}
process.stdout.write(`\nRESULT ${JSON.stringify(series)}\n`);
process.exit(0);
