/**
 * Finds mistakes in the arguments of `bramble vip enable`. A standby runs no command and prefers nobody, so its unit
 * would start without an error, and the mistake would show only at a takeover.
 */

import { basename, dirname, isAbsolute, normalize } from 'node:path';
import { findProgram } from '../../core/node/programs.ts';
import { hostOf } from '../installation/addresses.ts';
import type { AgentView } from '../installation/agent-view.ts';
import { type PreferredNode, shortName } from '../lock/prefer-flags.ts';
import { wrongUsage } from '../process/exit.ts';

/** systemd's PATH for services. */
const UNIT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';
/** What the unit's `ProtectHome=` hides. */
const HIDDEN = /^\/(home|root)(?=\/|$)/;

export function requireProgram(program: string): void {
  const refuse = (reason: string) =>
    wrongUsage(`bramble vip enable: the unit cannot run ${JSON.stringify(program)}: ${reason}`);
  if (isAbsolute(program)) {
    if (findProgram(basename(program), dirname(program)) === normalize(program)) return;
  } else if (program.includes('/')) throw refuse('it starts in another folder, so give the absolute path');
  else if (findProgram(program, UNIT_PATH) !== null) return;
  throw refuse(
    /\s/.test(program)
      ? 'pass the program and its arguments as separate words, or use sh -c'
      : 'no executable file has that name',
  );
}

/** These are only warnings, because a drop-in can open the sandbox. */
export function hiddenPaths(command: readonly string[], unit: string): string[] {
  return command
    .filter((word) => HIDDEN.test(word))
    .map(
      (word) =>
        `the unit’s sandbox hides ${HIDDEN.exec(word)?.[0]}, so the command cannot use ${word}. Move it to /usr/local or /srv, or open the sandbox with: sudo systemctl edit ${unit}`,
    );
}

/** This is only a warning, because the cluster does not know its members' host names, and a node may join later. */
export function unknownPreference({ name, isThisNode }: PreferredNode, nodes: AgentView['nodes']): string[] {
  const isMember = nodes.some(({ id, address }) => id === shortName(name) || hostOf(address) === name);
  if (isThisNode || isMember || nodes.length === 0) return [];
  const members = nodes.map(({ id }) => id).join(', ');
  return [
    `--prefer ${name} names none of the members (${members}). It has no effect unless a machine has that host name, address or client name.`,
  ];
}
