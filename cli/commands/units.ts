/** The commands that the units of addresses and failover services share. */

import type { Command, Context, Flag } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';
import type { Instance } from '../../service-manager/units/drop-in.ts';
import { VIP_FLAGS } from '../../service-manager/vip/vip-flags.ts';
import { PLAYBOOK_COMMANDS } from './playbooks.ts';
import { changeFlags, DRY_RUN_FLAG, JSON_FLAGS } from './unit-flags.ts';

/** They have no defaults, because an omitted setting stays as it is. */
const SET_FLAGS: readonly Flag[] = [
  {
    name: 'unset',
    type: 'list',
    placeholder: 'SETTINGS',
    help: 'remove these settings, such as check,prefer or command',
    isFlagOnly: true,
    isRepeatable: true,
  },
  ...changeFlags(VIP_FLAGS).map(({ default: _, ...flag }) =>
    flag.name === 'ttl' ? { ...flag, help: 'how long a dead node blocks the service' } : flag,
  ),
];

async function runSet(context: Context, unit: Instance): Promise<number> {
  if (unit.template === 'vip')
    return (await import('../../service-manager/vip/enable.ts')).setVip(context, unit.name);
  return (await import('../../service-manager/units/set.ts')).setUnit(context, unit);
}

function commandsOf(template: 'vip' | 'failover', positional: string, example: string): Command[] {
  const unitOf = async (context: Context): Promise<Instance> => {
    (await import('../../host/installation/units.ts')).requireRoot(context);
    const { findUnit } = await import('../../service-manager/units/find-unit.ts');
    return findUnit({ template, name: (context.positionals[0] as string).trim() });
  };
  const otherNames = `${positional} may also be ${template === 'vip' ? '' : 'an address, or '}the name of an adopted unit or a container.`;
  const shared = { family: 'local', positionals: [{ name: positional }], exits: [EXIT.no] } as const;
  return [
    {
      ...shared,
      words: [template, 'set'],
      summary: 'Change some settings on this node, and keep the rest',
      details: [
        'Run it as root on every node, the standbys first. It restarts the unit if a setting changes; a unit that you have stopped or disabled stays so. CMD, --unit and --container replace each other, and --exclude replaces all patterns. Only an address has --last-resort, --interface and --client-name.',
        'If an inventory declares the service, the change lasts until site.yml runs again. With --json, it prints the plan {"unit","template","name","action","changes","files","lines","warnings"}, and without --dry-run also "file" and "messages".',
        otherNames,
      ],
      child: 'optional',
      flags: SET_FLAGS,
      exitNotes: ['1 this node has no such unit, its saves fail, or it has exited.'],
      examples: [`sudo bramble ${template} set ${example} --prefer pi1 --unset check`],
      run: async (context) => runSet(context, await unitOf(context)),
    },
    {
      ...shared,
      words: [template, 'disable'],
      summary: `Undo bramble ${template} enable on this node`,
      details: [
        'Run it as root. It stops and disables the unit, so a standby takes over. It deletes neither settings nor files, and says where a folder’s newest files are. A service that --unit has adopted loses its guard, but stays stopped and off at boot. With --json, it prints {"name","unit","folder","hasUnsavedFiles"}.',
        otherNames,
      ],
      flags: [
        { name: 'force', type: 'switch', help: 'stop a holder even if its saves fail', isFlagOnly: true },
        DRY_RUN_FLAG,
        ...JSON_FLAGS,
      ],
      exitNotes: ['1 this node has no such unit, or its saves fail.'],
      examples: [`sudo bramble ${template} disable ${example}`],
      run: async (context) =>
        (await import('../../service-manager/units/disable.ts')).disableUnit(context, await unitOf(context)),
    },
    {
      ...shared,
      words: [template, 'show'],
      summary: 'Print the commands that give another node this unit',
      details: [
        'Run it as root on a node that has the unit. The commands have all its settings, including any password among them. Install the program or create the container before you run them. With --json, it prints {"name","unit","commands"}.',
        otherNames,
      ],
      flags: JSON_FLAGS,
      exitNotes: ['1 this node has no such unit.'],
      examples: [`sudo bramble ${template} show ${example}`],
      run: async (context) =>
        (await import('../../service-manager/units/show.ts')).showUnit(context, await unitOf(context)),
    },
  ];
}

export const UNIT_COMMANDS = [
  ...commandsOf('vip', 'ADDRESS', '192.168.1.53'),
  ...commandsOf('failover', 'NAME', 'notes'),
  ...PLAYBOOK_COMMANDS,
];
