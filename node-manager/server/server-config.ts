/**
 * The flags of `bramble server` and their validation. Every error here exits with 78, so that a service manager does
 * not restart the server in a loop. Messages name the flag, its value and what was expected.
 */

import { CLUSTER_NAME_PATTERN, LOGS_MAX, NODE_ID_PATTERN } from '../../core/base/limits.ts';
import {
  ADDRESS_FORM,
  parseAddress,
  parsePeerAddress,
  parseServerAddress,
  SERVER_ADDRESS_FORM,
} from '../../host/parsing/addresses.ts';
import type { Flag } from '../../host/parsing/command.ts';
import { CONFIG_FLAG } from '../../host/parsing/flags.ts';
import { readInsecure } from '../../host/parsing/insecure.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import type { Settings } from '../../host/parsing/settings.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import { namesAwaitingNetwork, nameUnknownError, ownName } from './own-name.ts';

export interface ServerConfig {
  readonly node: string;
  /** The names that the server may infer once the machine has an address. If set, `node` is only the default. */
  readonly possibleNames?: readonly string[];
  /** `host:port`; port 0 lets the system choose. */
  readonly listen: string;
  /** The address that peers and clients should use; null to use the listen address. */
  readonly advertise: string | null;
  /**
   * All servers of a new cluster, including this one. Null for a single server, or if the membership is already on
   * disk.
   */
  readonly peers: readonly { readonly id: string; readonly address: string }[] | null;
  /** Servers of an existing cluster to join, or null. */
  readonly join: readonly string[] | null;
  /** Whether to found a single-server cluster without listening for the members of an existing one. */
  readonly isNewCluster: boolean;
  /** An absolute path. */
  readonly dataDir: string;
  readonly cluster: string;
  /** The number of logs (file_0, file_1, …) that a new cluster starts with. */
  readonly files: number;
  /** An absolute path; null if and only if `insecure`. */
  readonly keyFile: string | null;
  /** The absolute path of a second cluster key, accepted during key rotation. */
  readonly previousKeyFile: string | null;
  readonly insecure: boolean;
  readonly allowFaultInjection: boolean;
  readonly usesIpFragments: boolean;
}

export const NODE_HELP = 'this server’s name: 1 to 32 characters of a-z, 0-9 and -';

export const SERVER_FLAGS: readonly Flag[] = [
  {
    name: 'node',
    type: 'text',
    placeholder: 'ID',
    help: `${NODE_HELP}; with --peers, defaults to the entry with this server’s address`,
    default: 'n1',
  },
  {
    name: 'listen',
    type: 'text',
    placeholder: 'HOST:PORT',
    help: 'the UDP address to listen on; port 0 picks a free port',
    default: '127.0.0.1:7700',
  },
  {
    name: 'advertise',
    type: 'text',
    placeholder: 'HOST:PORT',
    help: 'the address at which peers and clients reach this server, if it differs from --listen',
  },
  {
    name: 'peers',
    type: 'list',
    placeholder: 'ID=HOST:PORT,…',
    help: 'all servers of a new cluster, including this one. After bootstrap, only the host names in the list are used, to find servers whose address has changed',
  },
  {
    name: 'join',
    type: 'list',
    placeholder: 'HOST:PORT,…',
    help: 'servers of an existing cluster to join. Start with an empty data directory, then run bramble members add',
  },
  {
    name: 'new-cluster',
    type: 'switch',
    help: 'with no other servers listed, form a cluster at once and keep it running, even if members of an existing one still call this address',
  },
  {
    name: 'data',
    type: 'text',
    placeholder: 'DIR',
    help: 'the data directory; it must be new, empty or this server’s own',
    default: 'bramble-data',
  },
  {
    name: 'cluster',
    type: 'text',
    placeholder: 'NAME',
    help: 'the cluster’s name: 1 to 64 characters of A-Z, a-z, 0-9, ., _ and -',
    default: 'bramble',
  },
  {
    name: 'files',
    type: 'integer',
    placeholder: 'N',
    help: 'the number of logs that a new cluster starts with: file_0, file_1 and so on, guarded by the lock "files"',
    default: '100',
  },
  {
    name: 'key-file',
    type: 'text',
    placeholder: 'FILE',
    isSecretFile: true,
    help: 'the cluster’s encryption key (create it with bramble key new)',
  },
  {
    name: 'previous-key-file',
    type: 'text',
    placeholder: 'FILE',
    isSecretFile: true,
    help: 'a second cluster key to accept during key rotation',
  },
  {
    name: 'insecure',
    type: 'switch',
    help: 'disable encryption and authentication: anyone who can reach this server has full access',
  },
  {
    name: 'no-ip-fragments',
    type: 'switch',
    help: 'never send or receive bulk data in datagrams that exceed the network’s MTU; large records then cost more CPU',
  },
  {
    name: 'allow-fault-injection',
    type: 'switch',
    help: 'for testing: let agents inject faults into this server’s network and disk',
  },
  CONFIG_FLAG,
];

/** Reads a server's name, cluster and address for `bramble restore`, which runs before the server does. */
export function readIdentity(settings: Settings): { node: string; cluster: string; address: string } {
  return {
    ...readNames(settings),
    address: address(settings, 'advertise', false) ?? (address(settings, 'listen', false) as string),
  };
}

function readNames(settings: Settings): { node: string; cluster: string } {
  return {
    node: readMatching(settings, 'node', NODE_ID_PATTERN, '1 to 32 characters of a-z, 0-9 and -'),
    cluster: readMatching(
      settings,
      'cluster',
      CLUSTER_NAME_PATTERN,
      '1 to 64 characters of A-Z, a-z, 0-9, ., _ and -',
    ),
  };
}

/** Throws a CommandError with exit code 78 for the first invalid setting. */
export function readServerConfig(settings: Settings, folder: string): ServerConfig {
  const names = readNames(settings);
  const { cluster } = names;
  const listen = address(settings, 'listen', true) as string;
  const advertise = address(settings, 'advertise', false);
  const peers = readPeers(settings);
  const inferredNode =
    settings.source('node') === 'default' ? ownName(peers ?? [], [advertise, listen]) : null;
  const node = inferredNode ?? names.node;
  const possibleNames =
    settings.source('node') === 'default' && inferredNode === null
      ? namesAwaitingNetwork(peers ?? [], listen)
      : [];
  const nameProblem =
    peers === null || peers.some((peer) => peer.id === node)
      ? null
      : `--peers names ${peers.map((peer) => peer.id).join(', ')}, but not this server, ${node}; set --node${settings.origins('peers', 'node')}`;
  if (nameProblem !== null && possibleNames.length === 0) throw badConfiguration(nameProblem);
  const join = readJoin(settings);
  if (join !== null && peers !== null) {
    throw badConfiguration(
      `--peers (for a new cluster) and --join (for an existing one) are mutually exclusive${settings.origins('peers', 'join')}`,
    );
  }
  const hasOtherServers = join !== null || (peers?.length ?? 0) > 1;
  if (advertise !== null && hasOtherServers && parseServerAddress(advertise) === null) {
    throw badConfiguration(`--advertise is ${JSON.stringify(advertise)}; it must be ${SERVER_ADDRESS_FORM}`);
  }
  const files = settings.number('files') as number;
  if (files > LOGS_MAX) {
    throw badConfiguration(`--files is ${files}; it must be at most ${LOGS_MAX}`);
  }
  const keyFile = settings.text('key-file');
  const previousKeyFile = settings.text('previous-key-file');
  const insecure = readInsecure(settings, SERVER_KEY_HINT);
  if (previousKeyFile !== null && insecure) {
    throw badConfiguration(
      `--previous-key-file is ${previousKeyFile}, but an insecure server has no keys${settings.origins('previous-key-file', 'insecure')}`,
    );
  }
  // Last, because no network fixes the errors above.
  if (nameProblem !== null) throw nameUnknownError(nameProblem);
  return {
    node,
    ...(possibleNames.length > 0 ? { possibleNames } : {}),
    listen,
    advertise,
    peers,
    join,
    isNewCluster: settings.switch('new-cluster'),
    dataDir: fromFolder(folder, settings.text('data') as string),
    cluster,
    files,
    keyFile: insecure || keyFile === null ? null : fromFolder(folder, keyFile),
    previousKeyFile: previousKeyFile === null ? null : fromFolder(folder, previousKeyFile),
    insecure,
    allowFaultInjection: settings.switch('allow-fault-injection'),
    usesIpFragments: !settings.switch('no-ip-fragments'),
  };
}

const SERVER_KEY_HINT = 'use the cluster’s key, or for a new cluster create one with bramble key new';

function readMatching(settings: Settings, flag: string, pattern: RegExp, form: string): string {
  const value = settings.text(flag) as string;
  if (!pattern.test(value))
    throw badConfiguration(`--${flag} is ${JSON.stringify(value)}; it must be ${form}`);
  return value;
}

function address(settings: Settings, flag: string, anyPort: boolean): string | null {
  const value = settings.text(flag);
  if (value === null) return null;
  const parsed = parseAddress(value, { anyPort });
  if (parsed === null) {
    throw badConfiguration(`--${flag} is ${JSON.stringify(value)}; it must be ${ADDRESS_FORM}`);
  }
  return parsed;
}

function readJoin(settings: Settings): readonly string[] | null {
  const items = settings.list('join');
  if (items === null) return null;
  return items.map((item) => {
    const parsed = parsePeerAddress(item);
    if (parsed === null)
      throw badConfiguration(`--join has ${JSON.stringify(item)}; each must be ${ADDRESS_FORM}`);
    return parsed;
  });
}

function readPeers(settings: Settings): ServerConfig['peers'] {
  const items = settings.list('peers');
  if (items === null) return null;
  const peers = items.map((item) => {
    const separator = item.indexOf('=');
    const id = item.slice(0, Math.max(0, separator));
    // A single server keeps `localhost`, since no peer has to agree on its address.
    const parsed = (items.length > 1 ? parsePeerAddress : parseAddress)(item.slice(separator + 1));
    if (!NODE_ID_PATTERN.test(id) || parsed === null) {
      throw badConfiguration(
        `--peers has ${JSON.stringify(item)}; each must be ID=HOST:PORT, such as n1=10.0.0.11:7700, where ID is 1 to 32 characters of a-z, 0-9 and -`,
      );
    }
    return { id, address: parsed };
  });
  const duplicateName = peers.find(
    (peer, index) => peers.findIndex((other) => other.id === peer.id) !== index,
  );
  if (duplicateName !== undefined)
    throw badConfiguration(`--peers names ${duplicateName.id} twice; names must be unique`);
  const duplicateAddress = peers.find(
    (peer, index) => peers.findIndex((other) => other.address === peer.address) !== index,
  );
  if (duplicateAddress !== undefined)
    throw badConfiguration(
      `--peers has the address ${duplicateAddress.address} twice; addresses must be unique`,
    );
  return peers;
}
