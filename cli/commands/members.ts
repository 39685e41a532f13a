/** `bramble members` and `bramble transfer-leader`: membership changes and leadership transfer. */

import { NODE_ID_PATTERN } from '../../core/base/limits.ts';
import type { Client, ClusterStatus } from '../../core/index.ts';
import { CLIENT_COMMAND, withClient } from '../../host/connection/client.ts';
import { confirm, notice, printList } from '../../host/io/report.ts';
import { parseServerAddress } from '../../host/parsing/addresses.ts';
import type { Command } from '../../host/parsing/command.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { damagedServers } from '../../problems/disk-facts.ts';

export const MEMBERS_LIST: Command = {
  ...CLIENT_COMMAND,
  words: ['members', 'list'],
  summary: 'List the members of the cluster',
  details: ['With --json, each line is {"id","address","role","voter","reachable"}.'],
  examples: ['bramble members list'],
  async run(context) {
    return withClient(context, async (client) => {
      const { members } = await client.status({ everyMember: true });
      const yesOrNo = (value: boolean): string => (value ? 'yes' : 'no');
      await printList(context, members, {
        header: ['MEMBER', 'ADDRESS', 'ROLE', 'VOTES', 'REACHABLE'],
        row: ({ id, address, role, voter, reachable }) => [
          id,
          address,
          role,
          yesOrNo(voter),
          yesOrNo(reachable),
        ],
        json: ({ id, address, role, voter, reachable }) => ({ id, address, role, voter, reachable }),
      });
    });
  },
};

export const MEMBERS_ADD: Command = {
  ...CLIENT_COMMAND,
  words: ['members', 'add'],
  summary: 'Add a server to the cluster',
  details: [
    'First start the new server with --join and an empty data directory, then run this command to admit it. The server joins as a learner, and becomes a voter once it has caught up.',
    'Without an address, the cluster uses the one that the new server reports. If the server is already a member, a given address replaces its old one.',
  ],
  positionals: [{ name: 'ID[=IP-ADDRESS:PORT]' }],
  examples: ['bramble members add n4=10.0.0.14:7700'],
  async run(context) {
    const { node, address } = readMember(context.positionals[0] as string);
    return withClient(context, async (client) => {
      const existingMember = await findMember(client, node);
      await client.members.add(node, address);
      const addressNote =
        existingMember === undefined || address === '' || existingMember.address === address
          ? ''
          : `; its address changed from ${existingMember.address} to ${address}`;
      const outcome =
        existingMember === undefined
          ? `Added ${node}. It becomes a voter once it has caught up.`
          : `${node} is already a member${addressNote}.`;
      await confirm(context, { member: node, added: existingMember === undefined }, outcome);
    });
  },
};

export const MEMBERS_REMOVE: Command = {
  ...CLIENT_COMMAND,
  words: ['members', 'remove'],
  summary: 'Remove a server from the cluster',
  details: [
    'The server’s data directory is left in place, but the cluster no longer uses it. The command warns if another member has unrepaired damage, since this server may have the only intact copy.',
  ],
  positionals: [{ name: 'ID' }],
  examples: ['bramble members remove n4'],
  async run(context) {
    const node = readNode(context.positionals[0] as string);
    return withClient(context, async (client) => {
      const status = await client.status({ everyMember: true });
      const existingMember = status.members.find(({ id }) => id === node);
      const damaged = damagedServers(status).filter((id) => id !== node);
      if (existingMember !== undefined && damaged.length > 0) {
        context.output.message(
          `Warning: there is unrepaired damage on ${damaged.join(' and ')}, and ${node} may have the only intact copy. Keep its data directory until \`bramble status\` shows none; adding ${node} again makes its copies available.`,
        );
      }
      await client.members.remove(node);
      const outcome = existingMember === undefined ? `${node} is not a member.` : `Removed ${node}.`;
      await confirm(context, { member: node, removed: existingMember !== undefined }, outcome);
      const remedy = 'ansible-playbook rotate-keys.yml -e rotate_lost_card=true';
      if (existingMember?.reachable === false && !context.settings.switch('json'))
        notice(
          context,
          `If the SD card of ${node} is lost, replace the secrets on it (docs/operations/security.md), as with: ${remedy}`,
        );
    });
  },
};

export const TRANSFER_LEADER: Command = {
  ...CLIENT_COMMAND,
  words: ['transfer-leader'],
  summary: 'Transfer leadership to another server',
  details: [
    'Without ID, the leader chooses the server that could commit fastest.',
    'A server that you name remains the leader even if it is slower than the others.',
  ],
  positionals: [{ name: 'ID', optional: true }],
  examples: ['bramble transfer-leader n2'],
  async run(context) {
    const [id] = context.positionals;
    const node = id === undefined ? '' : readNode(id);
    return withClient(context, async (client) => {
      await client.members.transferLeader(node);
      await confirm(
        context,
        { transferred: true, to: id ?? null },
        `${id ?? 'Another server'} is now the leader.`,
      );
    });
  },
};

type MemberStatus = ClusterStatus['members'][number];

/**
 * Finds a member by name. Queries all members, because a leader that has moved reports its new address, and only the
 * others report the address stored in the membership.
 */
async function findMember(client: Client, node: string): Promise<MemberStatus | undefined> {
  return (await client.status({ everyMember: true })).members.find(({ id }) => id === node);
}

function readNode(text: string): string {
  if (NODE_ID_PATTERN.test(text)) return text;
  throw wrongUsage(
    `Invalid server name ${JSON.stringify(text)}: expected 1 to 32 characters of a-z, 0-9 and -`,
  );
}

function readMember(text: string): { readonly node: string; readonly address: string } {
  if (NODE_ID_PATTERN.test(text)) return { node: text, address: '' };
  const separator = text.indexOf('=');
  const address = separator < 0 ? null : parseServerAddress(text.slice(separator + 1));
  if (address === null) {
    throw wrongUsage(
      `Invalid member ${JSON.stringify(text)}: expected ID=IP-ADDRESS:PORT, such as n4=10.0.0.14:7700`,
    );
  }
  return { node: readNode(text.slice(0, separator)), address };
}
