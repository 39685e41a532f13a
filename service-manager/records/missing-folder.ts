/** What to do about a node without --folder whose service has a save. The node, `status` and the plans all say it. No IO. */

import { serviceWord } from './names.ts';

export const remedyForMissingFolder = (name: string): string =>
  `give every node the service’s --folder, or, if its saved files are no longer needed, run: bramble folder delete ${serviceWord(name)}`;
