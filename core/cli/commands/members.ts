/** `bramble members` and `bramble transfer-leader`: which servers are in the cluster, and which of them leads it. */

import { NODE_ID_PATTERN } from '../../base/limits.ts';
import type { Client, ClusterStatus } from '../../index.ts';
import { CONNECTION_EXITS, withClient } from '../client.ts';
import { columns } from '../io/record-text.ts';
import { parseServerAddress } from '../parsing/addresses.ts';
import type { Command, Context } from '../parsing/command.ts';
import { CLIENT_FLAGS } from '../parsing/flags.ts';
import { EXIT, wrongUsage } from '../process/exit.ts';

export const MEMBERS_LIST: Command = {
  words: ['members', 'list'],
  family: 'client',
  summary: 'Show the servers of the cluster',
  details: ['With --json a line is {"id","address","role","voter","reachable"}.'],
  positionals: [],
  flags: CLIENT_FLAGS,
  exits: CONNECTION_EXITS,
  examples: ['bramble members list'],
  async run(context) {
    const { output, settings } = context;
    return withClient(context, async (client) => {
      const { members } = await client.status({ everyMember: true });
      const rows = [['MEMBER', 'ADDRESS', 'ROLE', 'VOTES', 'REACHABLE']];
      for (const { id, address, role, voter, reachable } of members) {
        if (settings.switch('json')) await output.json({ id, address, role, voter, reachable });
        rows.push([id, address, role, voter ? 'yes' : 'no', reachable ? 'yes' : 'no']);
      }
      if (!settings.switch('json')) for (const line of columns(rows)) await output.line(line);
      return EXIT.fine;
    });
  },
};

export const MEMBERS_ADD: Command = {
  words: ['members', 'add'],
  family: 'client',
  summary: 'Let a server into the cluster',
  details: [
    'First start the new server with --join and an empty directory; it asks to join, and this command lets it in. It votes once it has caught up.',
    'If the server is a member already, this changes its address.',
  ],
  positionals: [{ name: 'ID=IP-ADDRESS:PORT' }],
  flags: CLIENT_FLAGS,
  exits: CONNECTION_EXITS,
  examples: ['bramble members add n4=10.0.0.14:7700'],
  async run(context) {
    const { node, address } = readMember(context.positionals[0] as string);
    return withClient(context, async (client) => {
      const before = await find(client, node);
      await client.members.add(node, address);
      const moved =
        before === undefined || before.address === address
          ? ''
          : `; it is now at ${address}, no longer at ${before.address}`;
      const words =
        before === undefined
          ? `${node} is let in, and votes once it has caught up.`
          : `${node} was a member already${moved}.`;
      return done(context, words, { member: node, added: before === undefined });
    });
  },
};

export const MEMBERS_REMOVE: Command = {
  words: ['members', 'remove'],
  family: 'client',
  summary: 'Take a server out of the cluster',
  details: ['Its data directory stays, but the cluster does not use it any more.'],
  positionals: [{ name: 'ID' }],
  flags: CLIENT_FLAGS,
  exits: CONNECTION_EXITS,
  examples: ['bramble members remove n4'],
  async run(context) {
    const node = readNode(context.positionals[0] as string);
    return withClient(context, async (client) => {
      const before = await find(client, node);
      await client.members.remove(node);
      const words = before === undefined ? `${node} was no member.` : `${node} is no member any more.`;
      return done(context, words, { member: node, removed: before !== undefined });
    });
  },
};

export const TRANSFER_LEADER: Command = {
  words: ['transfer-leader'],
  family: 'client',
  summary: 'Hand the leadership to another server',
  details: ['Without ID the leader chooses the one with the longest log.'],
  positionals: [{ name: 'ID', optional: true }],
  flags: CLIENT_FLAGS,
  exits: CONNECTION_EXITS,
  examples: ['bramble transfer-leader n2'],
  async run(context) {
    const [id] = context.positionals;
    const node = id === undefined ? '' : readNode(id);
    return withClient(context, async (client) => {
      await client.members.transferLeader(node);
      return done(context, `${id ?? 'Another server'} leads now.`, { transferred: true, to: id ?? null });
    });
  },
};

type MemberStatus = ClusterStatus['members'][number];

/**
 * Finds the member with this name. All members are asked: a leader that has moved reports its own new address, and only
 * the others tell at which address the cluster still looks for it.
 */
async function find(client: Client, node: string): Promise<MemberStatus | undefined> {
  return (await client.status({ everyMember: true })).members.find(({ id }) => id === node);
}

async function done({ output, settings }: Context, words: string, json: object): Promise<number> {
  if (settings.switch('json')) await output.json(json);
  else output.message(words);
  return EXIT.fine;
}

function readNode(text: string): string {
  if (NODE_ID_PATTERN.test(text)) return text;
  throw wrongUsage(`${JSON.stringify(text)} is no server's name; it must be 1 to 32 of a-z, 0-9 and -`);
}

function readMember(text: string): { readonly node: string; readonly address: string } {
  const separator = text.indexOf('=');
  const address = separator < 0 ? null : parseServerAddress(text.slice(separator + 1));
  if (address === null) {
    throw wrongUsage(
      `${JSON.stringify(text)} is no member; write ID=IP-ADDRESS:PORT, such as n4=10.0.0.14:7700`,
    );
  }
  return { node: readNode(text.slice(0, separator)), address };
}
