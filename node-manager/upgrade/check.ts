/**
 * The check before an upgrade, which the new program runs on a node that still has the old one. It changes nothing.
 *
 * Each rule returns one sentence for each problem, with what to do. A removed flag or configuration key needs no rule,
 * because `readUnitSettings` reads the settings as a start would.
 */

import { readlink, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { CLUSTER_VERSION_MIN } from '../../core/base/cluster-version.ts';
import { withClient } from '../../host/connection/client.ts';
import {
  findCommand,
  moveFlagsAfterCommand,
  parseArguments,
  unknownCommand,
} from '../../host/parsing/arguments.ts';
import type { Context } from '../../host/parsing/command.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { readSettings } from '../../host/parsing/read-settings.ts';
import { checkSameCluster } from '../../host/parsing/same-cluster.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { readServiceOptions } from '../../service-manager/service/service-flags.ts';
import { parseDescription, type Template, type UnitId } from '../../service-manager/units/description.ts';
import { findUnstartableService } from '../../service-manager/units/obstacles.ts';
import { environmentOf, type InstalledUnit, readInstalledUnits } from './installed-units.ts';

const VERSION_TIMEOUT_MS = 60_000;

/** The words that each name of the program implies. */
const PROGRAMS: ReadonlyMap<string, readonly string[]> = new Map([
  ['bramble', []],
  ['brambled', ['server']],
  ['bramble-agent', ['agent']],
]);

const SERVICE_COMMANDS: ReadonlyMap<string, Template> = new Map([
  ['elect', 'failover'],
  ['vip', 'vip'],
]);

const templateOf = ({ command }: Context): Template | undefined =>
  SERVICE_COMMANDS.get(command.words.join(' '));

const restartOf = ({ id }: InstalledUnit): string => `sudo systemctl restart ${shellWord(id)}`;

export function findRefusedVariables(unit: InstalledUnit): string[] {
  return unit.variables.flatMap(({ name, value, path }) =>
    name !== 'BRAMBLE_CLUSTER_VERSION_MAX' || Number(value) >= CLUSTER_VERSION_MIN
      ? []
      : `${unit.id} has ${name}=${value}, which must be at least ${CLUSTER_VERSION_MIN}. The cluster version cannot be raised while a server runs with it. Delete it from ${path}, and run: sudo systemctl daemon-reload && ${restartOf(unit)}`,
  );
}

/** The contexts of a command line and of the bramble commands that it runs as CMD. Throws what their start would throw. */
async function readAsAtStart(
  context: Context,
  [program = '', ...rest]: readonly string[],
): Promise<Context[]> {
  const implied = PROGRAMS.get(basename(program));
  if (implied === undefined) return [];
  const { commands, environment, folder } = context;
  const argv = [...implied, ...rest];
  const words = findCommand(commands, argv) === null ? moveFlagsAfterCommand(commands, argv) : argv;
  const command = findCommand(commands, words);
  if (command === null) throw unknownCommand(commands, words);
  const { flags, positionals, child } = parseArguments(command, words.slice(command.words.length));
  const settings = readSettings({ command, commands, flags, environment, folder });
  const own = { ...context, command, settings, positionals, child };
  if (settings.source('config') === 'flag') await checkSameCluster(own);
  await command.checkSettings?.(own);
  if (templateOf(own) !== undefined) readServiceOptions(own);
  return [own, ...(await readAsAtStart(context, child ?? []))];
}

/** Says why the new program would not start the unit. Otherwise returns the services that it runs without a folder. */
export async function readUnitSettings(
  context: Context,
  unit: InstalledUnit,
): Promise<{ problems: string[]; folderless: UnitId[] }> {
  try {
    const surroundings = { ...context, environment: environmentOf(unit.variables), folder: unit.folder };
    const folderless = (await readAsAtStart(surroundings, unit.words)).flatMap((each) => {
      const template = templateOf(each);
      if (template === undefined || each.settings.text('folder') !== null) return [];
      return { template, name: each.positionals[0] as string };
    });
    return { problems: [], folderless };
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    const cause = error.message.replace(/(?<![.?])$/, '.');
    const remedy = `Change or delete that setting; systemctl cat ${shellWord(unit.id)} lists the unit’s files.`;
    return { problems: [`The new program would not start ${unit.id}. ${cause} ${remedy}`], folderless: [] };
  }
}

async function findUnstartableServices(context: Context, services: readonly UnitId[]): Promise<string[]> {
  const problems: (string | null)[] = [];
  if (services.length > 0)
    await withClient(context, async (client) => {
      for (const service of services)
        problems.push(await findUnstartableService(client, parseDescription(service, '')));
    });
  return problems.filter((problem) => problem !== null);
}

/** The release of a running bramble process, whose file an installation may have replaced since. */
async function releaseOf(pid: number): Promise<string | null> {
  const program = `/proc/${pid}/exe`;
  const [path, file] = await Promise.all([readlink(program), stat(program)]).catch(() => ['', null] as const);
  // Root must not run a program that the unit's user could have written.
  if (!/\/bramble( \(deleted\))?$/.test(path) || file?.uid !== 0 || (file.mode & 0o022) !== 0) return null;
  const { stdout, problem } = await tryTool(program, ['version'], VERSION_TIMEOUT_MS);
  const release = /\d+\.\d+\.\d+/.exec(stdout)?.[0];
  if (release === undefined)
    throw new CommandError(`Cannot read the release of ${program}: ${problem}`, EXIT.no);
  return release;
}

async function findOldProcess(unit: InstalledUnit, oldest: string): Promise<string[]> {
  const release = await releaseOf(unit.pid);
  if (release === null || release.localeCompare(oldest, 'en', { numeric: true }) >= 0) return [];
  return [
    `${unit.id} still runs release ${release}, which cannot work beside the new one. Once the node has ${oldest}, run: ` +
      `${restartOf(unit)}. To upgrade a stopped cluster, stop this unit too.`,
  ];
}

export interface UpgradeOptions {
  /** The oldest release that may run during the upgrade. */
  readonly oldest: string;
  /** Whether all servers are stopped. */
  readonly isStopped: boolean;
}

export async function checkUpgrade(
  context: Context,
  { oldest, isStopped }: UpgradeOptions,
): Promise<string[]> {
  const problems: string[] = [];
  const folderless: UnitId[] = [];
  for (const unit of await readInstalledUnits()) {
    const settings = await readUnitSettings(context, unit);
    problems.push(
      ...(await findOldProcess(unit, oldest)),
      ...settings.problems,
      ...findRefusedVariables(unit),
    );
    folderless.push(...settings.folderless);
  }
  return isStopped ? problems : [...problems, ...(await findUnstartableServices(context, folderless))];
}
