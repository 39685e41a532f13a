/**
 * Finds mistakes in the arguments of `bramble vip enable`. A standby runs no command and prefers nobody, so its unit
 * would start without an error, and the mistake would show only at a takeover.
 */

import { hostOf } from '../../host/installation/addresses.ts';
import type { AgentView } from '../../host/installation/agent-view.ts';
import { type PreferredNode, shortName } from '../life-cycle/preference.ts';

/** What the unit's `ProtectHome=` hides. */
const HIDDEN = /^\/(home|root)(?=\/|$)/;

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
