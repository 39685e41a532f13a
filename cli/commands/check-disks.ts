/** `bramble check-disks`: has every server read all its files now. */

import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { notice, printList } from '../../host/io/report.ts';
import type { Command } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';

export const CHECK_DISKS: Command = {
  ...CLIENT_COMMAND,
  words: ['check-disks'],
  summary: 'Check every server’s files now, and wait for the repairs',
  details: [
    'Each server checks its files after a start and once a week, and repairs damage from the other servers. This command starts such a check on all members. They read slowly, so that clients do not notice: a gigabyte takes about two minutes on a fast disk, and longer on an SD card. Ctrl-C ends only the wait.',
    'The result counts records and files: those repaired during the check, those still damaged, and among these the lost ones, which no member has intact. With --json, each line is {"node","repaired","damaged","lost","problem"}; the counts are null if the server could not be checked, and problem then says why.',
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: ['1 damage remains, or a member could not be checked.'],
  examples: ['bramble check-disks'],
  async run(context) {
    return withClient(context, async (client) => {
      const results = await client.checkDisks();
      await printList(context, results, {
        header: ['MEMBER', 'REPAIRED', 'DAMAGED', 'LOST'],
        row: ({ node, repaired, damaged, lost }) => [
          node,
          ...[repaired, damaged, lost].map((it) => String(it ?? '?')),
        ],
        json: (result) => result,
      });
      for (const { node, problem } of results)
        if (problem !== null) context.output.message(`${node}: ${problem}`);
      if (results.some(({ damaged }) => (damaged ?? 0) > 0))
        notice(context, 'Damage remains; `bramble status` gives the remedy.');
      return results.every(({ damaged }) => damaged === 0) ? EXIT.fine : EXIT.no;
    });
  },
};
