/** Restarts units after the servers have changed. That is part of a recovery or unattended, so unsaved files only cause a warning. */

import type { Context } from '../../host/parsing/command.ts';
import { runTool } from '../../host/process/system-tool.ts';
import { unitName } from './description.ts';
import { enabledUnits, hasUnsavedFiles, readDescription } from './installed.ts';

/** `units` may name all instances of a template, as `bramble-vip@*` does. By default, a unit that is stopped stays so. */
export async function restartWithWarning(
  { output }: Context,
  units: readonly string[],
  action = ['try-restart'],
): Promise<void> {
  for (const unit of enabledUnits().filter(hasUnsavedFiles))
    if (units.includes(unitName(unit)) || units.includes(`bramble-${unit.template}@*`))
      output.message(
        `Warning: ${unitName(unit)} must restart, although ${readDescription(unit).folder?.path ?? 'its folder'} has changes that are not saved. If another node takes over, they are kept in that folder’s .bramble.`,
      );
  if (units.length > 0) await runTool('systemctl', ...action, ...units);
}
