/** What `init` and `join` find on the machine. */

import { existsSync, readdirSync } from 'node:fs';
import { ERASE_ADVICE } from '../../host/installation/advice.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { DATA_FOLDER } from '../../host/installation/paths.ts';
import type { ServerFile } from '../../host/installation/schema.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';

export const dataFiles = (): string[] =>
  existsSync(DATA_FOLDER) ? readdirSync(DATA_FOLDER).filter((name) => name !== 'lost+found') : [];

/** Returns server.json, or null on a fresh node. Throws if the node has a server that these commands cannot manage. */
export function readExistingServer(): ServerFile | null {
  const refuse = (reason: string) =>
    new CommandError(`${reason}. Nothing was changed. ${ERASE_ADVICE}`, EXIT.no);
  const file = thisNode.read('server');
  if (
    file !== null &&
    (file.keyFile !== thisNode.path('cluster.key') || !file.node || !file.listen || !file.cluster)
  )
    throw refuse(`${thisNode.path('server.json')} describes a server that was set up by hand`);
  if (dataFiles().length > 0 && (file === null || !thisNode.has('cluster.key')))
    throw refuse(`${DATA_FOLDER} has a server’s data, but its configuration or key is missing`);
  return file as ServerFile | null;
}
