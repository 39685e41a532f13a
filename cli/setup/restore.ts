/**
 * The steps that `bramble init --restore` adds to `init`.
 *
 * The data is restored before the node gets its settings, so a bad backup leaves a fresh node fresh, and no
 * interruption leaves a node that would start an empty cluster.
 */

import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { restoreInto } from '../backup/restore.ts';
import { thisNode } from '../installation/node-config.ts';
import { DATA_FOLDER } from '../installation/paths.ts';
import type { Identity } from '../installation/schema.ts';
import { isRunning } from '../installation/units.ts';
import { notice } from '../io/report.ts';
import type { Context } from '../parsing/command.ts';
import { fromFolder } from '../parsing/paths.ts';
import { CommandError, EXIT, wrongUsage } from '../process/exit.ts';
import { runTool } from '../process/system-tool.ts';
import { RESTORE_MARKER } from '../server/data-directory.ts';
import { dataFiles } from './existing.ts';
import { QUERY_TIMEOUT_MS } from './relocation.ts';
import { findServers } from './search.ts';

const MARKER = join(DATA_FOLDER, RESTORE_MARKER);

const SET_DATA_ASIDE = [
  '  sudo systemctl stop bramble-gateway bramble-agent bramble',
  `  sudo find ${DATA_FOLDER} -mindepth 1 -maxdepth 1 -exec mv -t "$(sudo mktemp -d /var/lib/bramble.old.XXXX)" {} +`,
];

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
      rmSync(join(DATA_FOLDER, name), { recursive: true });
    rmSync(MARKER);
  }
  if (dataFiles().length === 0 && !(await isRunning('bramble'))) return;
  throw new CommandError(
    [
      `Cannot restore: this node already has data in ${DATA_FOLDER}. Nothing was changed.`,
      'If an earlier restore has put it there, run sudo bramble init to start the services.',
      'To return the whole cluster to the backup, which loses all later writes, first run this on every node. It keeps the old data in /var/lib/bramble.old.*:',
      ...SET_DATA_ASIDE,
    ].join('\n'),
    EXIT.no,
  );
}

/** The new cluster would have the keys and an address of the old one, so clients would take their locks from either. */
export async function refuseRunningServers(addresses: readonly string[], key: string): Promise<void> {
  const found = await findServers(addresses, key, QUERY_TIMEOUT_MS);
  // A server with an empty disk belongs to no cluster yet.
  const nodes = found.filter(({ status }) => status.clusterId !== '').map(({ status }) => status.node);
  if (nodes.length === 0) return;
  throw new CommandError(
    [
      `Cannot restore: the old cluster still runs on ${nodes.sort().join(', ')}, so clients would find two clusters. Nothing was changed.`,
      'To keep its data, run sudo bramble invite there, and sudo bramble join here.',
      'To return it to the backup, which loses all later writes, first run this there. It keeps the old data in /var/lib/bramble.old.*:',
      ...SET_DATA_ASIDE,
    ].join('\n'),
    EXIT.no,
  );
}

/** Restores the backup that --restore names, if any, and then writes the node's files with `configure`. */
export async function restoreThen(
  context: Context,
  { node, listen, cluster }: Identity & { readonly cluster: string },
  configure: () => Promise<void>,
): Promise<void> {
  const file = context.settings.text('restore');
  if (file === null) return configure();
  const hadKey = thisNode.has('cluster.key');
  if (hadKey) await refuseRunningServers(thisNode.otherServers(), thisNode.secret('cluster.key'));
  const path = fromFolder(context.folder, file);
  const target = { path, directory: DATA_FOLDER, node, cluster, address: listen };
  const { floor } = await restoreInto(context, target);
  await runTool('chown', '-R', 'bramble:', `${DATA_FOLDER}/`);
  await runTool('sync', '--file-system', DATA_FOLDER);
  await configure();
  rmSync(MARKER);
  notice(context, `Restored ${path}. Fencing tokens, revisions and ids continue above ${floor}.`);
  if (!hadKey)
    notice(
      context,
      'A backup has no encryption keys or API tokens, so this cluster has new ones. Each client must move its ~/.config/bramble away and join again.',
    );
}
