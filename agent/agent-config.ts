/**
 * The configuration of `bramble agent`, read from its flags. A wrong value ends the agent with exit code 78, as it
 * does the server.
 */

import {
  ADDRESS_FORM,
  badConfiguration,
  type Context,
  fromFolder,
  parseAddress,
  readInsecure,
} from '../core/cli/index.ts';

import { agentAddress, readAgents } from './commands/agents-flags.ts';
import { readToken, tokenWarning } from './token.ts';

export interface AgentConfig {
  readonly node: string;
  /** `host:port`; port 0 lets the system choose. */
  readonly listen: string;
  readonly server: string;
  /** Every node's agent, as `host:port`. */
  readonly agents: readonly string[];
  /** Null only with --insecure. */
  readonly keyFile: string | null;
  /** The URL of the node's gateway, without a path; null: none. */
  readonly gateway: string | null;
  /** Null: this agent refuses every request that would change something. */
  readonly token: string | null;
  /** Whether the agent sends the token in clear text to agents of earlier releases. */
  readonly sendToken: boolean;
  /** Further host names under which browsers may reach this agent. */
  readonly hostNames: readonly string[];
  /** Problems that do not keep the agent from starting. */
  readonly warnings: readonly string[];
  /** An absolute path. */
  readonly directory: string;
  /** Null: the agent finds the interface by the server's address. */
  readonly interface: string | null;
  readonly sysRoot: string;
}

function readGateway(text: string | null): string | null {
  if (text === null) return null;
  if (/^https?:\/\/[^/]+$/.test(text) && URL.canParse(text)) return text;
  throw badConfiguration(`--gateway is ${JSON.stringify(text)}; it must be like http://127.0.0.1:7780`);
}

export function readAgentConfig({ settings, folder }: Context): AgentConfig {
  const node = settings.text('node') as string;
  if (!/^[a-z0-9-]{1,32}$/.test(node)) {
    throw badConfiguration(`--node is ${JSON.stringify(node)}; it must be 1 to 32 of a-z, 0-9 and -`);
  }
  const address = (flag: string, parse: (text: string) => string | null): string => {
    const text = settings.text(flag) as string;
    const parsed = parse(text);
    if (parsed !== null) return parsed;
    throw badConfiguration(`--${flag} has ${JSON.stringify(text)}; it must be ${ADDRESS_FORM}`);
  };
  const keyFile = settings.text('key-file');
  const insecure = readInsecure(settings);
  const tokenFlag = settings.text('token-file');
  const tokenFile = tokenFlag === null ? null : fromFolder(folder, tokenFlag);
  const token = tokenFile === null ? null : readToken(tokenFile);
  // This comes after readToken, which reports a file that cannot be read.
  const warning = tokenFile === null ? null : tokenWarning(tokenFile);
  return {
    node,
    listen: address('listen', (text) => agentAddress(text, { anyPort: true })),
    server: address('server', parseAddress),
    agents: readAgents({ settings }),
    keyFile: insecure || keyFile === null ? null : fromFolder(folder, keyFile),
    gateway: readGateway(settings.text('gateway')),
    token,
    sendToken: settings.switch('send-token'),
    hostNames: settings.list('host-names') ?? [],
    warnings: warning === null ? [] : [warning],
    directory: fromFolder(folder, settings.text('data') as string),
    interface: settings.text('interface'),
    sysRoot: fromFolder(folder, settings.text('sys-root') as string),
  };
}
