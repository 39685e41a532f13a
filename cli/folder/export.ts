/** `bramble folder export`: copies a version of a service's files into a new folder. */

import { withClient } from '../../host/connection/client.ts';
import { confirm } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import { exportFolder } from '../../service-manager/folder/export.ts';
import type { Source } from '../../service-manager/folder/sources.ts';
import { countFiles } from '../../service-manager/folder/survey.ts';
import { findUnitOwners } from '../../service-manager/units/unit-container.ts';
import { labelOf } from './label.ts';
import { backupSource, choose, failing, LAST_SAVE } from './versions.ts';

export async function exportVersion(context: Context, name: string, path: string): Promise<number> {
  const [version, backup] = [context.settings.text('from'), context.settings.text('backup')];
  if (version !== null && backup !== null)
    throw wrongUsage('bramble folder export: --from and --backup are mutually exclusive');
  const fail = failing(`Cannot export "${labelOf(context, name)}" to ${path}`);
  const copy = async (source: Source): Promise<number> => {
    const owners = await findUnitOwners(name);
    const { savedAt, files } = await exportFolder(source, path, { owners }).catch(fail);
    const text = `Copied ${countFiles(files)}, saved ${compactDuration(Math.max(0, Date.now() - savedAt))} ago, to ${path}.`;
    await confirm(context, { name, folder: path, files, savedAt }, text);
    return EXIT.fine;
  };
  if (backup !== null) return copy(backupSource(context, fromFolder(context.folder, backup), name));
  const choice = await choose(context, name, version ?? LAST_SAVE, { isWhole: true }).catch(fail);
  return choice.type === 'save'
    ? withClient(context, (client) => copy(choice.sourceIn(client)))
    : copy(choice.source);
}
