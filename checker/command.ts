/** The command table entry for `bramble check`. The checker itself is loaded lazily. */

import { CHECK_TIMEOUT_MS } from '../core/base/limits.ts';
import type { Command } from '../host/parsing/command.ts';
import { formatDuration } from '../host/parsing/durations.ts';
import { JSON_FLAG } from '../host/parsing/flags.ts';
import { EXIT } from '../host/process/exit.ts';

export const CHECK: Command = {
  words: ['check'],
  family: 'local',
  summary: 'Check whether a history is linearizable',
  details: [
    'FILE is a history in JSON Lines, as written by bramble lab and bramble chaos; - reads stdin. Each register is checked separately, and each lock together with the logs that it guards. The checker searches for a sequential order that explains every response, in which each operation takes effect between its invocation and its completion.',
    'If no such order exists, the checker prints a minimal set of conflicting operations; --html draws them. If it runs out of time or memory, it reports "unknown".',
  ],
  positionals: [{ name: 'FILE' }],
  flags: [
    { name: 'html', type: 'text', placeholder: 'OUT', help: 'write an HTML timeline of the counterexample' },
    {
      name: 'timeout',
      type: 'duration',
      placeholder: 'TIME',
      help: 'stop and report unknown after this time',
      default: formatDuration(CHECK_TIMEOUT_MS),
      // BRAMBLE_TIMEOUT is already the request timeout.
      variable: 'BRAMBLE_CHECK_TIMEOUT',
    },
    JSON_FLAG,
  ],
  exits: [EXIT.no, EXIT.unknown],
  exitNotes: ['0 linearizable · 1 not linearizable · 2 not a history · 3 inconclusive'],
  examples: ['bramble check history.jsonl', 'bramble check history.jsonl --html offending.html'],
  async run(context) {
    return (await import('./run-command.ts')).check(context);
  },
};
