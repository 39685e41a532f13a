/**
 * The steps of `bramble init --restore`.
 *
 * The data is restored before the node gets its settings, so a bad backup leaves a fresh node fresh, and no
 * interruption leaves a node that would start an empty cluster.
 */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { escapeControls } from '../../core/base/printable.ts';
import { removeFile } from '../../core/node/durable-files.ts';
import { SET_DATA_ASIDE } from '../../host/installation/advice.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { DATA_FOLDER } from '../../host/installation/paths.ts';
import type { FormerCluster, ServerFile } from '../../host/installation/schema.ts';
import { isRunning } from '../../host/installation/units.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { runTool } from '../../host/process/system-tool.ts';
import { restoreInto } from '../backup/restore.ts';
import { RESTORE_MARKER } from '../server/data-directory.ts';
import { dataFiles } from './existing.ts';
import { QUERY_TIMEOUT_MS } from './relocation.ts';
import { type Found, findServers } from './search.ts';

const MARKER = join(DATA_FOLDER, RESTORE_MARKER);

/** Refuses a node that has data, unless an interrupted restore has left it. No server has run on such data. */
export async function prepareRestore({ settings }: Context): Promise<void> {
  const wasInterrupted = existsSync(MARKER) && !thisNode.has('server.json');
  if (settings.text('restore') === null) {
    if (settings.number('floor') !== null) throw wrongUsage('bramble init: --floor needs --restore');
    if (!wasInterrupted) return;
    throw new CommandError('A restore was interrupted: run sudo bramble init --restore FILE again', EXIT.no);
  }
  if (wasInterrupted) {
    for (const name of dataFiles().filter((each) => each !== RESTORE_MARKER))
      removeFile(join(DATA_FOLDER, name), { recursive: true });
    removeFile(MARKER);
  }
  if (dataFiles().length === 0 && !(await isRunning('bramble'))) return;
  throw new CommandError(
    [
      `Cannot restore: this node already has data in ${DATA_FOLDER}. Nothing was changed.`,
      'If an earlier restore has put it there, run sudo bramble init to start the services.',
      `To return the whole cluster to the backup, which loses all later writes, first run this on every node. ${SET_DATA_ASIDE}`,
    ].join('\n'),
    EXIT.no,
  );
}

/**
 * The new cluster would have the keys and an address of the old one, so clients would take their locks from either.
 * Returns the servers that have responded without data.
 */
export async function refuseRunningServers(addresses: readonly string[], key: string): Promise<Found[]> {
  const found = await findServers(addresses, key, QUERY_TIMEOUT_MS);
  // A server with an empty disk belongs to no cluster yet.
  const nodes = found.filter(({ status }) => status.clusterId !== '').map(({ status }) => status.node);
  if (nodes.length === 0) return found;
  throw new CommandError(
    [
      `Cannot restore: the old cluster still runs on ${nodes.sort().join(', ')}, so clients would find two clusters. Nothing was changed.`,
      'To keep its data, run sudo bramble invite there, and sudo bramble join here.',
      `To return it to the backup, which loses all later writes, first run this there. ${SET_DATA_ASIDE}`,
    ].join('\n'),
    EXIT.no,
  );
}

/**
 * Restores the backup at `file`, and then writes the node's files with `configure`. Returns the former members that may
 * still have the old data.
 */
export async function restoreNode(
  context: Context,
  file: string,
  { node, listen, cluster }: ServerFile,
  configure: () => Promise<void>,
): Promise<FormerCluster['members']> {
  const hadKey = thisNode.has('cluster.key');
  const configured = hadKey ? thisNode.otherServers() : [];
  const empty = hadKey ? await refuseRunningServers(configured, thisNode.secret('cluster.key')) : [];
  const path = fromFolder(context.folder, file);
  const { floor, former } = await restoreInto(context, {
    path,
    directory: DATA_FOLDER,
    node,
    cluster,
    address: listen,
  });
  await runTool('chown', '-R', 'bramble:', `${DATA_FOLDER}/`);
  await runTool('sync', '--file-system', DATA_FOLDER);
  // A node that has joined since the backup is known only by its address.
  const later = configured.filter((address) => !former.members.some((member) => member.address === address));
  const members = [...former.members, ...later.map((address) => ({ id: '', address }))];
  thisNode.setFormerCluster({ ...former, members });
  await configure();
  removeFile(MARKER);
  notice(context, `Restored ${path}. Fencing tokens, revisions and ids continue above ${floor}.`);
  if (!hadKey)
    notice(
      context,
      'A backup has no encryption keys or API tokens, so this cluster has new ones. Each client must move its ~/.config/bramble away and join again.',
    );
  return members.filter(({ address }) => !empty.some((each) => each.address === address));
}

/** No response does not prove that a node is gone, and its units start by themselves when it gets power. */
export function formerMembersWarning(members: FormerCluster['members']): string {
  const names = members.map(({ id, address }) => escapeControls(id === '' ? address : `${id} (${address})`));
  return [
    `Warning: this node cannot tell whether these former members still have the old data: ${names.join(', ')}.`,
    'One that starts with it revives the old cluster beside this one, so that a job can run twice. bramble status reports such a node.',
    'If this restore is a trial, or they still form the cluster that you use, leave them alone and stop this node: they may have writes that the backup lacks.',
    `Otherwise flash the SD card of each, which erases its data and its local backups, or start it without its network and run this there. ${SET_DATA_ASIDE}`,
  ].join('\n');
}
