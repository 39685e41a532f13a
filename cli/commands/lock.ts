/** `bramble lock …`. */

import type { LockInfo } from '../../core/index.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { CLIENT_NAME_FLAG, clientDisplayName } from '../../host/connection/holder-name.ts';
import { columns } from '../../host/io/record-text.ts';
import { confirm, notice } from '../../host/io/report.ts';
import { closestMatch } from '../../host/parsing/arguments.ts';
import type { Command, Context, Flag } from '../../host/parsing/command.ts';
import { compactDuration, formatDuration } from '../../host/parsing/durations.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import { runsJob } from '../../service-manager/container/container-flags.ts';
import { inheritedTokens, refuseFormerHolder } from '../../service-manager/job/inherited-tokens.ts';
import type { HoldOptions } from '../../service-manager/lock/acquire.ts';
import {
  GRACE_FLAG,
  readGrace,
  readTtl,
  TTL_FLAG,
  WAIT_FLAG,
} from '../../service-manager/supervisor/hold-flags.ts';

export const SLOTS_FLAG: Flag = {
  name: 'slots',
  type: 'integer',
  placeholder: 'N',
  help: 'semaphore: allow up to N holders at a time',
};

const COLUMNS = ['LOCK', 'MODE', 'TOKEN', 'SESSION', 'HEARD FROM', 'LEASE LEFT', 'WAITERS'];
/** The maximum number of waiters named in a row. More would not fit on one line. */
const WAITER_NAMES_MAX = 5;

/**
 * The table of locks that `bramble lock list` prints.
 *
 * A terminal gets columns for holder and waiter names, and rounded durations. Scripts that parse the table rely on
 * getting only the base columns, with a single unit in each duration.
 */
export function lockRows(locks: readonly LockInfo[], isTerminal: boolean): string[][] {
  const format = isTerminal ? compactDuration : formatDuration;
  const rows = [[...COLUMNS, 'HOLDER', 'QUEUE'], ...locks.flatMap((lock) => rowsForLock(lock, format))];
  return isTerminal ? rows : rows.map((row) => row.slice(0, COLUMNS.length));
}

function rowsForLock(
  { lock, grants, waiters }: LockInfo,
  format: (durationMs: number) => string,
): string[][] {
  const count = String(waiters.length);
  const omittedCount = waiters.length - WAITER_NAMES_MAX;
  const waiterNames = waiters.slice(0, WAITER_NAMES_MAX).map(clientDisplayName);
  const queue =
    waiters.length === 0
      ? '-'
      : `${waiterNames.join(', ')}${omittedCount > 0 ? ` and ${omittedCount} more` : ''}`;
  if (grants.length === 0) return [[lock, '-', '-', '-', '-', '-', count, '-', queue]];
  return grants.map((grant) => {
    const remaining = grant.remainingMs <= 0 ? 'over' : format(Math.round(grant.remainingMs));
    const { mode, slots, token, session, address = '-', client = '-' } = grant;
    const kind = slots === undefined ? mode : `${slots} slots`;
    return [lock, kind, String(token), String(session), address, remaining, count, client, queue];
  });
}

/** Returns --slots, or null. */
export function readSlots({ command, settings }: Context): number | null {
  const slots = settings.number('slots');
  if (slots !== null && settings.switch('shared'))
    throw wrongUsage(`bramble ${command.words.join(' ')}: --shared and --slots are mutually exclusive`);
  return slots;
}

export const CMD_EXIT_NOTES: readonly string[] = [
  'With CMD: its own code; 128+n: signal n; 127: not found; 126: cannot be run.',
];

export const LOCK: Command = {
  ...CLIENT_COMMAND,
  words: ['lock'],
  summary: 'Run CMD while holding a lock, or hold the lock until Ctrl-C',
  details: [
    'Clients acquire the lock in FIFO order. CMD receives the fencing token in BRAMBLE_TOKEN; without CMD, bramble prints it. If the lock is lost, for example during a suspend, bramble terminates CMD and all its descendants.',
  ],
  isBrief: true,
  positionals: [{ name: 'NAME' }],
  child: 'optional',
  flags: [
    { name: 'shared', type: 'switch', help: 'acquire in shared mode (a read lock)' },
    SLOTS_FLAG,
    TTL_FLAG,
    GRACE_FLAG,
    WAIT_FLAG,
    { name: 'try', type: 'switch', help: 'do not wait' },
    {
      name: 'conflict-exit-code',
      type: 'integer',
      placeholder: 'N',
      help: 'the exit code if the lock is not acquired',
      default: '1',
    },
    { name: 'end-if-suspended', type: 'switch', help: 'terminate CMD after Ctrl-Z, even if nobody waits' },
    CLIENT_NAME_FLAG,
    ...CLIENT_FLAGS,
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS, EXIT.lockLost],
  exitNotes: CMD_EXIT_NOTES,
  examples: [
    'bramble lock files -- sh -c "date | bramble append file_7"',
    'bramble lock nightly --try --conflict-exit-code 0 -- ./backup.sh',
  ],
  async run(context) {
    const { settings } = context;
    const name = context.positionals[0] as string;
    const isTry = settings.switch('try') && !settings.outranks('wait', 'try');
    if (isTry && settings.source('wait') === 'flag') {
      throw wrongUsage('bramble lock: --try and --wait are mutually exclusive');
    }
    const conflictExit = settings.number('conflict-exit-code') as number;
    if (conflictExit > 255) {
      throw wrongUsage(`bramble lock: --conflict-exit-code must be at most 255, not ${conflictExit}`);
    }
    const ttlMs = readTtl(context);
    if (context.child === null) warnIfMistyped(context, name);
    return holdLock(context, {
      name,
      shared: settings.switch('shared'),
      slots: readSlots(context),
      ttlMs,
      graceMs: readGrace(context, ttlMs),
      waitMs: isTry ? null : settings.number('wait'),
      try: isTry,
      conflictExit,
      progressLabel: `Waiting for lock "${name}"`,
    });
  },
};

/** `bramble lock lsit` acquires a lock and blocks, which looks like a hang to a user who meant `lock list`. */
function warnIfMistyped(context: Context, name: string): void {
  const subcommands = [LOCK_LIST, LOCK_RELEASE].map(({ words }) => words[1] as string);
  const suggestion = name === 'ls' ? 'list' : closestMatch(name.toLowerCase(), subcommands);
  // A typo rarely changes the first letter, and `test` or `dist` is a likely lock name.
  if (suggestion === null || suggestion[0] !== name[0]?.toLowerCase()) return;
  notice(context, `Warning: "${name}" is used as a lock name. Did you mean bramble lock ${suggestion}?`);
}

/** Holds the lock. With CMD, this process is the watcher, and its parent is the wrapper that runs CMD. */
async function holdLock(context: Context, options: HoldOptions): Promise<number> {
  // Imported lazily: the wrapper process (job/wrapper.ts) also loads this file, and does not need that module.
  const { holdForCommand, holdUntilSignal } = await import('../../service-manager/lock/hold.ts');
  return runsJob(context) ? holdForCommand(context, options) : holdUntilSignal(context, options);
}

export const LOCK_LIST: Command = {
  ...CLIENT_COMMAND,
  words: ['lock', 'list'],
  summary: 'List the locks that have holders or waiters, or only the lock NAME',
  details: [
    'An unresponsive holder keeps its lock, even after its lease expires, until another client requests it.',
    'On a terminal, the table also names the holders and waiters.',
    'With --json, each line is {"lock","grants","waiters"}. remainingMs is the time left on a lease by the leader’s clock, negative once it has expired; address is the client’s last known address, and client is its self-reported name.',
  ],
  positionals: [{ name: 'NAME', optional: true }],
  examples: ['bramble lock list --json', 'bramble lock list files'],
  async run(context) {
    const { output, settings } = context;
    const [name] = context.positionals;
    return withClient(context, async (client) => {
      const locks = (await client.locks.list()).filter(({ lock }) => name === undefined || lock === name);
      if (settings.switch('json')) {
        for (const lock of locks) await output.json(lock);
        return;
      }
      if (locks.length === 0) {
        notice(
          context,
          name === undefined
            ? 'No locks have holders or waiters.'
            : `Lock "${name}" has no holders or waiters.`,
        );
        return;
      }
      for (const line of columns(lockRows(locks, output.isTerminal))) await output.line(line);
    });
  },
};

export const LOCK_RELEASE: Command = {
  ...CLIENT_COMMAND,
  words: ['lock', 'release'],
  summary: 'Force-release a lock that another client holds',
  details: [
    'The next waiter acquires the lock immediately. The servers reject the former holder’s fencing token from then on, and the holder finds out on its next call or renewal. The servers log and count forced releases. To release your own lock, stop the program that holds it.',
  ],
  positionals: [{ name: 'NAME' }],
  flags: [
    { name: 'force', type: 'switch', help: 'confirm revoking another client’s lock (required)' },
    ...CLIENT_FLAGS,
  ],
  examples: ['bramble lock release files --force'],
  async run(context) {
    const { settings, positionals } = context;
    const name = positionals[0] as string;
    if (!settings.switch('force')) {
      throw wrongUsage(
        `bramble lock release: this revokes "${name}" from its holder; pass --force to confirm`,
      );
    }
    return withClient(context, async (client) => {
      // This entry cannot check a token. So it ends only the grants that existed while the inherited ones were current.
      const isNested = inheritedTokens(context.environment).length > 0;
      const grants = isNested ? ((await client.locks.find(name))?.grants ?? []) : null;
      await refuseFormerHolder(context, client);
      await client.locks.forceRelease(
        name,
        grants ? { upToToken: Math.max(0, ...grants.map(({ token }) => token)) } : {},
      );
      await confirm(context, { lock: name, released: true }, `Released lock "${name}".`);
    });
  },
};
