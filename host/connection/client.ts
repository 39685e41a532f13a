/** Creates a client from a command's flags, and closes it however the command ends. */

import { UnreachableError } from '../../core/base/errors.ts';
import { FULL_TABLE_CODE, type Logger, UNTIMED_CODE } from '../../core/base/ports.ts';
import { type OutageWait, outlastOutage } from '../../core/client/request/retry.ts';
import type { Client } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { isNumeric } from '../../core/transport/address.ts';
import { ADDRESS_FORM, parseAddress } from '../parsing/addresses.ts';
import type { Context } from '../parsing/command.ts';
import { isRootOnNode, NEW_ADDRESSES_HINT } from '../parsing/default-config.ts';
import { CLIENT_FLAGS } from '../parsing/flags.ts';
import { readInsecure } from '../parsing/insecure.ts';
import { fromFolder } from '../parsing/paths.ts';
import { CommandError, EXIT, exitForError } from '../process/exit.ts';
import { onInterrupt } from '../process/interrupt.ts';
import { userAtHost } from './holder-name.ts';

/** The exit codes shared by all commands that send requests to servers. */
export const CONNECTION_EXITS: readonly number[] = [EXIT.unknown, EXIT.refused, EXIT.unreachable];

/** What a client command declares unless it says otherwise. */
export const CLIENT_COMMAND = {
  family: 'client',
  positionals: [],
  flags: CLIENT_FLAGS,
  exits: CONNECTION_EXITS,
} as const;

/** How long a client may take to close. A session that is not closed by then expires by itself. */
const CLOSE_MS_MAX = 1_000;

/** A very short --timeout is meant for the request, and must leave time for an ordinary lookup. */
const LOOKUP_MS_MIN = 1_000;

/** The search for a stall that explains a timeout has two steps: the configured servers, then the other members. */
const STALL_QUERY_MS = 400;
const STALL_SEARCH_MS_MAX = 900;

/** After this long without a response, the terminal shows which servers the command is waiting for. */
const PROGRESS_DELAY_MS = 1_000;

/**
 * Calls `use` with a client. If a signal ends the command (Ctrl-C), the client is closed first. Otherwise its session
 * would stay in lock queues until it expires. The exit code is 0 unless `use` returns another.
 *
 * `endless`: the command blocks by design, so no progress line is shown. `handlesSignals`: the command installs its own
 * signal handlers. `onInterrupt`: awaited after a signal, before the client closes. `onSecondSignal`: must make
 * that end soon; without it, a second signal ends the process at once. `name`: the client name in lock
 * listings and audit lines. `startWait`: the command waits for the cluster at its start, and so also for the servers'
 * names, which may not resolve until they have booted.
 */
export async function withClient(
  context: Context,
  use: (client: Client) => Promise<number | undefined> | Promise<void>,
  options: {
    readonly endless?: boolean;
    readonly handlesSignals?: boolean;
    readonly onInterrupt?: () => Promise<void> | void;
    readonly onSecondSignal?: () => void;
    readonly name?: string;
    readonly startWait?: OutageWait | undefined;
  } = {},
): Promise<number> {
  const open = () =>
    openClient(context, options.name ?? (context.environment.BRAMBLE_CLIENT_NAME || userAtHost()));
  const client = await (options.startWait === undefined || hasExplicitTimeout(context)
    ? open()
    : outlastOutage(nodeClock, open, { ...options.startWait, onOutage: outageReporter(context) }));
  let closing: Promise<void> | undefined;
  const close = (): Promise<void> => (closing ??= closeClient(client));
  const unregisterCleanup = context.onEnd(close);
  const interruptible =
    options.handlesSignals === true
      ? null
      : onInterrupt(async () => {
          await options.onInterrupt?.();
          await close();
        }, options.onSecondSignal);
  const progressTimer = setTimeout(() => {
    if (options.endless === true) return;
    context.output.progress(`Waiting for a response from ${readServers(context).join(', ')}`);
  }, PROGRESS_DELAY_MS);
  try {
    const exit = await use(client).finally(async () => {
      // In-flight calls fail because the client is closing. Do not report that: the signal is about to end the process.
      if (interruptible?.isInterrupted === true) await new Promise<never>(() => {});
    });
    return exit ?? EXIT.fine;
  } catch (error) {
    const usesSaved =
      context.settings.source('servers') === 'file' && context.settings.text('config') === null;
    const { exit } = exitForError(error) ?? {};
    const hasTimedOut = exit === EXIT.unknown || exit === EXIT.unreachable;
    const [stall = null] = hasTimedOut ? await Promise.all([findStall(context), close()]) : [];
    if (stall !== null) (error as Error).message += `\nThe servers report that ${stall}.`;
    else if (error instanceof UnreachableError && usesSaved)
      error.message += `\n${isRootOnNode() ? 'sudo bramble doctor may name the cause' : NEW_ADDRESSES_HINT}.`;
    throw error;
  } finally {
    clearTimeout(progressTimer);
    interruptible?.stop();
    context.output.progress('');
    unregisterCleanup();
    await close();
  }
}

/**
 * A cluster that cannot commit looks to a client like one that does not respond, but its servers still report their
 * status. The command's own client would wait too long for a server that is down.
 */
function findStall(context: Context): Promise<string | null> {
  const search = async (): Promise<string | null> => {
    const { connect } = await import('../../core/index.ts');
    const logger = { log() {} };
    const client = await connect({
      servers: readServers(context),
      timeoutMs: STALL_QUERY_MS,
      logger,
      ...readSecurity(context),
    });
    try {
      return (await context.describeStall?.(await client.status({ everyMember: true }))) ?? null;
    } finally {
      void client.close();
    }
  };
  const limit = new Promise<null>((resolve) => setTimeout(resolve, STALL_SEARCH_MS_MAX, null).unref());
  return Promise.race([search().catch(() => null), limit]);
}

/** A timeout that the user has chosen also limits a long-running command's wait for the cluster at its start. */
export function hasExplicitTimeout({ settings }: Context): boolean {
  return settings.source('timeout') !== 'default';
}

/** Returns a function that reports an outage which the command waits out. */
export function outageReporter({ output }: Context): (error: Error) => void {
  return ({ message }) =>
    output.message(message.endsWith('?') ? `${message} Retrying` : `${message}; retrying`);
}

async function closeClient(client: Client): Promise<void> {
  await Promise.race([client.close(), new Promise((resolve) => setTimeout(resolve, CLOSE_MS_MAX).unref())]);
}

export async function openClient(context: Context, name: string): Promise<Client> {
  const { settings } = context;
  const timeoutMs = settings.number('timeout') as number;
  if (timeoutMs < 1) throw invalidValueError(context, 'timeout', '--timeout must be at least 1ms');
  const servers = readServers(context);
  const security = readSecurity(context);
  // Show only the warnings logged while connecting. Later problems surface as errors, except for these two.
  let isConnected = false;
  const logger: Logger = {
    log(_level, message, fields) {
      if (!isConnected || fields?.code === FULL_TABLE_CODE || fields?.code === UNTIMED_CODE)
        context.output.message(message);
    },
  };
  // Imported lazily, so that commands without a client start faster.
  const { connect } = await import('../../core/index.ts');
  const timeout = hasExplicitTimeout(context) ? { timeoutMs } : {};
  const connecting = connect({ servers, name, logger, ...timeout, ...security });
  const client = await (servers.some(isNumeric) ? connecting : limitLookup(connecting, servers, timeoutMs));
  isConnected = true;
  return client;
}

function readSecurity({ settings, folder }: Context) {
  const insecure = readInsecure(settings);
  return insecure ? { insecure } : { keyFile: fromFolder(folder, settings.text('key-file') as string) };
}

/** The library waits for the first of its host names as long as the resolver does. A command waits for --timeout. */
function limitLookup(
  connecting: Promise<Client>,
  servers: readonly string[],
  timeoutMs: number,
): Promise<Client> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => {
      connecting.then(closeClient).catch(() => {});
      const remedy = 'give an IP address, fix the name or raise --timeout';
      reject(new UnreachableError(`Cannot resolve ${servers.join(', ')} in time: ${remedy}`));
    };
    const timer = setTimeout(giveUp, Math.min(Math.max(timeoutMs, LOOKUP_MS_MIN), 2 ** 31 - 1));
    void connecting.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/** The addresses of --servers, each with its port. */
export function readServers(context: Pick<Context, 'settings'>): string[] {
  return (context.settings.list('servers') as readonly string[]).map((server) => {
    const address = parseAddress(server);
    if (address !== null) return address;
    throw invalidValueError(
      context,
      'servers',
      `Invalid address ${JSON.stringify(server)} in --servers: expected ${ADDRESS_FORM}`,
    );
  });
}

/** An invalid value is a usage error on the command line, and a configuration error elsewhere. */
function invalidValueError(context: Pick<Context, 'settings'>, flag: string, message: string): CommandError {
  const exit = context.settings.source(flag) === 'flag' ? EXIT.usage : EXIT.configuration;
  return new CommandError(message, exit);
}
