/** Runs `bramble chaos`: finds the cluster that the flags name, or starts a lab, and runs a scenario on it. */

import { randomInt } from 'node:crypto';
import { existsSync } from 'node:fs';
import { appendFile, unlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { openAgents } from '../../agent/agents-flags.ts';
import { readUserJson, readUserText } from '../../core/node/user-file.ts';
import type { Context } from '../../host/parsing/command.ts';
import { row } from '../../host/parsing/help.ts';
import { badConfiguration, CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { connectTo } from '../clients/access.ts';
import type { LabDescription } from '../local/cluster.ts';
import { EventPrinter } from '../local/event-printer.ts';
import { Stop } from '../local/stop.ts';
import { withLab } from '../local/with-lab.ts';
import { Agents } from './agents.ts';
import { agentsOf, cannotWrite, runScenario, type Target, targetOf } from './run-scenario.ts';
import { SCENARIOS, scenarioNamed } from './scenarios.ts';

const SEED_MAX = 1_000_000;
const STATUS_TIMEOUT_MS = 10_000;

export async function runChaos(context: Context): Promise<number> {
  const { settings, output, positionals } = context;
  if (settings.switch('list')) {
    const column = Math.max(...SCENARIOS.map(({ name }) => name.length)) + 2;
    for (const { name, summary } of SCENARIOS) {
      if (settings.switch('json')) await output.json({ name, summary });
      else await output.line(row(name, summary, column).join('\n'));
    }
    return EXIT.fine;
  }
  const scenario = scenarioNamed(positionals[0] ?? 'random');
  const historyFile = settings.text('history');
  const reportFile = settings.text('report');
  // Report an unwritable path before any fault is injected.
  for (const name of [historyFile, reportFile]) {
    if (name === null) continue;
    const path = resolve(context.folder, name);
    const isNew = !existsSync(path);
    await appendFile(path, '').catch(cannotWrite(path));
    // Do not leave an empty file behind if the run never starts.
    if (isNew) await unlink(path);
  }
  const stop = new Stop();
  // The run must clear its faults and delete its logs and keys before the program exits.
  context.outliveStdout(stop.onStdoutClosed);
  const options = {
    scenario,
    stop,
    durationMs: settings.number('duration') as number,
    seed: settings.number('seed') ?? randomInt(SEED_MAX),
    historyFile,
    reportFile,
  };
  try {
    const target = await findTarget(context);
    if (target !== null) {
      return await runScenario(context, { ...options, target, emit: new EventPrinter(context).emit });
    }
    const introduce = () => [
      'Starting a lab for this run.',
      'To test your own cluster instead, give --saved-cluster, or source the file keys/environment of site.yml.',
    ];
    const lab = { dir: null, nodes: 3, port: null, stop, introduce };
    const exit = await withLab(context, lab, (started) =>
      runScenario(context, { ...options, target: targetOf(started), emit: started.printer.emit }),
    );
    if (stop.failure !== null) throw new CommandError(`The lab ended: ${stop.failure}`, EXIT.no);
    return exit ?? stop.exit;
  } finally {
    stop.release();
  }
}

/** Returns the cluster given by flags or environment variables, or null if there is none. */
async function findTarget(context: Context): Promise<Target | null> {
  const { settings, folder } = context;
  const dir = settings.text('dir');
  const servers = settings.list('servers');
  const isSaved = settings.source('servers') === 'file' && settings.text('config') === null;
  if (settings.switch('saved-cluster') && !isSaved) {
    throw dir === null && servers === null && settings.text('config') === null
      ? badConfiguration('No cluster is saved: run bramble join, or give --servers')
      : wrongUsage(
          'bramble chaos: --saved-cluster contradicts --dir, --servers, --config and their variables',
        );
  }
  if (dir !== null) return labTarget(resolve(folder, dir));
  if (servers === null) return null;
  if (isSaved) context.output.message(`Injecting faults into the saved cluster at ${servers.join(', ')}.`);
  const keyFile = settings.text('key-file');
  if (keyFile === null && !settings.switch('insecure')) {
    throw badConfiguration('There is no key: give --key-file FILE, or --insecure');
  }
  const seeds = { servers, keyFile: keyFile === null ? null : resolve(folder, keyFile) };
  return {
    access: await withAllMembers(seeds),
    agents: new Agents(openAgents(context, isSaved)),
    servers: [],
  };
}

/** Expands the given servers to the addresses of all members. */
async function withAllMembers(access: Target['access']): Promise<Target['access']> {
  const client = await connectTo(access, STATUS_TIMEOUT_MS);
  try {
    const { members } = await client.status();
    return { ...access, servers: members.map(({ address }) => address) };
  } finally {
    await client.close();
  }
}

function labTarget(directory: string): Target {
  const lab = read(join(directory, 'lab.json'), readUserJson) as LabDescription;
  return {
    access: { servers: lab.servers.map(({ address }) => address), keyFile: lab.keyFile },
    agents: agentsOf(lab, read(lab.tokenFile, readUserText).trim()),
    servers: lab.servers,
  };
}

function read<T>(path: string, reader: (path: string) => T): T {
  try {
    return reader(path);
  } catch (error) {
    throw badConfiguration(`Cannot read ${path}: ${(error as Error).message}`);
  }
}
