/** Prints an invitation from this node's secrets and the cluster's current members. */

import { localAddress } from '../../host/installation/addresses.ts';
import { deriveKeyFile, readText } from '../../host/installation/files.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { requireRoot } from '../../host/installation/units.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { addressesOf, connectTo, readStatus } from './cluster.ts';
import { encodeInvitation } from './invitation.ts';

export async function invite(context: Context): Promise<number> {
  const { settings, output } = context;
  const refuse = (reason: string) => new CommandError(`Cannot invite: ${reason}`, EXIT.no);
  requireRoot(context);
  const role = settings.switch('client') ? 'client' : 'node';
  const server = thisNode.read('server');
  if (server === null)
    throw refuse('this machine is in no cluster. Run sudo bramble init first, or invite from a node');
  if (server.keyFile === undefined) throw refuse('this server has no encryption key');
  if (role === 'node' && server.previousKeyFile !== undefined)
    throw refuse('a key rotation is in progress. Finish it first');
  const key = readText(server.keyFile);
  const seeds = [localAddress(server.listen ?? '127.0.0.1'), ...(server.join ?? [])];
  const servers = addressesOf((await readStatus(await connectTo(context, seeds, key))).members);
  const invitation = encodeInvitation(
    role === 'client'
      ? { type: role, servers, key: deriveKeyFile(key, role) as string }
      : {
          type: role,
          servers,
          key,
          agentToken: thisNode.secret('agent.token'),
          apiTokens: thisNode.secret('tokens.json'),
          ...(thisNode.has('tokens.limits.json') && {
            tokenLimits: readText(thisNode.path('tokens.limits.json')),
          }),
        },
  );
  const contents =
    role === 'client' ? 'the client key, which gives access to all data' : 'all keys of the cluster';
  output.message(`This invitation is a secret: it contains ${contents}. Pass it only to bramble join.`);
  if (role === 'node' && !thisNode.followsMembers()) {
    output.message(
      'Warning: this node does not update its configuration for new members. If Ansible manages the cluster, add the new node to the inventory, or site.yml will remove it.',
    );
  }
  await (settings.switch('json') ? output.json({ invitation, role }) : output.line(invitation));
  return EXIT.fine;
}
