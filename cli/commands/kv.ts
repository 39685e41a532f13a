/** `bramble kv get | put | delete | cas | list | watch`. */

import process from 'node:process';
import { CODES } from '../../core/base/codes.ts';
import { RefusedError } from '../../core/base/errors.ts';
import { KEY_TTL_MAX_MS, VALUE_BYTES_MAX } from '../../core/base/limits.ts';
import type { Client, KvChange, PutOptions, RevisionOptions, WriteOptions } from '../../core/index.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, outageReporter, withClient } from '../client.ts';
import { readInput } from '../io/input.ts';
import { notice, print, printPosition } from '../io/report.ts';
import { warnIfProcessOne } from '../job/process-one.ts';
import {
  FENCE_FLAGS,
  FENCE_HELP,
  type FenceArguments,
  IDEMPOTENCY_KEY_FLAG,
  readFence,
  withFence,
} from '../lock/fence.ts';
import type { Command, Context, Flag } from '../parsing/command.ts';
import { parseLongDuration } from '../parsing/durations.ts';
import { CLIENT_FLAGS, RAW_FLAG, readRaw, STALE_FLAG } from '../parsing/flags.ts';
import { isUtf8Argument } from '../parsing/raw-arguments.ts';
import { CommandError, EXIT, wrongUsage } from '../process/exit.ts';

export const WRITE_FLAGS = [...FENCE_FLAGS, IDEMPOTENCY_KEY_FLAG, ...CLIENT_FLAGS];
const EXITS = [EXIT.no, ...CONNECTION_EXITS];
const KEY_HELP =
  'A key has 1 to 128 characters, excluding [, ] and control characters. A value is up to 64 KiB of UTF-8.';

/** Returns the command's first argument, a key or prefix; '' if it is optional and absent. */
export function readKey({ positionals: [key = ''] }: Context): string {
  if (isUtf8Argument(key)) return key;
  throw wrongUsage(`The key ${JSON.stringify(key)} is not UTF-8`);
}

function printEntry(context: Context, { key, value, revision }: KvChange, text?: string): Promise<void> {
  return print(context, { key, value, revision }, text ?? (value === null ? key : `${key}\t${value}`));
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

const IF_REVISION_FLAG: Flag = {
  name: 'if-revision',
  type: 'integer',
  placeholder: 'N',
  help: 'write only if the key has this revision; 0: only if the key does not exist',
};

function ifRevision({ settings }: Context): RevisionOptions {
  const revision = settings.number('if-revision');
  return revision === null ? {} : { ifRevision: revision };
}

const BOUND_FLAG: Flag = {
  name: 'bound',
  type: 'switch',
  help: 'make the key ephemeral: delete it when this write’s lock is released or lost',
};

/** BRAMBLE_TTL and "ttl" in a configuration file are for locks, and must not make keys expire. */
export const KEY_TTL_FLAG: Flag = {
  name: 'ttl',
  type: 'text',
  placeholder: 'TIME',
  help: 'delete the key after this time, such as 30s or 7d, unless it is written again',
  isFlagOnly: true,
};

export function keyTtl({ settings, command }: Context): Pick<PutOptions, 'ttlMs'> {
  const text = settings.text('ttl');
  if (text === null) return {};
  const ttlMs = parseLongDuration(text) ?? 0;
  if (Number.isInteger(ttlMs) && ttlMs >= 1 && ttlMs <= KEY_TTL_MAX_MS) return { ttlMs };
  throw wrongUsage(
    `bramble ${command.words.join(' ')}: --ttl must be a time from 1ms to 365d with its unit, such as 30s, 12h or 7d, not ${JSON.stringify(text)}`,
  );
}

export const KV_PUT: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'put'],
  summary: 'Set the value of a key and print its revision',
  details: [KEY_HELP, 'Without VALUE, the value is read from stdin.', FENCE_HELP],
  positionals: [{ name: 'KEY' }, { name: 'VALUE', optional: true }],
  flags: [IF_REVISION_FLAG, BOUND_FLAG, KEY_TTL_FLAG, ...WRITE_FLAGS],
  exits: [...EXITS, EXIT.lockLost],
  examples: [
    'bramble kv put colour green',
    'bramble kv put motd < motd.txt',
    'bramble kv put sensors/kitchen online --ttl 90s',
    'bramble kv put colour green --lock painter',
    'bramble lock web --shared -- sh -c "bramble kv put web/$(hostname) up --bound; exec ./server"',
  ],
  async run(context) {
    const key = readKey(context);
    const fence = readFence(context);
    const ttl = keyTtl(context);
    const value = context.positionals[1] ?? (await readValue(context));
    checkUtf8(value);
    const bound = context.settings.switch('bound');
    if (bound && fence?.token == null)
      throw wrongUsage(
        'bramble kv put: --bound requires a held lock: run this inside bramble lock NAME -- CMD, or pass --lock and --token',
      );
    return writeKey(context, { key, value }, fence, (client, options) =>
      client.kv.put(key, value, { ...options, ...ifRevision(context), ...ttl, bound }),
    );
  },
};

function checkUtf8(value: string): void {
  if (isUtf8Argument(value)) return;
  throw wrongUsage(`The value ${JSON.stringify(value)} is not UTF-8; use a log for binary data`);
}

async function readValue(context: Context): Promise<string> {
  const bytes = await readInput(context, VALUE_BYTES_MAX);
  if (bytes.length > VALUE_BYTES_MAX) {
    throw wrongUsage(`The value on stdin exceeds the limit of ${VALUE_BYTES_MAX} bytes`);
  }
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    throw wrongUsage('The value on stdin is not UTF-8; use a log for binary data');
  }
}

export const KV_DELETE: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'delete'],
  summary: 'Delete a key, or all keys with a prefix',
  details: [
    'With --prefix, the command lists the matching keys and deletes them in transactions of 128 keys. A key created after the listing remains. The command succeeds even if no key matches.',
    FENCE_HELP,
  ],
  positionals: [{ name: 'KEY' }],
  flags: [
    { name: 'prefix', type: 'switch', help: 'delete all keys that begin with KEY', isFlagOnly: true },
    {
      name: 'force',
      type: 'switch',
      help: 'allow an empty prefix, which deletes every key',
      isFlagOnly: true,
    },
    IF_REVISION_FLAG,
    ...WRITE_FLAGS,
  ],
  exits: [...EXITS, EXIT.lockLost],
  examples: ['bramble kv delete colour', 'bramble kv delete --prefix app/'],
  async run(context) {
    const key = readKey(context);
    if (context.settings.switch('prefix'))
      return (await import('../transfer/keys.ts')).deleteKeys(context, key);
    const fence = readFence(context);
    return writeKey(context, { key, value: null }, fence, (client, options) =>
      client.kv.delete(key, { ...options, ...ifRevision(context) }),
    );
  },
};

export const KV_CAS: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'cas'],
  summary: 'Compare-and-swap: set a key if its value is EXPECT',
  details: [KEY_HELP, 'bramble kv cas --absent KEY NEW sets the key only if it does not exist.', FENCE_HELP],
  positionals: [{ name: 'KEY' }, { name: 'EXPECT' }, { name: 'NEW', optional: true }],
  flags: [
    { name: 'absent', type: 'switch', help: 'set the key only if it does not exist; omit EXPECT' },
    KEY_TTL_FLAG,
    ...WRITE_FLAGS,
  ],
  exits: [...EXITS, EXIT.lockLost],
  examples: ['bramble kv cas colour green blue', 'bramble kv cas --absent colour green'],
  async run(context) {
    const key = readKey(context);
    const [, second, third] = context.positionals as [string, string, string | undefined];
    const absent = context.settings.switch('absent');
    if (absent === (third !== undefined)) {
      throw wrongUsage(
        'bramble kv cas: usage: bramble kv cas KEY EXPECT NEW, or bramble kv cas --absent KEY NEW',
      );
    }
    const value = absent ? second : (third as string);
    const expect = absent ? null : second;
    checkUtf8(value);
    if (expect !== null) checkUtf8(expect);
    const ttl = keyTtl(context);
    const fence = readFence(context);
    return writeKey(context, { key, value }, fence, (client, options) =>
      client.kv.cas(key, expect, value, { ...options, ...ttl }),
    );
  },
};

/** Prints the revision of a write. A failed comparison, or nothing to delete, is a negative result (exit code 1). */
function writeKey(
  context: Context,
  change: Omit<KvChange, 'revision'>,
  fence: FenceArguments | null,
  write: (client: Client, options: WriteOptions) => Promise<{ readonly revision: number }>,
): Promise<number> {
  return withClient(context, async (client) => {
    try {
      const { revision } = await withFence(context, client, fence, (options) => write(client, options));
      await printPosition(context, { ...change, revision }, revision);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      const isMissing = change.value === null && error.code === CODES.notFound;
      throw isMissing || error.code === CODES.comparisonFailed
        ? new CommandError(error.message, EXIT.no)
        : error;
    }
  });
}

export const KV_LIST: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'list'],
  summary: 'List the keys that begin with PREFIX and their values',
  details: [
    'Prints one line per key, sorted by key: the key, a tab and the value. All lines come from the same revision. Use --json if values contain newlines.',
  ],
  positionals: [{ name: 'PREFIX', optional: true }],
  examples: ['bramble kv list app/'],
  async run(context) {
    const prefix = readKey(context);
    return withClient(context, async (client) => {
      let isEmpty = true;
      for await (const entry of client.kv.list(prefix)) {
        await printEntry(context, entry);
        isEmpty = false;
      }
      if (isEmpty && !context.settings.switch('json')) {
        notice(
          context,
          prefix === '' ? 'There are no keys.' : `No key begins with ${JSON.stringify(prefix)}.`,
        );
      }
    });
  },
};

export const KV_WATCH: Command = {
  ...CLIENT_COMMAND,
  words: ['kv', 'watch'],
  summary: 'Watch the keys that begin with PREFIX: print each change, or run CMD for it',
  details: [
    'Runs until Ctrl-C. Each line has the key, a tab and the new value; a deletion has only the key. With --json, a deletion has the value null. If the cluster is unreachable at the start, bramble says so and waits for it, unless --timeout is set.',
    'CMD runs once per change, sequentially. It receives the new value on stdin, and the change in BRAMBLE_KEY, BRAMBLE_VALUE and BRAMBLE_REVISION. BRAMBLE_VALUE is unset for a deletion. If CMD fails, the watch reports the failure and continues. To run CMD for all keys, pass "" as PREFIX.',
    '--since resumes after a revision, as printed by --json. If the servers have compacted that revision, the watch prints the latest change of each key and may miss deletions.',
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
      type: 'integer',
      placeholder: 'REVISION',
      help: 'start with the changes after this revision',
    },
    ...CLIENT_FLAGS,
  ],
  exitNotes: ['With CMD: 127: not found; 126: cannot be run.'],
  examples: [
    'bramble kv watch app/ --json',
    'bramble kv watch app/ --since 17 --json',
    'bramble kv watch app/config --initial --latest -- sh -c "cat > app.conf && systemctl reload app"',
  ],
  async run(context) {
    const { settings, child } = context;
    const since = settings.number('since') ?? undefined;
    const initial = settings.switch('initial');
    if (initial && since !== undefined) {
      throw wrongUsage('bramble kv watch: --initial and --since are mutually exclusive');
    }
    if (child !== null) warnIfProcessOne(context.output, process.pid);
    const { runForChange } = await import('../job/change-command.ts');
    return withClient(
      context,
      async (client) => {
        const onOutage = outageReporter(context);
        const changes = client.kv.watch(readKey(context), {
          initial,
          since,
          latest: settings.switch('latest'),
          onOutage,
        });
        for await (const change of changes) {
          if (child !== null) await runForChange(context, child, change);
          else await printEntry(context, change);
        }
      },
      { endless: true, startWait: {} },
    );
  },
};
