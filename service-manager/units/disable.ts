/** `bramble vip disable` and `bramble failover disable`. They keep the unit's settings and its folder. */

import { existsSync } from 'node:fs';
import { changeUnitLinks } from '../../host/installation/unit-links.ts';
import { requireRoot } from '../../host/installation/units.ts';
import { print } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { markLeft } from '../folder/edits.ts';
import { LocalFolder, type Place } from '../folder/local-folder.ts';
import { readFirstMark, readMarker } from '../folder/markers.ts';
import { removeRescueOrder } from '../service/rescue-order.ts';
import { listGuards } from '../systemd/guard.ts';
import { announce } from './change.ts';
import { lockOfUnit, parseDescription, type UnitId, unitName } from './description.ts';
import { hasUnsavedFiles, isSetUp } from './installed.ts';
import { planChange } from './plan.ts';
import { readFacts } from './plan-facts.ts';
import { requireDescription } from './show.ts';
import { releaseUnits } from './unit-adoption.ts';
import { describeRestartPolicy } from './unit-container.ts';

export async function disableUnit(context: Context, id: UnitId): Promise<number> {
  const lock = lockOfUnit(id);
  requireRoot(context);
  // `elect --unit` and `vip --unit` in a terminal leave only a guard.
  const guard = isSetUp(id) ? undefined : listGuards().find((each) => each.lock === lock);
  if (guard !== undefined) {
    const guarded = { ...parseDescription(id, ''), unit: guard.id };
    const facts = { ...(await readFacts(id, 'disable')), hasOtherChange: true };
    if (!(await announce(context, planChange(guarded, null, facts)))) return EXIT.fine;
    const result = { name: id.name, unit: null, folder: null, hasUnsavedFiles: false };
    await print(context, result, (await releaseUnits(context, lock)).join('\n'));
    return requireReleased(lock);
  }
  const present = requireDescription(context, id);
  const { name, folder } = present;
  const unit = unitName(id);
  const wasUnsaved = hasUnsavedFiles(id);
  if (wasUnsaved && !context.settings.switch('force'))
    throw new CommandError(
      `Cannot disable ${unit}: its saves fail, so another node would continue from the last save. bramble status shows the cause. To stop it anyway, disable the standbys first, and add --force; the newer files stay on this node`,
      EXIT.no,
    );
  if (!(await announce(context, planChange(present, null, await readFacts(id, 'disable'))))) return EXIT.fine;
  await changeUnitLinks(['disable', '--now', unit]);
  removeRescueOrder(lock);
  await tryTool('systemctl', ['reset-failed', unit]);
  // The unit has done this itself, unless it was not running.
  if (folder !== null && existsSync(folder.path))
    await markLeft(new LocalFolder(folder.path, folder.patterns), lock).catch(() => {});
  const hasNewestFiles = folder !== null && (wasUnsaved || (await isAhead(folder)));
  const lines = [
    `Disabled ${unit}. Its settings stay; to start it again, run: sudo systemctl enable --now ${unit}`,
    ...(await releaseUnits(context, lock)),
  ];
  if (folder !== null)
    lines.push(
      hasNewestFiles
        ? `The newest files are in ${folder.path} on this node, and the cluster has not saved them.`
        : `The files in ${folder.path} stay. The newest files are in the cluster’s last save, unless bramble status reports a problem. To copy them, run: sudo bramble folder export ${name} DIR`,
    );
  lines.push(...describeRestartPolicy(id));
  await print(
    context,
    { name, unit, folder: folder?.path ?? null, hasUnsavedFiles: hasNewestFiles },
    lines.join('\n'),
  );
  return requireReleased(lock);
}

/** The adopted unit may still run, and its owner cannot start it. */
function requireReleased(lock: string): number {
  const guard = listGuards().find((each) => each.lock === lock);
  if (guard === undefined) return EXIT.fine;
  throw new CommandError(
    `Cannot remove the guard of ${guard.id}. Correct that, and run this command again`,
    EXIT.no,
  );
}

async function isAhead({ path, patterns }: Place): Promise<boolean> {
  if (!existsSync(path)) return false;
  const folder = new LocalFolder(path, patterns);
  const marker = await readMarker(folder);
  return (marker?.phase === 'held' && marker.isAhead === true) || (await readFirstMark(folder)) !== null;
}
