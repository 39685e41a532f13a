/** Enables and disables systemd units durably. */

import { runTool } from '../process/system-tool.ts';

/**
 * systemctl syncs nothing, and the folders that it changes depend on the unit, so this syncs their whole file system.
 * `systemctl` runs that program, for a caller with its own timeout and errors.
 */
export async function changeUnitLinks(
  args: readonly ['enable' | 'disable' | 'link', ...string[]],
  systemctl = (...all: readonly string[]): Promise<string> => runTool('systemctl', ...all),
): Promise<void> {
  await systemctl(...args);
  await runTool('sync', '--file-system', '/etc/systemd/system');
}
