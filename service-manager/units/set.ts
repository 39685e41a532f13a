/** Changes or unsets the settings that an `enable` or `set` command names, and keeps the rest. */

import { splitCommandLine } from '../../host/installation/environment-file.ts';
import { commandName, findCommand } from '../../host/parsing/arguments.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { readSettings } from '../../host/parsing/read-settings.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { runsJob } from '../container/container-flags.ts';
import { readServiceOptions } from '../service/service-flags.ts';
import { type Change, changeUnit } from './change.ts';
import { valuesOf } from './description.ts';
import type { Instance } from './drop-in.ts';
import { readGiven } from './given.ts';
import { requireProgram, type UnitOptions } from './inspection.ts';
import { hasOwnersCommandLine, readInstalled } from './installed.ts';
import { afterSet } from './rules.ts';
import { isIdle, namesOf, type SettingName, selectValues, settingsOf, type Values } from './settings.ts';
import { requireDescription } from './show.ts';
import { TEMPLATE_TIMES } from './times.ts';

/** Validates the settings as the unit's own command would. */
type OptionsReader = (context: Context) => UnitOptions | Promise<UnitOptions>;

export async function setUnit(
  context: Context,
  instance: Instance,
  readOptions: OptionsReader = readServiceOptions,
): Promise<number> {
  const { template, name } = instance;
  const invalid = (problem: string): Error => wrongUsage(`${commandName(context.command)}: ${problem}`);
  requireDescription(context, instance);
  const given = readGiven(context);
  const unset = (context.settings.list('unset') ?? []).map((word) =>
    word.toLowerCase().replace(/^--/, '').replaceAll('_', '-').replace(/^cmd$/, 'command'),
  ) as SettingName[];
  const named = [...namesOf(given), ...unset];
  const known = settingsOf(template);
  for (const setting of named) {
    if (!known.includes(setting))
      throw invalid(
        `${name} has no setting ${JSON.stringify(setting)}; its settings are ${known.join(', ')}`,
      );
    if (setting in given && unset.includes(setting)) throw invalid(`${setting} is both given and unset`);
  }
  if (named.length === 0 && !context.settings.switch('first') && !context.settings.switch('adopt'))
    throw invalid(
      `give a setting or --unset. For the present ones, run: sudo bramble ${template} show ${name}`,
    );
  if (context.child?.[0] !== undefined) requireProgram(context.child[0], commandName(context.command));
  return changeNamed(context, { instance, origin: 'set' }, unset, readOptions);
}

/** The caller has checked `context.child`. */
export async function changeNamed(
  context: Context,
  change: Pick<Change, 'instance' | 'origin' | 'installTools'>,
  unset: readonly SettingName[] = [],
  readOptions: OptionsReader = readServiceOptions,
): Promise<number> {
  const { instance, origin } = change;
  const { template, name } = instance;
  const given = readGiven(context);
  const installed = readInstalled(instance);
  const target = afterSet(installed, given, unset);
  const values = { ...(template === 'failover' && TEMPLATE_TIMES), ...valuesOf(target.wanted) };
  const whole = withFlags(context, instance, {
    ...selectValues(values, (setting) => !isIdle(setting, values)),
    ...given,
  });
  if (template === 'failover' && !runsJob(whole) && !hasOwnersCommandLine(instance))
    throw wrongUsage(
      `${commandName(context.command)}: ${name} would have nothing to run; pass -- CMD or --container or --unit`,
    );
  const kept = namesOf(valuesOf(installed.present)).filter(
    (setting) => setting in valuesOf(target.wanted) && !(setting in given),
  );
  if (origin === 'enable' && kept.length > 0)
    context.output.message(
      `Keeping the saved ${kept.join(', ')}. To remove a setting, run: sudo bramble ${template} set ${name} --unset SETTING`,
    );
  const options = await readOptions({ ...whole, positionals: [name] });
  return changeUnit(whole, { ...change, installed, target, named: [...namesOf(given), ...unset], options });
}

/** The context of a command line that has all these settings, and the switches of the real one. */
function withFlags(context: Context, { template }: Instance, { command, ...values }: Values): Context {
  const switches = context.command.flags.filter(({ name }) => context.settings.switch(name));
  const flags = new Map([...switches.map(({ name }) => [name, '1'] as const), ...Object.entries(values)]);
  // Its flags have the template's defaults.
  const enable = findCommand(context.commands, [template, 'enable']) as Command;
  return {
    ...context,
    child: command === undefined ? null : splitCommandLine(command),
    settings: readSettings({ ...context, command: { ...enable, words: context.command.words }, flags }),
  };
}
