/** Prints the commands that give an address or a service of this node to another node, or move it to a new address. */

import { dirname } from 'node:path';
import { readText } from '../../host/installation/files.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { requireRoot } from '../../host/installation/units.ts';
import { print } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { aliasOf } from '../records/names.ts';
import {
  type Description,
  formatEnableCommand,
  formatVariables,
  type UnitId,
  unitName,
} from './description.ts';
import { dropInPath, isInStateDirectory } from './drop-in.ts';
import { describeOwner } from './folder-owner.ts';
import { enabledUnits, isSetUp, ownersDropIns, readDescription, settingsFile } from './installed.ts';
import { isAdopted } from './unit-container.ts';

function nameWithAlias(id: UnitId): string {
  const { unit, container } = readDescription(id);
  const alias = aliasOf(unit ?? container);
  return alias === undefined ? unitName(id) : `${unitName(id)} (${alias})`;
}

export function requireDescription(context: Context, unit: UnitId): Description {
  requireRoot(context);
  if (isSetUp(unit)) return readDescription(unit);
  const others = enabledUnits().map(nameWithAlias).join(', ') || 'none';
  throw new CommandError(`${unitName(unit)} is not set up on this node, which has ${others}`, EXIT.no);
}

const writeCommand = (path: string, mode: string, lines: readonly string[]): string =>
  `printf '%s\\n' ${lines.map(shellWord).join(' ')} | sudo install -D -m ${mode} /dev/stdin ${shellWord(path)}`;

export async function showUnit(context: Context, unit: UnitId): Promise<number> {
  const description = requireDescription(context, unit);
  const { folder, environment } = description;
  const owner =
    folder === null || isInStateDirectory(unit, folder.path) ? null : await describeOwner(folder.path);
  const [user, group] = owner?.split(':').map(shellWord) ?? [];
  const path = shellWord(folder?.path ?? '');
  const variables = formatVariables(environment);
  const commands = [
    ...(owner === null ? [] : [`sudo test -d ${path} || sudo install -d -o ${user} -g ${group} ${path}`]),
    ...(variables.length === 0 ? [] : [writeCommand(thisNode.path(settingsFile(unit)), '600', variables)]),
    ...ownersDropIns(unit).map((file) => writeCommand(file, '644', readText(file).trimEnd().split('\n'))),
    formatEnableCommand(description) + (isAdopted(description) ? ' --adopt' : ''),
  ];
  await print(context, { name: unit.name, unit: unitName(unit), commands }, commands.join('\n'));
  return EXIT.fine;
}

/** The commands have NEW in place of the new address. */
export function newAddressCommands(unit: UnitId): string[] {
  const old = readDescription(unit);
  const moved = { ...old, name: 'NEW' };
  const move = (pathOf: (unit: UnitId) => string): string => `sudo mv ${pathOf(old)} ${pathOf(moved)}`;
  return [
    `sudo bramble vip disable ${old.name}`,
    ...(old.folder === null ? [] : [`sudo bramble folder rename ${old.name} NEW`]),
    ...(thisNode.has(settingsFile(old)) ? [move((each) => thisNode.path(settingsFile(each)))] : []),
    ...(ownersDropIns(old).length > 0 ? [move((each) => dirname(dropInPath(each)))] : []),
    formatEnableCommand(moved),
  ];
}
