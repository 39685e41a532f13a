/**
 * Reads the configuration of `bramble agent` from its flags. As with the server, an invalid value exits with code 78.
 */

import { ADDRESS_FORM, parseAddress } from '../host/parsing/addresses.ts';
import type { Context } from '../host/parsing/command.ts';
import { readInsecure } from '../host/parsing/insecure.ts';
import { fromFolder } from '../host/parsing/paths.ts';
import { badConfiguration } from '../host/process/exit.ts';

import { agentAddress, readAgents } from './agents-flags.ts';
import { parseWebAddress, type WebAddress } from './console/web-address.ts';
import { readRetiringToken, readToken, tokenWarning } from './token.ts';

export interface AgentConfig {
  readonly node: string;
  /** `host:port`; port 0 lets the system choose. */
  readonly listen: string;
  readonly server: string;
  /** Every node's agent, as `host:port`. */
  readonly agents: readonly string[];
  /** Null only with --insecure. */
  readonly keyFile: string | null;
  /** Base URL of the node's gateway, or null if the node has none. */
  readonly gateway: string | null;
  /** Base URL of the gateway behind the console's data pages, or null. */
  readonly consoleGateway: string | null;
  readonly prometheus: WebAddress | null;
  readonly grafana: string | null;
  /** The agent token. Without one, the agent refuses all mutating requests. */
  readonly token: string | null;
  retiringToken(): string | null;
  /** Whether the console offers its sign-in outside a secure context. */
  readonly allowsHttpSignIn: boolean;
  /** Additional host names that the agent accepts in the `Host` header. */
  readonly hostNames: readonly string[];
  /** Non-fatal configuration problems, logged at startup. */
  readonly warnings: readonly string[];
  /** The agent's data directory, as an absolute path. */
  readonly directory: string;
  /** Network interface for faults. If null, the agent looks up the route to each peer. */
  readonly interface: string | null;
  readonly sysRoot: string;
  readonly membersFile: string | null;
}

function readGateway({ settings }: Pick<Context, 'settings'>, flag: string): string | null {
  const text = settings.text(flag);
  if (text === null) return null;
  if (/^https?:\/\/[^/]+$/.test(text) && URL.canParse(text)) return text;
  throw badConfiguration(
    `--${flag} is ${JSON.stringify(text)}; expected a URL such as http://127.0.0.1:7780`,
  );
}

function readWebAddress({ settings }: Pick<Context, 'settings'>, flag: string): WebAddress | null {
  const text = settings.text(flag);
  if (text === null || text === '') return null;
  const address = parseWebAddress(text);
  if (address !== null) return address;
  // The message omits the value, which may contain a password.
  throw badConfiguration(`--${flag} must be a URL such as http://pi1:9090`);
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
  const gateway = readGateway({ settings }, 'gateway');
  const membersFile = settings.text('members-file');
  return {
    node,
    listen: address('listen', (text) => agentAddress(text, { anyPort: true })),
    server: address('server', parseAddress),
    agents: readAgents({ settings }),
    keyFile: insecure || keyFile === null ? null : fromFolder(folder, keyFile),
    gateway,
    consoleGateway:
      settings.text('console-gateway') === 'none'
        ? null
        : (readGateway({ settings }, 'console-gateway') ?? gateway),
    prometheus: readWebAddress({ settings }, 'prometheus'),
    grafana: readWebAddress({ settings }, 'grafana')?.url ?? null,
    token,
    retiringToken: () => tokenFile && readRetiringToken(tokenFile),
    allowsHttpSignIn: settings.switch('allow-http-sign-in'),
    hostNames: settings.list('host-names') ?? [],
    warnings: warning === null ? [] : [warning],
    directory: fromFolder(folder, settings.text('data') as string),
    membersFile: membersFile && fromFolder(folder, membersFile),
    interface: settings.text('interface'),
    sysRoot: fromFolder(folder, settings.text('sys-root') as string),
  };
}
