/** The commands that the units of addresses and failover services share. */

import type { Command, Context } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';
import type { Declaration } from '../../service-manager/units/apply.ts';

const JSON_FLAGS = CLIENT_FLAGS.filter(({ name }) => name === 'json');

function commandsOf(template: 'vip' | 'failover', positional: string, example: string): Command[] {
  const unitOf = ({ positionals }: Context) => ({ template, name: (positionals[0] as string).trim() });
  const shared = { family: 'local', positionals: [{ name: positional }], exits: [EXIT.no] } as const;
  return [
    {
      ...shared,
      words: [template, 'disable'],
      summary: `Undo bramble ${template} enable on this node`,
      details: [
        'Run it as root. It stops and disables the unit, so a standby takes over. It deletes neither settings nor files, and says where a folder’s newest files are. A service that --unit has adopted loses its guard, but stays stopped and off at boot. With --json, it prints {"name","unit","folder","hasUnsavedFiles"}.',
      ],
      flags: [
        { name: 'force', type: 'switch', help: 'stop a holder even if its saves fail', isFlagOnly: true },
        ...JSON_FLAGS,
      ],
      exitNotes: ['1 this node has no such unit, or its saves fail.'],
      examples: [`sudo bramble ${template} disable ${example}`],
      run: async (context) =>
        (await import('../../service-manager/units/disable.ts')).disableUnit(context, unitOf(context)),
    },
    {
      ...shared,
      words: [template, 'show'],
      summary: 'Print the commands that give another node this unit',
      details: [
        'Run it as root on a node that has the unit. The commands have all its settings, including any password among them. Install the program or create the container before you run them. With --json, it prints {"name","unit","commands"}.',
      ],
      flags: JSON_FLAGS,
      exitNotes: ['1 this node has no such unit.'],
      examples: [`sudo bramble ${template} show ${example}`],
      run: async (context) =>
        (await import('../../service-manager/units/show.ts')).showUnit(context, unitOf(context)),
    },
  ];
}

const APPLY_UNITS: Command = {
  words: ['apply-units'],
  family: 'local',
  hidden: true,
  summary: 'Set up the units that an inventory declares',
  details: ['site.yml runs this command, and passes the node’s entries as JSON on stdin.'],
  positionals: [],
  flags: [],
  examples: ['bramble apply-units'],
  async run(context) {
    (await import('../../host/installation/units.ts')).requireRoot(context);
    const declaration = (await (await import('node:stream/consumers')).json(context.stdin())) as Declaration;
    await context.output.json(
      await (await import('../../service-manager/units/apply.ts')).applyDeclaration(context, declaration),
    );
    return EXIT.fine;
  },
};

const RELEASE_UNITS: Command = {
  words: ['release-units'],
  family: 'local',
  hidden: true,
  summary: 'Remove the guards of adopted units that bramble no longer runs',
  details: [
    'site.yml runs this command for the lock of each unit that it has changed, and the package’s removal for all locks.',
  ],
  positionals: [{ name: 'LOCK', optional: true }],
  flags: [],
  examples: ['bramble release-units'],
  async run(context) {
    (await import('../../host/installation/units.ts')).requireRoot(context);
    const { releaseUnits } = await import('../../service-manager/units/unit-adoption.ts');
    const notes = await releaseUnits(context, context.positionals[0] ?? null);
    for (const note of notes) context.output.message(note);
    return EXIT.fine;
  },
};

export const UNIT_COMMANDS = [
  ...commandsOf('vip', 'ADDRESS', '192.168.1.53'),
  ...commandsOf('failover', 'NAME', 'notes'),
  APPLY_UNITS,
  RELEASE_UNITS,
];
