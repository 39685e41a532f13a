// Runs inside user-mode Linux for loss.ts: measures each cluster in turn on a loopback interface with packet loss.

import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { programPath } from '#core/node/programs.ts';
import { ETCD_LOAD } from './etcd.ts';
import { type Figures, summarize } from './results.ts';
import { runRound } from './rounds.ts';
import { startBramble, startEtcd } from './systems.ts';
import { append } from './works.ts';

const { LOSS_PERCENT, LOSS_SECONDS, LOSS_PROGRAMS: programs = '', TMPDIR = '' } = process.env;
const figures: Figures[] = [];
for (const [name, start] of [
  ['bramble', startBramble],
  ['etcd (Go)', startEtcd],
] as const) {
  if (name !== 'bramble' && !existsSync(ETCD_LOAD)) continue;
  const cluster = await start(`${TMPDIR}/${name.slice(0, 4)}`, { programs });
  execFileSync(programPath('tc'), ['qdisc', 'add', 'dev', 'lo', 'root', 'netem', 'loss', `${LOSS_PERCENT}%`]);
  figures.push(summarize(name, [await runRound({ name, cluster }, append(1), Number(LOSS_SECONDS))]));
  execFileSync(programPath('tc'), ['qdisc', 'del', 'dev', 'lo', 'root']);
  await cluster.stop();
}
process.stdout.write(`\nRESULT ${JSON.stringify(figures)}\n`);
process.exit(0);
