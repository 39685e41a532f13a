/**
 * Runs a function with a lab: creates its folder, starts the cluster, writes lab.json, and cleans up afterwards.
 *
 * Invariant: the lab's processes never outlive it. On a clean stop, the lab stops them. After kill -9, their pipes
 * close and they exit by themselves.
 */

import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join, resolve } from 'node:path';
import type { Context } from '../../host/parsing/command.ts';
import { makeUsable } from '../../host/parsing/paths.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import type { Access } from '../clients/access.ts';
import { rotateHistory } from '../clients/history.ts';
import { StartError } from './child.ts';
import { LabCluster } from './cluster.ts';
import { EventPrinter } from './event-printer.ts';
import { advertise, makeFolder } from './folder.ts';
import { isFree, loadPorts, untilFree } from './ports.ts';
import { type Stop, untilAborted } from './stop.ts';

export interface LabOptions {
  /** If null, the lab uses a temporary folder and removes it at the end. */
  readonly dir: string | null;
  readonly nodes: number;
  /** If null, the lab uses any free port. */
  readonly port: number | null;
  readonly stop: Stop;
  readonly agentFlags?: readonly string[];
  /** Returns the banner that is printed at startup. */
  readonly introduce: (cluster: LabCluster) => readonly string[];
}

export interface Lab {
  readonly cluster: LabCluster;
  readonly access: Access;
  readonly directory: string;
  readonly historyFile: string;
  readonly printer: EventPrinter;
  /** The program's entry file, or null in a single-file binary. */
  readonly entry: string | null;
}

/** Resolves to null if the lab was stopped before it was up. */
export async function withLab(
  context: Context,
  options: LabOptions,
  work: (lab: Lab) => Promise<number>,
): Promise<number | null> {
  const { dir, port } = options;
  const permanent = dir === null ? null : resolve(context.folder, dir);
  const isExisting = permanent !== null && (await checkCluster(permanent, options));
  if (!isExisting && port !== null && !(await isFree(port))) {
    throw badConfiguration(`Cannot start the lab: port ${port} is in use; choose another with --port`);
  }
  const temporary = permanent === null ? makeFolder() : null;
  const directory = permanent ?? (temporary?.directory as string);
  await makeUsable(directory);
  const withdraw = temporary === null ? advertise(directory) : () => {};
  const cleanUp = (): void => {
    withdraw();
    if (temporary === null) return;
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    temporary.hold?.destroy();
  };
  const cancelCleanup = context.onEnd(cleanUp);
  try {
    return await runIn({ directory, hold: temporary?.hold ?? null }, context, options, work);
  } finally {
    cancelCleanup();
    cleanUp();
  }
}

/** Whether `directory` contains a lab cluster that can be resumed. Throws if its content conflicts with the options. */
async function checkCluster(directory: string, { nodes, port }: LabOptions): Promise<boolean> {
  const action = `Cannot start a lab in ${directory}`;
  const ports = loadPorts(directory);
  if (ports === null) {
    const found = ['n1', 'cluster.key', 'agent.token', 'tokens.json'].find((name) =>
      existsSync(join(directory, name)),
    );
    if (found === undefined) return false;
    throw badConfiguration(
      `${action}: there is ${found}, which does not belong to a lab; choose another --dir`,
    );
  }
  const [first] = ports;
  if (ports.length !== nodes || (port !== null && port !== first)) {
    throw badConfiguration(
      `${action}: its cluster has ${ports.length} server(s), from port ${first} on; give --nodes ${ports.length} and no other --port, or name another --dir`,
    );
  }
  if (!(await untilFree(ports))) {
    throw badConfiguration(
      `${action}: the ports of its cluster are in use (${ports.join(', ')}); does a lab run there?`,
    );
  }
  return true;
}

async function runIn(
  { directory, hold }: { readonly directory: string; readonly hold: Socket | null },
  context: Context,
  options: LabOptions,
  work: (lab: Lab) => Promise<number>,
): Promise<number | null> {
  const { stop, introduce } = options;
  const labFile = join(directory, 'lab.json');
  const printer = new EventPrinter(context, { later: true });
  let isUp = false;
  // Write and rename, so that readers never see a partial file. Only the owner may read it, because the console URL
  // contains the agent token.
  const write = (): void => {
    writeFileSync(`${labFile}.new`, `${JSON.stringify(cluster.describe())}\n`, { mode: 0o600 });
    renameSync(`${labFile}.new`, labFile);
  };
  // An existing file is from a killed lab and lists dead processes.
  rmSync(labFile, { force: true });
  const cluster: LabCluster = new LabCluster({
    ...options,
    context,
    directory,
    hold,
    onChange: (text) => {
      // A server that restarts during shutdown must not recreate the file.
      if (isUp) write();
      printer.emit('process', text);
    },
    onFailure: (text) => stop.fail(text),
  });
  const end = (): Promise<void> => {
    isUp = false;
    rmSync(labFile, { force: true });
    return cluster.stop();
  };
  const ended = context.onEnd(end);
  try {
    if (!(await started(cluster, stop.signal))) return null;
    isUp = true;
    const described = cluster.describe();
    // lab.json names the history, so a program that reads lab.json must find that file, even if it is still empty.
    if (existsSync(described.historyFile)) rotateHistory(described.historyFile);
    else writeFileSync(described.historyFile, '');
    write();
    await printer.begin(described, introduce(cluster));
    const access = { servers: cluster.addresses, keyFile: cluster.keyFile };
    const { historyFile } = described;
    return await work({ cluster, access, directory, historyFile, printer, entry: context.entry });
  } finally {
    await end();
    ended();
  }
}

async function started(cluster: LabCluster, signal: AbortSignal): Promise<boolean> {
  try {
    return await Promise.race([cluster.start().then(() => true), untilAborted(signal).then(() => false)]);
  } catch (error) {
    if (error instanceof StartError) throw new CommandError(error.message, EXIT.no);
    throw error;
  }
}
