/** The `bramble kv` commands that write a key. Their flags and exit codes derive from the library's table of verbs. */

import { excerpt, quoteExcerpt } from '../../core/base/excerpt.ts';
import { KEY_TTL_MAX_MS, VALUE_BYTES_MAX } from '../../core/base/limits.ts';
import {
  type Field,
  type FieldOf,
  fieldsOf,
  KEY_VERBS,
  type KeyVerb,
  VERBS,
  type VerbRow,
  type WriteFields,
} from '../../core/client/options/verbs.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import type { ReplaceOptions } from '../../core/index.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { readInput } from '../../host/io/input.ts';
import { print, printPosition } from '../../host/io/report.ts';
import { commandName } from '../../host/parsing/arguments.ts';
import type { Command, Context, Flag } from '../../host/parsing/command.ts';
import { parseLongDuration } from '../../host/parsing/durations.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { isUtf8Argument } from '../../host/parsing/raw-arguments.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { FENCE_FLAGS, FENCE_HELP, IDEMPOTENCY_KEY_FLAG, readFence, withFence } from '../fence.ts';
import { KEY_HELP, readKey } from './kv.ts';

export const WRITE_FLAGS = [...FENCE_FLAGS, IDEMPOTENCY_KEY_FLAG, ...CLIENT_FLAGS];

// --- the fields that are flags ---------------------------------------------------------------------------------------

interface FieldFlag<Value> {
  readonly flag: Flag;
  readonly example: string;
  read(context: Context): Value;
}

const FIELD_FLAGS: { readonly [F in keyof Required<ReplaceOptions>]: FieldFlag<ReplaceOptions[F]> } = {
  ifRevision: {
    flag: {
      name: 'if-revision',
      type: 'integer',
      placeholder: 'N',
      help: 'write only if the key has this revision; 0: only if the key does not exist',
    },
    example: '--if-revision 17',
    read: ({ settings }) => settings.number('if-revision') ?? undefined,
  },
  bound: {
    flag: {
      name: 'bound',
      type: 'switch',
      help: 'make the key ephemeral: delete it when this write’s lock is released or lost',
    },
    example: '--bound',
    read: ({ settings }) => settings.switch('bound'),
  },
  ttlMs: {
    // BRAMBLE_TTL and "ttl" in a configuration file are for locks, and must not make keys expire.
    flag: {
      name: 'ttl',
      type: 'text',
      placeholder: 'TIME',
      help: 'delete the key after this time, such as 30s or 7d, unless a later put or cas removes the TTL',
      isFlagOnly: true,
    },
    example: '--ttl 90s',
    read: readTtl,
  },
  keepLifetime: {
    flag: {
      name: 'keep-lifetime',
      type: 'switch',
      help: 'keep the key’s TTL and the lock to which it is bound',
      isFlagOnly: true,
    },
    example: '--keep-lifetime',
    read: ({ settings }) => settings.switch('keep-lifetime'),
  },
};

const isFlag = (field: Field): field is keyof ReplaceOptions => field in FIELD_FLAGS;

function readTtl({ settings, command }: Context): number | undefined {
  const text = settings.text('ttl');
  if (text === null) return undefined;
  const ttlMs = parseLongDuration(text) ?? 0;
  if (Number.isInteger(ttlMs) && ttlMs >= 1 && ttlMs <= KEY_TTL_MAX_MS) return ttlMs;
  throw wrongUsage(
    `${commandName(command)}: --ttl must be a time from 1ms to 365d with its unit, such as 30s, 12h or 7d, not ${quoteExcerpt(text)}`,
  );
}

// --- the fields that are arguments -----------------------------------------------------------------------------------

/** What a verb's command has beyond its row in the table. */
interface Syntax
  extends Partial<Pick<Command, 'summary' | 'details' | 'positionals' | 'flags' | 'examples'>> {
  /** Whether the environment and configuration files may set the flags of its fields. */
  readonly usesSettings?: true;
  /** Reads the fields that `positionals` hold. */
  read?(context: Context): Partial<WriteFields> | Promise<Partial<WriteFields>>;
  /** The fields of its JSON output between the key and the result. By default, its required fields. */
  json?(fields: Partial<WriteFields>): object;
  /** Runs another form of the command, or returns null if the flags select none. */
  runInstead?(context: Context, key: string): Promise<number> | null;
}

/** A verb whose fields are all flags needs no syntax. Any other does not compile without one. */
type Syntaxes = Partial<Record<KeyVerb, Syntax>> & {
  [V in KeyVerb as FieldOf<V> extends keyof ReplaceOptions ? never : V]: Required<
    Pick<Syntax, 'positionals' | 'read'>
  >;
};

const SYNTAXES: Readonly<Syntaxes> = {
  put: {
    summary: 'Set the value of a key and print its revision',
    details: [KEY_HELP, 'Without VALUE, the value is read from stdin.'],
    positionals: [{ name: 'VALUE', optional: true }],
    usesSettings: true,
    examples: [
      'bramble kv put colour green',
      'bramble kv put motd < motd.txt',
      'bramble kv put sensors/kitchen online --ttl 90s',
      'bramble kv put colour green --lock painter',
      'bramble lock web --shared -- sh -c "bramble kv put web/$(hostname) up --bound; exec ./server"',
    ],
    read: async (context) => ({ value: checkUtf8(context.positionals[1] ?? (await readValue(context))) }),
  },
  delete: {
    summary: 'Delete a key, or all keys with a prefix',
    details: [
      'With --prefix, the command lists the matching keys and deletes them in transactions of 128 keys. A key created after the listing remains. The command succeeds even if no key matches.',
    ],
    flags: [
      { name: 'prefix', type: 'switch', help: 'delete all keys that begin with KEY', isFlagOnly: true },
      {
        name: 'force',
        type: 'switch',
        help: 'allow an empty prefix, which deletes every key',
        isFlagOnly: true,
      },
    ],
    usesSettings: true,
    examples: ['bramble kv delete colour', 'bramble kv delete --prefix app/'],
    json: () => ({ value: null }),
    runInstead: (context, prefix) =>
      context.settings.switch('prefix')
        ? import('../transfer/keys.ts').then(({ deleteKeys }) => deleteKeys(context, prefix))
        : null,
  },
  cas: {
    summary: 'Compare-and-swap: set a key if its value is EXPECT',
    details: [KEY_HELP, 'bramble kv cas --absent KEY NEW sets the key only if it does not exist.'],
    positionals: [{ name: 'EXPECT' }, { name: 'NEW', optional: true }],
    flags: [{ name: 'absent', type: 'switch', help: 'set the key only if it does not exist; omit EXPECT' }],
    examples: ['bramble kv cas colour green blue', 'bramble kv cas --absent colour green'],
    read({ settings, positionals: [, second = '', third] }) {
      if (settings.switch('absent') === (third !== undefined))
        throw wrongUsage(
          'bramble kv cas: usage: bramble kv cas KEY EXPECT NEW, or bramble kv cas --absent KEY NEW',
        );
      return { value: checkUtf8(third ?? second), expect: third === undefined ? null : checkUtf8(second) };
    },
    json: ({ value }) => ({ value }),
  },
  add: {
    summary: 'Atomically add N to a counter and print the new value',
    details: [
      'N is 1 by default, and may be negative. A key that does not exist counts as 0.',
      'The key keeps its TTL and the lock to which it is bound, unless --ttl or --bound replaces one.',
    ],
    positionals: [{ name: 'N', optional: true }],
    examples: ['bramble kv add visits', 'bramble kv add stock/screws -20'],
    read({ positionals: [, text = '1'] }) {
      if (/^[+-]?\d+$/.test(text)) return { by: Number(text) };
      throw wrongUsage(`bramble kv add: N must be an integer, not ${excerpt(text)}`);
    },
  },
};

function checkUtf8(value: string): string {
  if (isUtf8Argument(value)) return value;
  throw wrongUsage(`The value ${quoteExcerpt(value)} is not UTF-8; use a log for binary data`);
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

// --- the commands ----------------------------------------------------------------------------------------------------

function commandOf(verb: KeyVerb): Command {
  const { summary, required }: VerbRow = VERBS[verb];
  const syntax: Syntax = SYNTAXES[verb] ?? {};
  const fieldFlags = fieldsOf(verb)
    .filter(isFlag)
    .map((field): Flag => {
      const { flag } = FIELD_FLAGS[field];
      const help = required.includes(field) ? `${flag.help}; required` : flag.help;
      // A variable that a script has set for `kv put` must not add a condition to its other writes.
      return { ...flag, help, ...(syntax.usesSettings ? {} : { isFlagOnly: true }) };
    });
  const requiredFlags = required.filter(isFlag).map((field) => FIELD_FLAGS[field].example);
  return {
    ...CLIENT_COMMAND,
    words: ['kv', verb],
    summary: syntax.summary ?? summary,
    details: [...(syntax.details ?? []), FENCE_HELP],
    positionals: [{ name: 'KEY' }, ...(syntax.positionals ?? [])],
    flags: [...(syntax.flags ?? []), ...fieldFlags, ...WRITE_FLAGS],
    exits: [EXIT.no, ...CONNECTION_EXITS, EXIT.lockLost],
    examples: syntax.examples ?? [['bramble kv', verb, 'sensors/kitchen', ...requiredFlags].join(' ')],
    async run(context) {
      const key = readKey(context);
      return syntax.runInstead?.(context, key) ?? writeKey(context, verb, key, syntax);
    },
  };
}

function readFlags(context: Context, verb: KeyVerb): ReplaceOptions {
  const { required }: VerbRow = VERBS[verb];
  const entries = fieldsOf(verb)
    .filter(isFlag)
    .map((field) => {
      const { flag, example, read } = FIELD_FLAGS[field];
      const value = read(context);
      if (value === undefined && required.includes(field))
        throw wrongUsage(`bramble kv ${verb}: --${flag.name} is required, as in ${example}`);
      return [field, value];
    });
  return Object.fromEntries(entries);
}

/** A verb's method takes the key, its required fields, its other fields that are no options, and the options. */
type Method = (
  key: string,
  ...rest: unknown[]
) => Promise<{ readonly revision: number; readonly value?: number }>;

async function writeKey(context: Context, verb: KeyVerb, key: string, syntax: Syntax): Promise<number> {
  const { required, optional, result, negative }: VerbRow = VERBS[verb];
  const fence = readFence(context);
  const fields: Partial<WriteFields> = { ...readFlags(context, verb), ...(await syntax.read?.(context)) };
  if (fields.bound === true && fence?.token == null)
    throw wrongUsage(
      `bramble kv ${verb}: --bound requires a held lock: run this inside bramble lock NAME -- CMD, or pass --lock and --token`,
    );
  const pick = (names: readonly Field[]) => Object.fromEntries(names.map((name) => [name, fields[name]]));
  const values = [...required, ...optional.filter((field) => !isFlag(field))].map((field) => fields[field]);
  return withClient(context, async (client) => {
    const written = await withFence(context, client, fence, (options) =>
      (client.kv[verb] as Method).call(client.kv, key, ...values, {
        ...options,
        ...pick(optional.filter(isFlag)),
      }),
    ).catch((error: unknown) => {
      throw isRefusal(error, ...negative) ? new CommandError((error as Error).message, EXIT.no) : error;
    });
    const json = { key, ...(syntax.json?.(fields) ?? pick(required)), ...written };
    // A sum is data, so --quiet does not omit it.
    await (result === 'sum'
      ? print(context, json, String(written.value))
      : printPosition(context, json, written.revision));
  });
}

export const KV_WRITES: readonly Command[] = KEY_VERBS.map(commandOf);
