/** `bramble check` in the command table. The code that checks is loaded only when the command runs. */

import { CHECK_TIMEOUT_MS } from '../core/base/limits.ts';
import type { Command } from '../core/cli/parsing/command.ts';
import { formatDuration } from '../core/cli/parsing/durations.ts';
import { JSON_FLAG } from '../core/cli/parsing/flags.ts';
import { EXIT } from '../core/cli/process/exit.ts';

export const CHECK: Command = {
  words: ['check'],
  family: 'local',
  summary: 'Check whether a history is linearizable',
  details: [
    'FILE holds one JSON object a line, as bramble lab and bramble chaos write them; - is stdin. The checker judges each register by itself, and each lock together with the logs that it guards. It looks for an order of the operations that explains all answers. In that order, each operation must take effect between its beginning and its end.',
    'If there is no such order, the checker prints the few operations that contradict each other; --html draws them. If it runs out of time or memory, it says "unknown".',
  ],
  positionals: [{ name: 'FILE' }],
  flags: [
    { name: 'html', type: 'text', placeholder: 'OUT', help: 'write a page that draws the offending part' },
    {
      name: 'timeout',
      type: 'duration',
      placeholder: 'TIME',
      help: 'give up and say unknown after this time',
      default: formatDuration(CHECK_TIMEOUT_MS),
      // BRAMBLE_TIMEOUT already says how long a server may take to answer.
      variable: 'BRAMBLE_CHECK_TIMEOUT',
    },
    JSON_FLAG,
  ],
  exits: [EXIT.no, EXIT.unknown],
  exitNotes: ['0 linearizable · 1 not linearizable · 2 not a history · 3 the checker could not tell'],
  examples: ['bramble check history.jsonl', 'bramble check history.jsonl --html offending.html'],
  async run(context) {
    return (await import('./run-command.ts')).check(context);
  },
};
