/** Finds the client settings that `bramble init`, `bramble join` or the playbooks have saved. */

import { existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import process from 'node:process';
import { nodeClientSettings } from '../installation/client-settings.ts';
import { badConfiguration } from '../process/exit.ts';
import type { Surroundings } from './command.ts';

export const NEW_ADDRESSES_HINT =
  'To find the cause, run sudo bramble doctor on a node. If the nodes have new addresses, run sudo bramble invite --client on one, and bramble join here';

export const isRootOnNode = (): boolean => process.getuid?.() === 0 && nodeClientSettings.exist();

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
  if (isRootOnNode()) return nodeClientSettings.path;
  const own = userConfigPath(environment);
  if (own !== null && existsSync(own)) return own;
  if (!nodeClientSettings.exist()) return null;
  if (nodeClientSettings.isKeyForbidden()) {
    throw badConfiguration(
      'No encryption key: only root can read this node’s. Use sudo or --key-file, or give this user a key with: sudo bramble invite --client | bramble join',
    );
  }
  return nodeClientSettings.path;
}
