/** Finds the systemd services of this node that run bramble, also the owner's own, and reads how each would start. */

import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { parseEnvironmentFile, splitCommandLine } from '../../host/installation/environment-file.ts';
import { readArguments } from '../../host/installation/exec-start.ts';
import { parseUnitProperties, showArguments } from '../../host/linux/unit-properties.ts';
import { runTool } from '../../host/process/system-tool.ts';

export interface Variable {
  readonly name: string;
  readonly value: string;
  /** The file that sets it. */
  readonly path: string;
}

export interface InstalledUnit {
  readonly id: string;
  /** The program and its arguments. */
  readonly words: readonly string[];
  /** The assignments that take effect. */
  readonly variables: readonly Variable[];
  readonly folder: string;
  /** 0 unless it runs. */
  readonly pid: number;
}

export const environmentOf = (variables: readonly Variable[]): Record<string, string> =>
  Object.fromEntries(variables.map(({ name, value }) => [name, value]));

const PROPERTIES = [
  ...['Id', 'ActiveState', 'UnitFileState', 'TriggeredBy', 'MainPID', 'ExecStart'],
  ...['FragmentPath', 'DropInPaths', 'EnvironmentFiles', 'WorkingDirectory'],
];

/** Empty if the file is missing, as an optional environment file may be. */
function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function readVariables(unitFiles: readonly string[], environmentFiles: readonly string[]): Variable[] {
  let all: Variable[] = [];
  for (const path of unitFiles) {
    const text = readText(path).replace(/\\\r?\n/g, ' ');
    for (const [, line = ''] of text.matchAll(/^[ \t]*Environment[ \t]*=(.*)/gm)) {
      if (line.trim() === '') all = [];
      for (const word of splitCommandLine(line)) {
        const [name = '', ...value] = word.split('=');
        all.push({ name, value: value.join('='), path });
      }
    }
  }
  for (const path of environmentFiles)
    for (const { name, value } of parseEnvironmentFile(readText(path)))
      if (value !== null) all.push({ name, value, path });
  return [...new Map(all.map((variable) => [variable.name, variable])).values()];
}

/** `shown` is the output of `systemctl show`. A unit counts if it runs, is enabled, or has a timer or another trigger. */
export function parseInstalledUnits(shown: string): InstalledUnit[] {
  return parseUnitProperties(shown, PROPERTIES).flatMap((properties) => {
    const values = (property: string): string[] => properties[property]?.match(/.+/g) ?? [];
    const value = (property: string): string => values(property).at(-1) ?? '';
    const isInUse =
      ['active', 'activating'].includes(value('ActiveState')) ||
      value('UnitFileState') === 'enabled' ||
      value('TriggeredBy') !== '';
    if (!isInUse || !basename(/path=(\S+)/.exec(value('ExecStart'))?.[1] ?? '').startsWith('bramble'))
      return [];
    const id = value('Id');
    const files = [...values('FragmentPath'), ...splitCommandLine(value('DropInPaths'))];
    const environmentFiles = values('EnvironmentFiles').map((line) =>
      line.replace(/ \(ignore_errors=\w+\)$/, ''),
    );
    const variables = readVariables(files, environmentFiles);
    const instance = /@(.*)\.service$/.exec(id)?.[1] ?? '';
    const words = readArguments(instance, files.map(readText), environmentOf(variables));
    const folder = /\/.*/.exec(value('WorkingDirectory'))?.[0] ?? '/';
    return [{ id, words, variables, folder, pid: Number(value('MainPID')) }];
  });
}

export async function readInstalledUnits(): Promise<InstalledUnit[]> {
  const shown = await runTool('systemctl', '--all', ...showArguments(PROPERTIES, ['*.service']));
  return parseInstalledUnits(shown).sort((a, b) => (a.id < b.id ? -1 : 1));
}
