/**
 * Writes the current members into a node's configuration, as site.yml does in a cluster that it manages. Otherwise the
 * first node would know only itself. The agent records the members, but has no right to change these files.
 */

import { existsSync } from 'node:fs';
import { readText } from '../installation/files.ts';
import { thisNode } from '../installation/node-config.ts';
import { MEMBERS_FILE } from '../installation/paths.ts';
import { EXIT } from '../process/exit.ts';
import { runTool } from '../process/system-tool.ts';

export async function followMembers(): Promise<number> {
  // systemd does not report a change that occurs while this command runs.
  for (let applied = ''; existsSync(MEMBERS_FILE) && readText(MEMBERS_FILE) !== applied; ) {
    applied = readText(MEMBERS_FILE);
    const units = thisNode.setMembers(applied.trim().split('\n'));
    if (units.length > 0) await runTool('systemctl', 'try-restart', ...units);
  }
  return EXIT.fine;
}
