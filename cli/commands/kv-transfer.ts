/** `bramble kv export` and `bramble kv import`. */

import { CLIENT_COMMAND, CONNECTION_EXITS } from '../../host/connection/client.ts';
import type { Command } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { EXIT } from '../../host/process/exit.ts';
import { FENCE_FLAGS, FENCE_HELP } from '../fence.ts';
import { readKey } from './kv.ts';

export const KV_EXPORT: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'export'],
  summary: 'Print keys and values as JSON Lines, for kv import',
  details: [
    'Prints {"key","value"} for each key that begins with PREFIX, sorted by key, as of one revision. If the leader changes during the export, later lines may correct earlier ones; the value null is a deletion.',
    'A key with a TTL also has "ttlMs", its remaining time, which starts again at the import. Ephemeral (bound) keys are omitted, as in a backup. An export has no revisions.',
  ],
  positionals: [{ name: 'PREFIX', optional: true }],
  flags: [
    {
      name: 'backup',
      type: 'text',
      placeholder: 'FILE',
      help: 'read this backup, of any release, instead of the cluster',
      isFlagOnly: true,
    },
    ...CLIENT_FLAGS,
  ],
  usesSavedSettings: (settings, lacksKey) => lacksKey && settings.text('backup') === null,
  examples: [
    'bramble kv export app/ > app.jsonl',
    'bramble kv export app/ --backup monday.backup | bramble kv import',
  ],
  async run(context) {
    const { exportKeys, printKeys } = await import('../transfer/keys.ts');
    const backup = context.settings.text('backup');
    if (backup === null) return exportKeys(context, readKey(context));
    const { scanBackup } = await import('../../node-manager/backup/backup-keys.ts');
    return printKeys(context, scanBackup(fromFolder(context.folder, backup), readKey(context)));
  },
};

export const KV_IMPORT: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'import'],
  summary: 'Write the keys of an export, from FILE or stdin',
  details: [
    'Each line is {"key":KEY,"value":TEXT}. "ttlMs":N gives the key a TTL, and the value null deletes it. "revision", as printed by kv list --json, is accepted, but keys get new revisions. Existing keys are overwritten, and other keys remain.',
    'Existing keys under _bramble/ are skipped and reported, because older values would make consumers and periodic jobs repeat their work.',
    'Lines are applied in order, in several transactions. After a failure, earlier lines remain applied, and the import can be repeated. A regular file, also on stdin, is validated before anything is written; a pipe is applied as it arrives.',
    FENCE_HELP,
  ],
  positionals: [{ name: 'FILE', optional: true }],
  flags: [
    {
      name: 'overwrite-internal',
      type: 'switch',
      help: 'also overwrite or delete existing keys under _bramble/',
      isFlagOnly: true,
    },
    ...FENCE_FLAGS,
    ...CLIENT_FLAGS,
  ],
  exits: [...CONNECTION_EXITS, EXIT.lockLost],
  examples: [
    'bramble kv import app.jsonl',
    'bramble kv export | bramble kv import --servers 10.0.1.11 --key-file other.key',
  ],
  async run(context) {
    const { importKeys } = await import('../transfer/keys.ts');
    return importKeys(context, context.positionals[0] ?? '-');
  },
};
