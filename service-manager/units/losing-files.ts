/** Keeps a plan's promise that the files of a changed folder become the copy that its warning names. */

import type { Context } from '../../host/parsing/command.ts';
import type { Forecast } from '../folder/forecast.ts';
import { makeCopyLast } from '../folder/lasting-copy.ts';
import type { Description } from './description.ts';

/** A failure must not hold up the change, since the files are set aside in any case. */
export async function keepLosingFiles(
  { output }: Context,
  present: Description | null,
  { folder }: Description,
  forecast: Forecast | null,
): Promise<void> {
  if (present === null || folder === null || forecast === null || present.folder?.path === folder.path)
    return;
  await makeCopyLast(folder, forecast).catch(({ message }: Error) =>
    output.message(
      `Warning: the copy of ${folder.path} will have another name, which bramble folder history shows: ${message}`,
    ),
  );
}
