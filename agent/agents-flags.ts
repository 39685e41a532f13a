/** Flags for the agents' addresses and the agent token, and their parsers. */

import { AGENT_PORT, localAddress } from '../host/installation/addresses.ts';
import { thisNode } from '../host/installation/node-config.ts';
import { parseAddress } from '../host/parsing/addresses.ts';
import type { Context, Flag } from '../host/parsing/command.ts';
import { isRootOnNode } from '../host/parsing/default-config.ts';
import { CONFIG_FLAG } from '../host/parsing/flags.ts';
import { fromFolder } from '../host/parsing/paths.ts';
import { badConfiguration } from '../host/process/exit.ts';
import { AgentsClient } from './faults/agents-client.ts';
import { readToken } from './token.ts';

export const AGENTS_FLAGS: readonly Flag[] = [
  {
    name: 'agents',
    type: 'list',
    placeholder: 'HOST:PORT,…',
    help: 'the nodes’ agents, in any order (port 7710 if none is given); root on a node gets those of its cluster',
    default: '127.0.0.1:7710',
  },
  {
    name: 'token-file',
    type: 'text',
    placeholder: 'FILE',
    isSecretFile: true,
    help: 'the agent token; without it, access is read-only. Root on a node gets the node’s',
    variable: 'BRAMBLE_AGENT_TOKEN_FILE',
  },
  CONFIG_FLAG,
];

/** Parses an agent's `host:port`, or returns null if it is invalid. `anyPort` allows port 0. */
export function agentAddress(text: string, options: { readonly anyPort?: boolean } = {}): string | null {
  const hasPort = /^[^[\]]*:\d+$|\]:\d+$/.test(text);
  return parseAddress(hasPort ? text : `${text}:${AGENT_PORT}`, options);
}

export function readAgents({ settings }: Pick<Context, 'settings'>): string[] {
  return (settings.list('agents') ?? []).map((text) => {
    const address = agentAddress(text);
    if (address !== null) return address;
    throw badConfiguration(
      `--agents has ${JSON.stringify(text)}; each must be HOST:PORT, such as 10.0.0.11:7710`,
    );
  });
}

/** The agents of a node's cluster with its own first, since that is a fault's default target, and their token. */
export interface NodeAgents {
  readonly agents: readonly string[];
  readonly tokenFile: string | null;
}

/** Reads the configuration of a node's agent. Null if there is none. */
export function readNodeAgents(config = thisNode): NodeAgents | null {
  const file = config.read('agent');
  if (file === null) return null;
  const { listen = '127.0.0.1', agents = [], tokenFile = null } = file;
  const all = [localAddress(listen), ...agents];
  return { agents: [...new Set(all.flatMap((text) => agentAddress(text.trim()) ?? []))], tokenFile };
}

/**
 * Completes the flags from the `node`. Another token means other agents, such as those of a lab, and the node's token
 * is used for no other agents.
 */
export function chooseAgents(
  context: Pick<Context, 'settings' | 'folder'>,
  node: NodeAgents | null,
): NodeAgents {
  const { settings, folder } = context;
  const given = settings.text('token-file');
  const flags = { agents: readAgents(context), tokenFile: given === null ? null : fromFolder(folder, given) };
  if (node === null || (flags.tokenFile ?? node.tokenFile) !== node.tokenFile) return flags;
  if (settings.source('agents') === 'default') return node;
  return flags.agents.every((agent) => node.agents.includes(agent))
    ? { ...node, agents: flags.agents }
    : flags;
}

/** `mayUseNode` is false if the command is about a cluster other than this node's. */
export function openAgents(context: Pick<Context, 'settings' | 'folder'>, mayUseNode = true): AgentsClient {
  const { agents, tokenFile } = chooseAgents(context, mayUseNode && isRootOnNode() ? readNodeAgents() : null);
  return new AgentsClient(agents, tokenFile === null ? null : readToken(tokenFile));
}
