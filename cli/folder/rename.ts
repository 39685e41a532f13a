/** `bramble folder rename`: lets a folder and its saves follow a service's new name or address. */

import { withClient } from '../../host/connection/client.ts';
import { confirm } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { openFolder } from '../../service-manager/folder/open-folder.ts';
import { renameMarkers, renameSaves } from '../../service-manager/folder/rename.ts';
import { readHead } from '../../service-manager/folder/replay.ts';
import { refuseFormerHolder } from '../../service-manager/job/inherited-tokens.ts';
import { findPlace } from './versions.ts';

export function renameFolder(context: Context, from: string, to: string): Promise<number> {
  const place = findPlace(context, from) ?? findPlace(context, to);
  const folder = place && openFolder(context, place);
  return withClient(context, async (client) => {
    await refuseFormerHolder(context, client);
    await renameSaves(client, from, to, undefined, (text) => context.output.message(text));
    const isSaved = (await readHead(client, to)).head !== null;
    const hasMoved = folder !== null && (await renameMarkers(folder, from, to));
    if (!isSaved && !hasMoved) throw new CommandError(`No folder is saved for "${from}"`, EXIT.no);
    const saves = isSaved ? `The saves are now those of "${to}".` : `No folder is saved for "${from}".`;
    const files = hasMoved ? `${folder.path} now follows "${to}".` : 'No folder of this node was changed.';
    await confirm(context, { name: to, folder: hasMoved ? folder.path : null }, `${saves} ${files}`);
  });
}
