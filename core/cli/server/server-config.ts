/**
 * The configuration of `bramble server`: its flags and their rules. Each mistake here ends with exit code 78, so that a
 * service manager does not start the server again and again. The message names the flag, its value and what would be
 * right.
 */

import { CLUSTER_NAME_PATTERN, LOGS_MAX, NODE_ID_PATTERN } from '../../base/limits.ts';
import {
  ADDRESS_FORM,
  parseAddress,
  parsePeerAddress,
  parseServerAddress,
  SERVER_ADDRESS_FORM,
} from '../parsing/addresses.ts';
import type { Flag } from '../parsing/command.ts';
import { CONFIG_FLAG } from '../parsing/flags.ts';
import { fromFolder } from '../parsing/paths.ts';
import type { Settings } from '../parsing/settings.ts';
import { badConfiguration } from '../process/exit.ts';
import { ownName } from './own-name.ts';

export interface ServerConfig {
  readonly node: string;
  /** `host:port`; port 0 lets the system choose. */
  readonly listen: string;
  /** The address that other servers and clients should use; null: the one that this server listens on. */
  readonly advertise: string | null;
  /**
   * All servers of a new cluster, including this one. Null: this server is alone, or its disk says which cluster it
   * has.
   */
  readonly peers: readonly { readonly id: string; readonly address: string }[] | null;
  /** Servers of an existing cluster that this server wants to join; null: none. */
  readonly join: readonly string[] | null;
  /** Absolute. */
  readonly dataDir: string;
  readonly cluster: string;
  /** How many logs file_0, file_1, … a new cluster begins with. */
  readonly files: number;
  /** Absolute; null exactly if `insecure`. */
  readonly keyFile: string | null;
  /** A cluster key that is accepted as well, while keys are changed. Absolute. */
  readonly previousKeyFile: string | null;
  readonly insecure: boolean;
  readonly allowFaultInjection: boolean;
}

export const SERVER_FLAGS: readonly Flag[] = [
  {
    name: 'node',
    type: 'text',
    placeholder: 'ID',
    help: 'this server’s name: 1 to 32 of a-z, 0-9 and -; with --peers, the name that the list has for its address',
    default: 'n1',
  },
  {
    name: 'listen',
    type: 'text',
    placeholder: 'HOST:PORT',
    help: 'the UDP address to listen on; port 0 takes any free port',
    default: '127.0.0.1:7700',
  },
  {
    name: 'advertise',
    type: 'text',
    placeholder: 'HOST:PORT',
    help: 'the address at which others reach this server, if it is not that of --listen',
  },
  {
    name: 'peers',
    type: 'list',
    placeholder: 'ID=HOST:PORT,…',
    help: 'all servers of a new cluster, including this one. Once the cluster exists, the server uses only the host names in the list, to find servers that have moved',
  },
  {
    name: 'join',
    type: 'list',
    placeholder: 'HOST:PORT,…',
    help: 'join an existing cluster: its servers. Start with an empty directory, then run bramble members add',
  },
  {
    name: 'data',
    type: 'text',
    placeholder: 'DIR',
    help: 'the server’s directory; it must be new, empty or this server’s own',
    default: 'bramble-data',
  },
  {
    name: 'cluster',
    type: 'text',
    placeholder: 'NAME',
    help: 'the cluster’s name: 1 to 64 of A-Z, a-z, 0-9, ., _ and -',
    default: 'bramble',
  },
  {
    name: 'files',
    type: 'integer',
    placeholder: 'N',
    help: 'a new cluster begins with N logs, file_0, file_1 and so on, guarded by the lock "files"',
    default: '100',
  },
  {
    name: 'key-file',
    type: 'text',
    placeholder: 'FILE',
    help: 'the cluster’s key (bramble key new makes one)',
  },
  {
    name: 'previous-key-file',
    type: 'text',
    placeholder: 'FILE',
    help: 'a second cluster key that the server accepts while you change keys',
  },
  {
    name: 'insecure',
    type: 'switch',
    help: 'use no keys: every machine that can reach this server has full control',
  },
  {
    name: 'allow-fault-injection',
    type: 'switch',
    help: 'for experiments: let agents inject faults into this server’s network and disk',
  },
  CONFIG_FLAG,
];

/**
 * Reads a server's name, its cluster and its address, for `bramble restore`, which fills the directory before the
 * server runs.
 */
export function readIdentity(settings: Settings): { node: string; cluster: string; address: string } {
  return {
    ...readNames(settings),
    address: address(settings, 'advertise', false) ?? (address(settings, 'listen', false) as string),
  };
}

function readNames(settings: Settings): { node: string; cluster: string } {
  return {
    node: matching(settings, 'node', NODE_ID_PATTERN, '1 to 32 of a-z, 0-9 and -'),
    cluster: matching(settings, 'cluster', CLUSTER_NAME_PATTERN, '1 to 64 of A-Z, a-z, 0-9, ., _ and -'),
  };
}

/** Throws a CommandError with exit code 78 for the first mistake. */
export function readServerConfig(settings: Settings, folder: string): ServerConfig {
  const names = readNames(settings);
  const { cluster } = names;
  const listen = address(settings, 'listen', true) as string;
  const advertise = address(settings, 'advertise', false);
  const peers = readPeers(settings);
  const found = settings.source('node') === 'default' ? ownName(peers ?? [], [advertise, listen]) : null;
  const node = found ?? names.node;
  if (peers !== null && !peers.some((peer) => peer.id === node)) {
    throw badConfiguration(
      `--peers names ${peers.map((peer) => peer.id).join(', ')}, but not this server, ${node}; give --node`,
    );
  }
  const join = readJoin(settings);
  if (join !== null && peers !== null) {
    throw badConfiguration(
      'Both --peers (a new cluster) and --join (one that exists) are given; give one of them',
    );
  }
  const hasOthers = join !== null || (peers?.length ?? 0) > 1;
  if (advertise !== null && hasOthers && parseServerAddress(advertise) === null) {
    throw badConfiguration(`--advertise is ${JSON.stringify(advertise)}; it must be ${SERVER_ADDRESS_FORM}`);
  }
  const files = settings.number('files') as number;
  if (files > LOGS_MAX) {
    throw badConfiguration(`--files is ${files}; it must be at most ${LOGS_MAX}`);
  }
  const keyFile = settings.text('key-file');
  const previousKeyFile = settings.text('previous-key-file');
  const insecure = readInsecure(settings, KEY_OF_SERVERS);
  if (previousKeyFile !== null && insecure) {
    throw badConfiguration(`--previous-key-file is ${previousKeyFile}, but an insecure server has no keys`);
  }
  return {
    node,
    listen,
    advertise,
    peers,
    join,
    dataDir: fromFolder(folder, settings.text('data') as string),
    cluster,
    files,
    keyFile: insecure || keyFile === null ? null : fromFolder(folder, keyFile),
    previousKeyFile: previousKeyFile === null ? null : fromFolder(folder, previousKeyFile),
    insecure,
    allowFaultInjection: settings.switch('allow-fault-injection'),
  };
}

const KEY_OF_SERVERS = 'bramble key new makes one';
/** A client with a new key would get no answer from the servers. */
const KEY_OF_OTHERS = 'bramble key derive makes one from the cluster’s';

/**
 * Whether the user wants no key. A flag beats a variable, and a variable beats the file. So `--insecure` on the command
 * line wins over BRAMBLE_KEY_FILE. If both have the same rank, they contradict each other, and that is bad
 * configuration.
 */
export function readInsecure(settings: Settings, keySource = KEY_OF_OTHERS): boolean {
  const insecure = settings.switch('insecure');
  const keyFile = settings.text('key-file');
  if (insecure && keyFile !== null) {
    if (settings.outranks('insecure', 'key-file')) return true;
    if (settings.outranks('key-file', 'insecure')) return false;
    throw badConfiguration(
      settings.source('insecure') === 'environment'
        ? `Both BRAMBLE_KEY_FILE (${keyFile}) and BRAMBLE_INSECURE are set; unset one of them`
        : `Both --key-file (${keyFile}) and --insecure are given; give one of them`,
    );
  }
  if (!insecure && keyFile === null) {
    throw badConfiguration(
      `There is no key: give --key-file FILE (BRAMBLE_KEY_FILE; ${keySource}), ` +
        'or --insecure (BRAMBLE_INSECURE=1) to do without on a network that you trust',
    );
  }
  return insecure;
}

function matching(settings: Settings, flag: string, pattern: RegExp, form: string): string {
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
    // A server that is alone keeps `localhost`, since no other server has to agree on its address.
    const parsed = (items.length > 1 ? parsePeerAddress : parseAddress)(item.slice(separator + 1));
    if (!NODE_ID_PATTERN.test(id) || parsed === null) {
      throw badConfiguration(
        `--peers has ${JSON.stringify(item)}; each must be ID=HOST:PORT, such as n1=10.0.0.11:7700, the ID 1 to 32 of a-z, 0-9 and -`,
      );
    }
    return { id, address: parsed };
  });
  const twice = peers.find((peer, index) => peers.findIndex((other) => other.id === peer.id) !== index);
  if (twice !== undefined)
    throw badConfiguration(`--peers names ${twice.id} twice; each server is named once`);
  const same = peers.find(
    (peer, index) => peers.findIndex((other) => other.address === peer.address) !== index,
  );
  if (same !== undefined)
    throw badConfiguration(`--peers has the address ${same.address} twice; each has its own`);
  return peers;
}
