/** The flag that makes a service the dependent of another, and its validation. */

import process from 'node:process';
import { LOCK_NAME_PATTERN } from '../../core/base/limits.ts';
import { commandName } from '../../host/parsing/arguments.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { spellingOf } from '../records/groups.ts';
import { aliasOf } from '../records/names.ts';

export const WITH_FLAG: Flag = {
  name: 'with',
  type: 'text',
  placeholder: 'NAME',
  help: 'run only on the node on which this other service runs, by its name, address, unit or container',
};

export const WITH_HELP =
  'With --with on every node, the service is a dependent of NAME, its primary. It starts only on the node on which the start of NAME has succeeded, stops before NAME does, and follows it. NAME prefers a node on which its dependents are ready. Both need the same key, and the same --client-name or none.';

/** Returns undefined without --with. */
export function readPrimaryName({ command, settings, positionals }: Context): string | undefined {
  const name = settings.text('with')?.trim();
  if (name === undefined) return undefined;
  const invalid = (problem: string): Error =>
    wrongUsage(`${commandName(command)}: --with ${problem}${settings.origins('with')}`);
  if (!LOCK_NAME_PATTERN.test(name) && aliasOf(name) === undefined)
    throw invalid(`must name one service, not ${JSON.stringify(name)}`);
  const own = [positionals[0], settings.text('unit'), settings.text('container')];
  if (own.some((each) => each && spellingOf(each.trim()) === spellingOf(name)))
    throw invalid(`must name another service, not ${name} itself`);
  if (settings.text('prefer') !== null)
    throw invalid(
      `and --prefer are mutually exclusive, because the service follows ${name}. Give --prefer to ${name} instead`,
    );
  if (process.platform !== 'linux') throw invalid('requires Linux');
  return name;
}
