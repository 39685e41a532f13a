/** Runs one scenario and produces its summary, HTML report and exit code. */

import { rmSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { AgentsClient } from '../../agent/faults/agents-client.ts';
import type { Context } from '../../host/parsing/command.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import { verdictJson } from '../../sim/index.ts';
import type { Access } from '../clients/access.ts';
import { compareFiles } from '../clients/verify.ts';
import type { Emit } from '../clients/watch.ts';
import type { LabDescription } from '../local/cluster.ts';
import { makeTemporary } from '../local/folder.ts';
import type { Stop } from '../local/stop.ts';
import type { Lab } from '../local/with-lab.ts';
import { Agents } from './agents.ts';
import { experiment } from './experiment.ts';
import { report } from './report.ts';
import type { Result } from './result.ts';
import type { Scenario } from './scenarios.ts';
import { summary, verdictLabel } from './summary.ts';

export interface Target {
  readonly access: Access;
  readonly agents: Agents;
  /** The servers' data folders, if they are on this machine. */
  readonly servers: readonly { readonly id: string; readonly dataDir: string }[];
}

export interface RunOptions {
  readonly target: Target;
  readonly emit: Emit;
  readonly stop: Stop;
  readonly scenario: Scenario;
  readonly durationMs: number;
  readonly seed: number;
  /** If null, the history goes to a temporary file that is kept only if the run does not pass. */
  readonly historyFile: string | null;
  /** If null, no report is written. */
  readonly reportFile: string | null;
}

export function targetOf({ cluster, access }: Lab): Target {
  return { access, servers: cluster.describe().servers, agents: agentsOf(cluster.describe(), cluster.token) };
}

export function agentsOf({ agents }: LabDescription, token: string): Agents {
  return new Agents(
    new AgentsClient(
      agents.map(({ url }) => new URL(url).host),
      token,
    ),
  );
}

/** Returns an error handler for writes to a user-supplied path. */
export function cannotWrite(path: string) {
  return (error: Error): never => {
    throw wrongUsage(`Cannot write ${path}: ${error.message}`);
  };
}

export async function runScenario(context: Context, options: RunOptions): Promise<number> {
  const { target, stop, seed, scenario, emit } = options;
  const reportFile = options.reportFile === null ? null : resolve(context.folder, options.reportFile);
  const temporaryDirectory = options.historyFile === null ? makeTemporary('bramble-chaos-') : null;
  const historyFile = resolve(
    context.folder,
    options.historyFile ?? join(temporaryDirectory as string, 'history.jsonl'),
  );
  let keepHistory = false;
  const cleanUp = (): void => {
    if (temporaryDirectory !== null && !keepHistory)
      rmSync(temporaryDirectory, { recursive: true, force: true });
  };
  const cancelCleanup = context.onEnd(cleanUp);
  try {
    const seedNote = scenario.name === 'random' ? ` (--seed ${seed})` : '';
    emit('scenario', `${scenario.name}: ${scenario.summary}${seedNote}`, { scenario: scenario.name, seed });
    const result = await experiment({
      ...options,
      access: target.access,
      agents: target.agents,
      entry: context.entry,
      historyFile,
      signal: stop.signal,
      inspect: (logs) => compareFiles(target.servers, logs),
    });
    if (result === null) return stop.exit;
    keepHistory = !result.passed;
    await print(context, result, {
      historyFile: keepHistory || temporaryDirectory === null ? historyFile : null,
    });
    if (reportFile !== null) await writeFile(reportFile, report(result)).catch(cannotWrite(reportFile));
    return { PASSED: EXIT.fine, FAILED: EXIT.no, UNKNOWN: EXIT.unknown }[verdictLabel(result)];
  } finally {
    cancelCleanup();
    cleanUp();
  }
}

async function print(
  { output, settings }: Context,
  result: Result,
  { historyFile }: { readonly historyFile: string | null },
): Promise<void> {
  if (settings.switch('json')) {
    const { scenario, seed, passed, problems, tally, verdict, eventLog } = result;
    await output.json({
      event: 'verdict',
      scenario: scenario.name,
      seed,
      passed,
      problems,
      counts: tally.counts,
      historyFile,
      faults: eventLog.faults,
      leftOut: eventLog.leftOut,
      ...verdictJson(verdict),
    });
    return;
  }
  const colours = { PASSED: 'green', FAILED: 'red', UNKNOWN: 'yellow' } as const;
  const label = verdictLabel(result);
  for (const line of summary(result)) {
    await output.line(line === label ? output.colour(colours[label], line) : line);
  }
  if (historyFile !== null)
    output.message(`The history is in ${historyFile}; bramble check can visualize it.`);
}
