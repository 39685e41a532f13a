/** Finds the client settings that `bramble init`, `bramble join` or the playbooks have saved. */

import { accessSync, constants, existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import process from 'node:process';
import { readUserText } from '../../core/node/user-file.ts';
import { CLIENT_CONFIG, CLIENT_KEY, CLIENT_VARIABLES } from '../installation/paths.ts';
import { badConfiguration } from '../process/exit.ts';
import type { Surroundings } from './command.ts';

/** The name that `init` or `join` has saved for this node's clients, or null. systemd reads the same file for units. */
export function savedClientName(path = CLIENT_VARIABLES): string | null {
  try {
    const [, , name] =
      [...readUserText(path, () => {}).matchAll(/^\s*BRAMBLE_CLIENT_NAME=(["']?)(.*?)\1\s*$/gm)].at(-1) ?? [];
    return name || null;
  } catch {
    return null;
  }
}

export const NEW_ADDRESSES_HINT =
  'If the nodes have new addresses, run sudo bramble invite --client on one, and bramble join here';

export const isRootOnNode = (): boolean => process.getuid?.() === 0 && existsSync(CLIENT_CONFIG);

/** Null if the user has no home folder. */
export function userConfigPath({
  XDG_CONFIG_HOME = '',
  HOME,
  USERPROFILE,
}: Surroundings['environment']): string | null {
  const home = HOME || USERPROFILE;
  const folder = isAbsolute(XDG_CONFIG_HOME) ? XDG_CONFIG_HOME : home && join(home, '.config');
  return folder ? join(folder, 'bramble', 'client.json') : null;
}

/** Returns the user's file, or else the node's, or null. On a node, root always gets the node's own cluster. */
export function findDefaultConfig(environment: Surroundings['environment']): string | null {
  if (isRootOnNode()) return CLIENT_CONFIG;
  const own = userConfigPath(environment);
  if (own !== null && existsSync(own)) return own;
  if (!existsSync(CLIENT_CONFIG)) return null;
  try {
    accessSync(CLIENT_KEY, constants.R_OK);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EACCES') {
      throw badConfiguration(
        'No encryption key: only root can read this node’s. Use sudo or --key-file, or give this user a key with: sudo bramble invite --client | bramble join',
      );
    }
  }
  return CLIENT_CONFIG;
}
