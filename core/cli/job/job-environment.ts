/**
 * The variables in which CMD's environment differs from its wrapper's: the lock and its token, and what a `bramble`
 * inside CMD needs to find the same servers.
 */

import { resolve } from 'node:path';
import { locksAround } from '../lock/fence.ts';
import type { Context } from '../parsing/command.ts';
import { fromFolder, UNNAMED_FOLDER } from '../parsing/paths.ts';
import { readInsecure } from '../server/server-config.ts';

/** Null removes the variable from CMD's environment. */
type Variables = Record<string, string | null>;

export function variablesOfCommand(context: Context, name: string, token: number): Variables {
  const variables = { BRAMBLE_LOCK: name, BRAMBLE_TOKEN: String(token), ...connectionVariables(context) };
  const outer = [...locksAround(context.environment)].map((each) => each.join('='));
  return outer.length > 0 ? { ...variables, BRAMBLE_OUTER_LOCKS: outer.join(',') } : variables;
}

/** What a `bramble` inside CMD needs to find the same servers. */
export function connectionVariables({ settings, folder }: Context): Variables {
  const isInsecure = readInsecure(settings);
  const variables: Variables = {
    BRAMBLE_SERVERS: (settings.list('servers') ?? []).join(','),
    BRAMBLE_INSECURE: isInsecure ? '1' : null,
    BRAMBLE_KEY_FILE: isInsecure ? null : fromFolder(folder, settings.text('key-file') as string),
    // npm sets it for this program. In CMD it would name a folder in which CMD does not run.
    INIT_CWD: null,
    // A shell finds its folder's path by itself. UNNAMED_FOLDER must not be in PWD: after the next cd it would mean
    // another folder.
    PWD: folder === UNNAMED_FOLDER ? null : resolve(folder),
  };
  const config = settings.text('config');
  if (config !== null) variables.BRAMBLE_CONFIG = fromFolder(folder, config);
  return variables;
}
