/** The systemd units of a node with the Debian package, and the lock that keeps two commands from setting it up at once. */

import { existsSync } from 'node:fs';
import process from 'node:process';
import { lockFile } from '../../core/storage/fs/flock.ts';
import { commandName } from '../parsing/arguments.ts';
import type { Context } from '../parsing/command.ts';
import { badConfiguration, CommandError, EXIT } from '../process/exit.ts';
import { runTool, tryTool } from '../process/system-tool.ts';
import { changeUnitLinks } from './unit-links.ts';

export const SETUP_LOCK = '/run/bramble-setup.lock';

export function requireRoot({ command }: Context, advice = ''): void {
  const name = commandName(command);
  if (!existsSync('/usr/lib/systemd/system/bramble-members.path') || !existsSync('/run/systemd/system'))
    throw badConfiguration(`${name} needs bramble’s Debian package and systemd on this machine${advice}`);
  if (process.getuid?.() !== 0) throw badConfiguration(`${name} needs root: run it with sudo${advice}`);
}

/** A command may still be running after its SSH connection has dropped. */
export async function lockInstallation(context: Context): Promise<void> {
  const lock = await lockFile(SETUP_LOCK);
  if (lock.type === 'held') context.onEnd(() => lock.release());
  if (lock.type === 'taken')
    throw new CommandError('Another bramble init or join is running on this machine', EXIT.no);
}

/** A unit that is still starting may already have its port. */
export async function isRunning(unit: string): Promise<boolean> {
  return Number(await runTool('systemctl', 'show', '--property=MainPID', '--value', unit)) > 0;
}

/** Enables and starts the node's units, and returns when they are ready. All files must be durable first. */
export async function startUnits(): Promise<void> {
  const units = ['bramble-members.path', 'bramble', 'bramble-gateway', 'bramble-agent'];
  await changeUnitLinks(['enable', ...units]);
  for (const unit of units) {
    if ((await tryTool('systemctl', ['start', unit])).problem === null) continue;
    const { stdout } = await tryTool('journalctl', [
      `_SYSTEMD_UNIT=${unit}.service`,
      '--lines=3',
      '--output=cat',
    ]);
    const message = `Cannot start ${unit}. Fix the cause, and run this command again. Its journal ends with:\n${stdout.trim()}`;
    throw new CommandError(message, EXIT.no);
  }
}
