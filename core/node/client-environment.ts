/** Provides a client's defaults from its environment: the BRAMBLE_* variables, the host name, the wall clock and the time zone. */

import { hostname } from 'node:os';
import process from 'node:process';
import { UsageError } from '../base/errors.ts';
import { machineTimeZone } from './time-zone.ts';

const DEFAULT_SERVERS = '127.0.0.1:7700';

interface Connection {
  readonly servers?: readonly string[] | undefined;
  readonly keyFile?: string | undefined;
  readonly key?: string | undefined;
  readonly insecure?: boolean | undefined;
}

export const nodeHost = {
  get name(): string {
    return hostname();
  },
  now: (): number => Date.now(),
  timeZone: (): string => machineTimeZone(),
};

/**
 * Completes options without `servers` from the variables that the command line reads. An empty variable counts as
 * unset. Options with `servers` are returned unchanged, so that a variable cannot disable their encryption.
 */
export function withEnvironment<Options extends Connection>(
  options: Options,
  environment: Readonly<Record<string, string | undefined>> = process.env,
): Options & { readonly servers: readonly string[] } {
  if (options.servers !== undefined) return options as Options & { readonly servers: readonly string[] };
  const list = environment.BRAMBLE_SERVERS || DEFAULT_SERVERS;
  const servers = list.split(',').map((server) => server.trim());
  if (servers.includes(''))
    throw new UsageError(
      `Cannot connect: BRAMBLE_SERVERS must have a value on both sides of each comma, not "${list}"`,
    );
  if (options.keyFile !== undefined || options.key !== undefined || options.insecure)
    return { ...options, servers };
  const keyFile = environment.BRAMBLE_KEY_FILE || undefined;
  const insecureText = options.insecure === false ? '0' : environment.BRAMBLE_INSECURE || '0';
  if (!/^(?:0|1|true|false)$/i.test(insecureText))
    throw new UsageError(`Cannot connect: BRAMBLE_INSECURE must be 1 or 0, not "${insecureText}"`);
  const insecure = /^(?:1|true)$/i.test(insecureText);
  if (insecure && keyFile !== undefined)
    throw new UsageError(
      'Cannot connect: both BRAMBLE_KEY_FILE and BRAMBLE_INSECURE are set; unset one of them',
    );
  if (!insecure && keyFile === undefined)
    throw new UsageError(
      'Cannot connect: no encryption key; pass keyFile or set BRAMBLE_KEY_FILE (or BRAMBLE_INSECURE=1 on a trusted network)',
    );
  return { ...options, servers, keyFile, insecure };
}
