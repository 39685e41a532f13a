/**
 * The environment variables set for CMD: the lock, its fencing token, and the connection settings for a nested
 * `bramble`.
 */

import { resolve } from 'node:path';
import type { Context } from '../../host/parsing/command.ts';
import { readInsecure } from '../../host/parsing/insecure.ts';
import { fromFolder, PROC_SELF_CWD } from '../../host/parsing/paths.ts';
import { chainVariables, inheritedTokens, type OwnToken } from './inherited-tokens.ts';

/** Null removes the variable from CMD's environment. */
type Variables = Record<string, string | null>;

/** `beginsChain`: CMD does not depend on the locks under which this command was started. */
export function jobVariables(
  context: Context,
  own: Omit<OwnToken, 'servers'>,
  beginsChain: boolean,
): Variables {
  const outer = beginsChain ? [] : inheritedTokens(context.environment);
  const servers = context.settings.list('servers') ?? [];
  return { ...chainVariables(outer, { ...own, servers }), ...connectionVariables(context) };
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
