/**
 * `bramble lab`: runs a local cluster and a workload until it is stopped. With --smoke it runs a smoke test instead.
 */

import { dirname } from 'node:path';
import process from 'node:process';
import { labExports } from '../../host/installation/running-labs.ts';
import type { Context } from '../../host/parsing/command.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { runScenario, targetOf } from '../chaos/run-scenario.ts';
import { scenarioNamed } from '../chaos/scenarios.ts';
import type { LabCluster } from '../local/cluster.ts';
import { Stop } from '../local/stop.ts';
import { withLab } from '../local/with-lab.ts';
import { localPlaces } from '../monitoring/installations.ts';
import { agentFlagsOf, planMonitoring } from '../monitoring/monitoring.ts';
import { supervise } from './supervisor.ts';

const NODES_MAX = 9;

export async function runLab(context: Context): Promise<number> {
  const { settings } = context;
  const smoke = settings.switch('smoke');
  const workload = !settings.switch('no-workload');
  if (smoke && !workload) {
    throw wrongUsage('bramble lab: --smoke needs the workload, so it cannot be combined with --no-workload');
  }
  const queue = settings.switch('queue');
  if (smoke && queue) throw wrongUsage('bramble lab: --smoke cannot be combined with --queue');
  const dir = settings.text('dir');
  const monitoring =
    settings.switch('monitoring') && !smoke ? await planMonitoring(localPlaces(context.folder)) : null;
  const stop = new Stop();
  if (smoke) context.outliveStdout(stop.onStdoutClosed);
  const options = {
    dir,
    nodes: numberInRange(context, 'nodes', 1, NODES_MAX) as number,
    port: numberInRange(context, 'port', 1, 65_535),
    stop,
    agentFlags: monitoring === null ? [] : agentFlagsOf(monitoring),
    introduce: (cluster: LabCluster) =>
      smoke ? [] : introduction(cluster, { dir, entry: context.entry, workload }),
  };
  try {
    const exit = await withLab(context, options, (lab) =>
      smoke
        ? runScenario(context, {
            target: targetOf(lab),
            emit: lab.printer.emit,
            stop,
            scenario: scenarioNamed('smoke'),
            durationMs: 0,
            seed: 1,
            historyFile: dir === null ? null : lab.historyFile,
            reportFile: null,
          })
        : supervise(lab, { stop, workload, queue, monitoring }),
    );
    if (stop.failure !== null) throw new CommandError(`The lab ended: ${stop.failure}`, EXIT.no);
    const code = exit ?? (smoke ? stop.exit : EXIT.fine);
    // An inconclusive check fails the test.
    return code === EXIT.unknown ? EXIT.no : code;
  } finally {
    stop.release();
  }
}

function numberInRange({ settings }: Context, flag: string, low: number, high: number): number | null {
  const value = settings.number(flag);
  if (value === null || (value >= low && value <= high)) return value;
  throw wrongUsage(`bramble lab: --${flag} must be ${low} to ${high}, not ${value}`);
}

function introduction(
  cluster: LabCluster,
  { dir, entry, workload }: { dir: string | null; entry: string | null; workload: boolean },
): string[] {
  const folder = dirname(cluster.keyFile);
  return [
    '',
    `  Console  ${cluster.console}`,
    `  Gateway  ${cluster.gateway}/v1 (HTTP for any language, without a token)`,
    `  Folder   ${folder}${dir === null ? ' (removed at the end)' : ''}`,
    '',
    '  Ctrl-C stops everything. To talk to the cluster, or to break it, from another terminal:',
    '',
    // A new terminal starts in the home directory, and may not have `bramble` on its PATH.
    `    bramble() { ${[process.execPath, ...(entry === null ? [] : [entry])].map(shellWord).join(' ')} "$@"; }`,
    ...labExports(cluster.describe()).map((line) => `    ${line}`),
    '    bramble status; bramble chaos leader-killed',
    '',
    ...(workload
      ? [
          '  Names that begin with lab- are reserved for the lab’s own clients; all others are free to use.',
          '',
        ]
      : []),
  ];
}
