/** The flag with which a Docker container takes the place of CMD, and its validation. */

import { commandName } from '../../host/parsing/arguments.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { readUnit } from '../job/unit-flag.ts';

export const CONTAINER_FLAG: Flag = {
  name: 'container',
  type: 'text',
  placeholder: 'NAME',
  help: 'run this existing Docker container instead of CMD',
  isFlagOnly: true,
  warnsIfRepeated: true,
};

export const ADOPT_FLAG: Flag = {
  name: 'adopt',
  type: 'switch',
  help: 'take over the container as it runs, and clear its restart policy',
  isFlagOnly: true,
};

export const CONTAINER_HELP =
  'With --container, the holder starts that container, and stops it before the lease ends, even if bramble is killed or the engine hangs. It needs root and a local engine, and the container must have no restart policy. The defaults are then --ttl 30s and --grace 5s.';

export const UNIT_CONTAINER_HELP =
  'With --container, it checks the container, and writes a drop-in with which this instance runs as root, after Docker. The unit first stops a running container. A restart policy is refused unless you pass --adopt; disable then prints how to restore it.';

/** Returns --container, or null. */
export function readContainer({ command, settings, child }: Context): string | null {
  const name = settings.text('container');
  if (name === null && settings.switch('adopt'))
    throw wrongUsage(`${commandName(command)}: --adopt requires --container`);
  if (name === null) return null;
  const prefix = `${commandName(command)}: --container`;
  if (child !== null) throw wrongUsage(`${prefix} and -- CMD are mutually exclusive`);
  if (/^[a-z\d][\w.-]*$/i.test(name)) return name;
  throw wrongUsage(
    `${prefix} takes a container’s name, as docker ps -a shows it, not ${JSON.stringify(name)}`,
  );
}

/** Whether the command line has a job to run: CMD, a unit or a container. */
export const runsJob = (context: Context): boolean =>
  readUnit(context) !== null || readContainer(context) !== null || context.child !== null;
