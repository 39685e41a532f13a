/** Sets up the first node of a cluster, completes an interrupted set-up, or moves a node to a new address. */

import { randomBytes } from 'node:crypto';
import { nodeEntropy } from '../../core/node/crypto.ts';
import { readKeyFile } from '../../core/node/keys-file.ts';
import { formatKeyFile, newClusterKey } from '../../core/wire/keys.ts';
import { enableBackups, warnOfEarlierBackups } from '../backup/automatic.ts';
import { ERASE_ADVICE } from '../installation/advice.ts';
import { thisNode } from '../installation/node-config.ts';
import { lockInstallation, requireRoot, startUnits } from '../installation/units.ts';
import { notice } from '../io/report.ts';
import type { Context } from '../parsing/command.ts';
import { CommandError, EXIT, wrongUsage } from '../process/exit.ts';
import { connectTo, isVoting, readStatus, reportNode } from './cluster.ts';
import { readExistingServer } from './existing.ts';
import { chooseIdentity } from './identity.ts';
import { beginMove, completeMove } from './move.ts';
import { refuseTakenPorts } from './ports.ts';
import { prepareRestore, restoreThen } from './restore.ts';

export async function init(context: Context): Promise<number> {
  requireRoot(context, '. To try a cluster without installing it, run bramble lab');
  await lockInstallation(context);
  await prepareRestore(context);
  const existing = readExistingServer();
  const keyPath = thisNode.path('cluster.key');
  const hasOwnKey = existing !== null && thisNode.has('cluster.key');
  const [foreignKey] = thisNode.keyFiles();
  if (!hasOwnKey && foreignKey !== undefined)
    throw new CommandError(
      `Cannot start a new cluster: ${foreignKey} belongs to another. ${ERASE_ADVICE}`,
      EXIT.no,
    );
  // New secrets would differ from those of the cluster. tokens.json is the last secret that `join` writes.
  if (existing?.join !== undefined && !(hasOwnKey && thisNode.has('tokens.json')))
    throw new CommandError(
      `This node has begun to join a cluster: run bramble join again. ${ERASE_ADVICE}`,
      EXIT.no,
    );
  const identity = chooseIdentity(context.settings, existing, []);
  const { node, listen } = identity;
  const moves = existing !== null && (listen !== existing.listen || thisNode.isMoving());
  if (!moves && context.settings.list('peers') !== null)
    throw wrongUsage(
      'bramble init: --peers is only for a move to a new address. To add a node, use bramble invite',
    );
  const restores = context.settings.text('restore') !== null;
  if (moves && restores)
    throw wrongUsage(
      `bramble init: --restore cannot move a node that is set up at ${existing.listen}. ${ERASE_ADVICE}`,
    );
  await refuseTakenPorts(listen);

  notice(
    context,
    hasOwnKey
      ? `This node already has a cluster. Its ${restores ? 'keys' : 'keys and data'} stay as they are.`
      : `${restores ? 'Reading the backup, and then creating' : 'Creating'} the keys and the configuration in /etc/bramble.`,
  );
  const key = formatKeyFile(
    hasOwnKey ? (await readKeyFile(keyPath, ['cluster'])).key : newClusterKey(nodeEntropy),
  );
  if (moves) await beginMove(context, existing, listen, key);
  const first = { token: randomBytes(24).toString('hex'), may: ['read', 'write', 'administer'] };
  const server = { ...identity, cluster: existing?.cluster ?? 'bramble', peers: [`${node}=${listen}`] };
  const secrets = {
    key,
    agentToken: `${randomBytes(20).toString('hex')}\n`,
    apiTokens: `${JSON.stringify({ first }, null, 2)}\n`,
  };
  await restoreThen(context, server, () => thisNode.create(server, [listen], secrets));
  notice(context, 'Starting the server, the gateway and the agent.');
  await startUnits();
  if (thisNode.isMoving()) return completeMove(context, identity, key);
  await enableBackups(context);
  if (!hasOwnKey && !restores) warnOfEarlierBackups(context, server);
  const status = await readStatus(await connectTo(context, [listen], key), (each) => isVoting(each, node));
  if (isVoting(status, node)) return reportNode(context, identity, status);
  throw new CommandError(
    `${node} runs, but has no leader or is not a voter. If bramble join was interrupted, run it again; otherwise run sudo bramble doctor`,
    EXIT.no,
  );
}
