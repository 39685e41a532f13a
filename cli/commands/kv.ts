/** `bramble kv get | ttl | history | list | watch`. */

import process from 'node:process';
import { parseKeyCursor } from '../../core/client/data/kv-cursor.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import type { KvChange } from '../../core/index.ts';
import {
  CLIENT_COMMAND,
  CONNECTION_EXITS,
  outageReporter,
  withClient,
} from '../../host/connection/client.ts';
import { columns } from '../../host/io/record-text.ts';
import { notice, print } from '../../host/io/report.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import { CLIENT_FLAGS, RAW_FLAG, readRaw, STALE_FLAG } from '../../host/parsing/flags.ts';
import { isUtf8Argument } from '../../host/parsing/raw-arguments.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { warnIfProcessOne } from '../../service-manager/job/process-one.ts';

const EXITS = [EXIT.no, ...CONNECTION_EXITS];
export const KEY_HELP =
  'A key has 1 to 128 characters, excluding [, ] and control characters. A value is up to 64 KiB of UTF-8.';

/** Returns the command's first argument, a key or prefix; '' if it is optional and absent. */
export function readKey({ positionals: [key = ''] }: Context): string {
  if (isUtf8Argument(key)) return key;
  throw wrongUsage(`The key ${JSON.stringify(key)} is not UTF-8`);
}

const LAYOUT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** On a terminal, a value stays on its key's line. In a pipe it is data, and stays as it is. */
function shownValue({ output }: Context, value: string): string {
  return output.isTerminal
    ? value.replace(/[\n\r\t]/g, (character) => LAYOUT_ESCAPES[character] as string)
    : value;
}

function entryLine(context: Context, { key, value }: KvChange): string {
  return value === null ? key : `${key}\t${shownValue(context, value)}`;
}

function printEntry(context: Context, entry: KvChange, text = entryLine(context, entry)): Promise<void> {
  const { key, value, revision } = entry;
  return print(context, { key, value, revision }, text);
}

export const KV_GET: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'get'],
  summary: 'Print the value of a key',
  details: [KEY_HELP],
  positionals: [{ name: 'KEY' }],
  flags: [STALE_FLAG, RAW_FLAG, ...CLIENT_FLAGS],
  exits: EXITS,
  examples: ['bramble kv get colour', 'bramble kv get motd --raw > motd.txt'],
  async run(context) {
    const isRaw = readRaw(context);
    const key = readKey(context);
    return withClient(context, async (client) => {
      const entry = await client.kv.get(key, { stale: context.settings.switch('stale') });
      if (entry === null) throw new CommandError(`Key "${key}" not found`, EXIT.no);
      if (isRaw) await context.output.write(entry.value);
      else await printEntry(context, entry, entry.value);
    });
  },
};

export const KV_TTL: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'ttl'],
  summary: 'Print the remaining TTL of a key',
  details: [
    'Prints a time such as 1m29s, rounded down, or none for a key without a TTL. With --json, ttlMs has the milliseconds, or null.',
  ],
  positionals: [{ name: 'KEY' }],
  exits: EXITS,
  examples: ['bramble kv ttl sensors/kitchen'],
  async run(context) {
    const key = readKey(context);
    return withClient(context, async (client) => {
      const ttlMs = await client.kv.ttl(key).catch((error: unknown) => {
        throw isRefusal(error, 'no-such-key') ? new CommandError(`Key "${key}" not found`, EXIT.no) : error;
      });
      await print(context, { key, ttlMs }, ttlMs === null ? 'none' : compactDuration(ttlMs));
    });
  },
};

export const KV_HISTORY: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'history'],
  summary: 'Print the earlier values of a key',
  details: [
    'Prints one line per change, oldest first: the revision, a tab and the value. A deletion has only the revision.',
    'The servers keep the last 4,096 changes to all keys together, so the command warns if earlier values may be missing.',
  ],
  positionals: [{ name: 'KEY' }],
  exits: EXITS,
  examples: ['bramble kv history colour'],
  async run(context) {
    const key = readKey(context);
    return withClient(context, async (client) => {
      const { changes, compactedRevision } = await client.kv.history(key);
      for (const change of changes) {
        const value = change.value === null ? '' : `\t${shownValue(context, change.value)}`;
        await printEntry(context, change, change.revision + value);
      }
      if (compactedRevision > 0)
        context.output.message(
          `The history may be incomplete, because the servers have compacted the changes up to revision ${compactedRevision}. For an older value, use bramble kv export --backup FILE.`,
        );
      if (changes.length === 0) throw new CommandError(`The servers have no change of key "${key}"`, EXIT.no);
    });
  },
};

export const KV_LIST: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'list'],
  summary: 'List the keys that begin with PREFIX and their values',
  details: [
    'Prints one line per key, sorted by key: the key, a tab and the value. All lines come from the same revision. On a terminal, the values form a column, and their line breaks and tabs show as \\n and \\t. In a pipe they stay as they are, so use --json if values contain newlines.',
  ],
  positionals: [{ name: 'PREFIX', optional: true }],
  flags: [{ name: 'keys-only', type: 'switch', help: 'omit the values', isFlagOnly: true }, ...CLIENT_FLAGS],
  examples: ['bramble kv list app/', 'bramble kv list --keys-only'],
  async run(context) {
    const { settings, output } = context;
    const prefix = readKey(context);
    return withClient(context, async (client) => {
      const { entries } = await client.kv.snapshot(prefix);
      if (settings.switch('keys-only'))
        for (const { key, revision } of entries) await print(context, { key, revision }, key);
      else if (output.isTerminal && !settings.switch('json'))
        for (const line of columns(entries.map(({ key, value }) => [key, shownValue(context, value)])))
          await output.line(line);
      else for (const entry of entries) await printEntry(context, entry);
      if (entries.length === 0 && !settings.switch('json'))
        notice(
          context,
          prefix === '' ? 'There are no keys.' : `No key begins with ${JSON.stringify(prefix)}.`,
        );
    });
  },
};

export const KV_WATCH: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'watch'],
  summary: 'Watch the keys that begin with PREFIX: print each change, or run CMD for it',
  details: [
    'Runs until Ctrl-C. Each line has the key, a tab and the new value; a deletion has only the key. With --json, a deletion has the value null. If the cluster is unreachable at the start, bramble says so and waits for it, unless --timeout is set.',
    'CMD runs once per change, sequentially. It receives the new value on stdin, and the change in BRAMBLE_KEY, BRAMBLE_VALUE, BRAMBLE_REVISION and BRAMBLE_CURSOR. BRAMBLE_VALUE is unset for a deletion. To run CMD for all keys, pass "" as PREFIX.',
    'If CMD fails, the watch reports the failure and continues. With --initial or --latest, it also retries that change until CMD succeeds or the key changes again: after 1 s, and then after twice as long each time, up to a minute. Changes of other keys run in between.',
    '--since resumes after the cursor of a change, as printed by --json. A cursor is a revision together with the id of its cluster; a revision alone does not reveal a recreated cluster. If the cluster is another one, or no longer has all changes since then, the watch cannot report the deletions, and exits with 4 and the reason history-trimmed. Discard your copy, and start again with --initial.',
    'When piped to head -1, the command exits at the second change, because it detects a closed pipe only when it writes.',
  ],
  positionals: [{ name: 'PREFIX', optional: true }],
  child: 'optional',
  flags: [
    { name: 'initial', type: 'switch', help: 'start with the existing keys' },
    {
      name: 'latest',
      type: 'switch',
      help: 'skip values that were replaced while CMD or the reader was busy',
      isFlagOnly: true,
    },
    {
      name: 'since',
      type: 'text',
      mayBeNumber: true,
      placeholder: 'CURSOR',
      help: 'start with the changes after this cursor or revision',
    },
    ...CLIENT_FLAGS,
  ],
  exitNotes: ['With CMD: 127: not found; 126: cannot be run.'],
  examples: [
    'bramble kv watch app/ --json > changes.jsonl',
    'bramble kv watch app/ --since "$(tail -n 1 changes.jsonl | jq -r .cursor)" --json',
    'bramble kv watch app/config --initial --latest -- sh -c "cat > app.conf && systemctl reload app"',
  ],
  async run(context) {
    const { settings, child } = context;
    const since = settings.text('since') ?? undefined;
    if (since !== undefined) parseKeyCursor(since, 'bramble kv watch');
    const initial = settings.switch('initial');
    const latest = settings.switch('latest');
    if (initial && since !== undefined) {
      throw wrongUsage('bramble kv watch: --initial and --since are mutually exclusive');
    }
    if (child !== null) warnIfProcessOne(context.output, process.pid);
    const { runForChanges } = await import('../../service-manager/job/change-command.ts');
    return withClient(
      context,
      async (client) => {
        const onOutage = outageReporter(context);
        const changes = client.kv.watch(readKey(context), { initial, since, latest, onOutage });
        try {
          if (child !== null) await runForChanges(context, child, changes, { retries: initial || latest });
          else for await (const change of changes) await print(context, change, entryLine(context, change));
        } catch (error) {
          if (isRefusal(error, 'history-trimmed'))
            context.output.message('To start again, use --initial instead of --since.');
          throw error;
        }
      },
      { endless: true, startWait: {} },
    );
  },
};
