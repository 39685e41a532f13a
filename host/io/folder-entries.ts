/** Lists folders whose absence is normal. `fs.globSync` would delay a command, because its first use loads a library. */

import { readdirSync } from 'node:fs';

/** The sorted names that end with `suffix`, without hidden ones. Empty if the folder is missing or cannot be read. */
export function entriesOf(folder: string, suffix = ''): string[] {
  try {
    return readdirSync(folder)
      .filter((name) => name.endsWith(suffix) && !name.startsWith('.'))
      .sort();
  } catch {
    return [];
  }
}

/** The paths of the links by which systemd starts units, from all the `.wants` folders in `folder`. */
export const wantsLinks = (folder = '/etc/systemd/system'): string[] =>
  entriesOf(folder, '.wants').flatMap((wants) =>
    entriesOf(`${folder}/${wants}`).map((unit) => `${folder}/${wants}/${unit}`),
  );
