/** Finds the units, also the owner's own, that still run a program which an upgrade has replaced. The package restarts none. */

import { readlink } from 'node:fs/promises';
import { parseUnitProperties, showArguments } from '../../host/linux/unit-properties.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { queryTool } from '../../host/process/system-tool.ts';
import { type Finding, warning } from './finding.ts';

const SYSTEMCTL_TIMEOUT_MS = 10_000;
const PROPERTIES = ['Id', 'MainPID'] as const;

/** Only root can see which program another user's process runs. */
export async function checkReplacedProgram(): Promise<Finding[]> {
  const args = showArguments(PROPERTIES, ['*.service']);
  const { stdout } = await queryTool('systemctl', args, SYSTEMCTL_TIMEOUT_MS);
  const units: string[] = [];
  for (const { Id, MainPID } of parseUnitProperties(stdout, PROPERTIES)) {
    const program = await readlink(`/proc/${MainPID}/exe`).catch(() => '');
    if (program.endsWith('/bramble (deleted)')) units.push(Id.replace(/\.service$/, ''));
  }
  if (units.length === 0) return [];
  return [
    warning(
      'upgrade',
      `the program from before the last upgrade still runs in ${units.sort().join(', ')}`,
      `restart one node at a time, each once bramble status shows every member as reachable:\n  sudo systemctl restart ${units.map(shellWord).join(' ')}`,
    ),
  ];
}
