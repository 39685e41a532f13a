/**
 * The environment variables set for CMD: the lock, its fencing token, and the connection settings for a nested
 * `bramble`.
 */

import { resolve } from 'node:path';
import type { Context } from '../../host/parsing/command.ts';
import { readInsecure } from '../../host/parsing/insecure.ts';
import { fromFolder, PROC_SELF_CWD } from '../../host/parsing/paths.ts';

/** Null removes the variable from CMD's environment. */
type Variables = Record<string, string | null>;

/**
 * Returns the locks that this command runs under, with their fencing tokens, innermost last. BRAMBLE_LOCK is the
 * innermost; BRAMBLE_OUTER_LOCKS (`a=3,b=4`) lists the others.
 */
export function enclosingLocks(environment: Context['environment']): ReadonlyMap<string, string> {
  const { BRAMBLE_LOCK = '', BRAMBLE_TOKEN = '', BRAMBLE_OUTER_LOCKS = '' } = environment;
  const outer = BRAMBLE_OUTER_LOCKS.split(',').map((pair) => pair.split('=') as [string, string]);
  return new Map([...outer, [BRAMBLE_LOCK, BRAMBLE_TOKEN] as const].filter(([lock]) => lock !== ''));
}

export function jobVariables(context: Context, name: string, token: number | null): Variables {
  const variables = {
    BRAMBLE_LOCK: name,
    BRAMBLE_TOKEN: token?.toString() ?? null,
    ...connectionVariables(context),
  };
  const outer = [...enclosingLocks(context.environment)].map((entry) => entry.join('='));
  return outer.length > 0 ? { ...variables, BRAMBLE_OUTER_LOCKS: outer.join(',') } : variables;
}

/** The variables that let a `bramble` inside CMD connect to the same servers. */
export function connectionVariables({ settings, folder }: Context): Variables {
  const isInsecure = readInsecure(settings);
  const variables: Variables = {
    BRAMBLE_SERVERS: (settings.list('servers') ?? []).join(','),
    BRAMBLE_INSECURE: isInsecure ? '1' : null,
    BRAMBLE_KEY_FILE: isInsecure ? null : fromFolder(folder, settings.text('key-file') as string),
    // npm sets this for bramble. CMD runs in a different directory, so it would be wrong there.
    INIT_CWD: null,
    // PWD must not be PROC_SELF_CWD, whose meaning changes with every cd. A shell recomputes an unset PWD.
    PWD: folder === PROC_SELF_CWD ? null : resolve(folder),
  };
  const config = settings.text('config');
  if (config !== null) variables.BRAMBLE_CONFIG = fromFolder(folder, config);
  return variables;
}
