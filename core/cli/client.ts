/** Opens a client of the library from a command's flags, and closes it however the command ends. */

import type { Logger } from '../base/ports.ts';
import type { Client } from '../index.ts';
import { ADDRESS_FORM, parseAddress } from './parsing/addresses.ts';
import type { Context } from './parsing/command.ts';
import { fromFolder } from './parsing/paths.ts';
import { CommandError, EXIT } from './process/exit.ts';
import { onInterrupt } from './process/interrupt.ts';
import { readInsecure } from './server/server-config.ts';

/** The exit codes that every command with requests to servers can end with. */
export const CONNECTION_EXITS: readonly number[] = [EXIT.unknown, EXIT.refused, EXIT.unreachable];

/** How long a client may take to close. A session that is not closed by then expires by itself. */
const CLOSE_MS_MAX = 1_000;

/** If there is no answer after this time, a person at a terminal is told which servers the command waits for. */
const PATIENCE_MS = 1_000;

/**
 * Calls `use` with a client. If a signal ends the command (Ctrl-C), the client is closed first: its session would
 * otherwise keep its place in the queues of locks until it expires.
 *
 * `endless`: the command waits by design, so the terminal shows no "Waiting for an answer". `handlesSignals`: the
 * command has a use for signals of its own. `name`: who holds the locks that the command takes.
 */
export async function withClient(
  context: Context,
  use: (client: Client) => Promise<number>,
  options: { readonly endless?: boolean; readonly handlesSignals?: boolean; readonly name?: string } = {},
): Promise<number> {
  const client = await openClient(context, options.name ?? '');
  const closed = context.onEnd(() => close(client));
  const interruptible = options.handlesSignals === true ? null : onInterrupt(() => close(client));
  const impatient = setTimeout(() => {
    if (options.endless === true) return;
    context.output.progress(`Waiting for an answer from ${readServers(context).join(', ')}`);
  }, PATIENCE_MS);
  try {
    return await use(client).finally(async () => {
      // The calls under way end because the client is being closed. The signal is about to end the process.
      if (interruptible?.isInterrupted === true) await new Promise<never>(() => {});
    });
  } finally {
    clearTimeout(impatient);
    interruptible?.stop();
    context.output.progress('');
    closed();
    await close(client);
  }
}

/** The message about an outage that does not end the command. */
export function stillTrying({ message }: Error): string {
  return message.endsWith('?') ? `${message} Still trying` : `${message}; still trying`;
}

async function close(client: Client): Promise<void> {
  await Promise.race([client.close(), new Promise((resolve) => setTimeout(resolve, CLOSE_MS_MAX).unref())]);
}

async function openClient(context: Context, name: string): Promise<Client> {
  const { settings, folder } = context;
  const timeoutMs = settings.number('timeout') as number;
  if (timeoutMs < 1) throw wrongValue(context, 'timeout', '--timeout must be at least 1ms');
  const servers = readServers(context);
  const insecure = readInsecure(settings);
  // Only warnings from the opening of the client are shown. Later, its errors say what is wrong.
  let isMade = false;
  const logger: Logger = {
    log(_level, message) {
      if (!isMade) context.output.message(message);
    },
  };
  // Loaded only here, so that commands without a client start faster.
  const { connect } = await import('../index.ts');
  const security = insecure
    ? { insecure }
    : { keyFile: fromFolder(folder, settings.text('key-file') as string) };
  const client = await connect({ servers, timeoutMs, name, logger, ...security });
  isMade = true;
  return client;
}

/** The addresses of --servers, each with its port. */
export function readServers(context: Pick<Context, 'settings'>): string[] {
  return (context.settings.list('servers') as readonly string[]).map((server) => {
    const address = parseAddress(server);
    if (address !== null) return address;
    throw wrongValue(
      context,
      'servers',
      `--servers has ${JSON.stringify(server)}; each must be ${ADDRESS_FORM}`,
    );
  });
}

/** A wrong value is wrong usage on the command line, and bad configuration elsewhere. */
function wrongValue(context: Pick<Context, 'settings'>, flag: string, message: string): CommandError {
  const exit = context.settings.source(flag) === 'flag' ? EXIT.usage : EXIT.configuration;
  return new CommandError(message, exit);
}
