/** The flag with which a systemd unit takes the place of CMD, and its validation. */

import { commandName } from '../../host/parsing/arguments.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { wrongUsage } from '../../host/process/exit.ts';

export const UNIT_FLAG: Flag = {
  name: 'unit',
  type: 'text',
  placeholder: 'UNIT',
  help: 'run this installed systemd service instead of CMD',
  isFlagOnly: true,
  warnsIfRepeated: true,
};

export const UNIT_HELP =
  'With --unit, the holder starts that systemd service with its own user, settings and stop command, and stops it before the lease ends, even if bramble is killed or frozen. It needs root. bramble first stops the service, and adds a drop-in that keeps it from starting without the lease, until you run bramble vip disable or bramble failover disable. The defaults are then --ttl 30s and --grace 5s.';

/** Returns --unit as it was given, or null. */
export function readUnit({ command, settings, child }: Context): string | null {
  const name = settings.text('unit')?.trim() ?? null;
  if (name === null) return null;
  const invalid = (problem: string): Error => wrongUsage(`${commandName(command)}: --unit ${problem}`);
  if (child !== null) throw invalid('and -- CMD are mutually exclusive');
  if (settings.text('container') !== null) throw invalid('and --container are mutually exclusive');
  if (settings.text('stop-signal') !== null)
    throw invalid('takes no --stop-signal, because the unit’s own KillSignal= and ExecStop= apply');
  if (/^[a-z\d][\w.:-]*(@[\w.:-]*)?$/i.test(name)) return name;
  throw invalid(`takes one service’s name, such as mosquitto, not ${JSON.stringify(name)}`);
}
