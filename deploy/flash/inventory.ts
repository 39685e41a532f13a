// Reads one node's settings from the Ansible inventory, which describes the cluster for both the flasher and the
// playbooks. Every error names the variable and its expected form.

import { readFileSync, statSync } from 'node:fs';
import { isIP, isIPv4 } from 'node:net';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { parse } from 'yaml';
import { readText } from '../../host/installation/files.ts';
import { PLAYBOOKS, readHostWithAnsible } from './ansible.ts';
import { type KeyFolders, readAuthorizedKeys } from './authorized-keys.ts';
import { checkAddress, isHostName, readAddress, readSshHost, type StaticAddress } from './network.ts';
import { GROUPS, SYSTEM_NAMES } from './users.ts';
import { type Host, readString, readValidList, type Variables, type Warn } from './variables.ts';
import { readWifi, type Wifi } from './wifi.ts';
import { INSTALL_ANSIBLE, readHostFromYaml } from './yaml-inventory.ts';

export type { Wifi };

export interface NodeSettings {
  /** The operating system's host name. */
  readonly name: string;
  /** Null if the node uses DHCP. */
  readonly address: StaticAddress | null;
  /** The user that Ansible logs in as. It may use sudo without a password. */
  readonly user: string;
  /** The lines of the user's authorized_keys. There is at least one. */
  readonly authorizedKeys: readonly string[];
  /** Empty to keep the image's time servers. */
  readonly timeServers: readonly string[];
  /** If set, `address` applies to Wi-Fi instead of Ethernet. */
  readonly wifi?: Wifi;
}

const ignoreWarning: Warn = () => {};

/**
 * Reads a host's settings from the inventory at `path`, with Ansible if it is installed. Then checks them against each
 * other and against the other nodes. `home` replaces `~` in paths.
 */
export function readNodeAt(path: string, name: string, home = homedir(), warn = ignoreWarning): NodeSettings {
  let host = readHostWithAnsible(path, name, warn);
  if (host === null) {
    if (statSync(path).isDirectory()) throw new Error(`the inventory is a folder: ${INSTALL_ANSIBLE}`);
    host = readWithoutAnsible(readText(path), name, [dirname(path), PLAYBOOKS], warn);
  }
  checkNames(host, warn);
  const node = toSettings(name, host.variables, { home, bases: ['.', dirname(path)] }, warn);
  if (node.address !== null) checkAddress(node.address, node.timeServers, warn);
  checkUnique(name, node, host, warn);
  return node;
}

/** Only warns, because the owner may use such a name for a variable of their own. */
function checkNames({ names }: Host, warn: Warn): void {
  const known = ['base', 'bramble'].flatMap((role) => {
    const source = readFileSync(join(PLAYBOOKS, 'roles', role, 'meta/argument_specs.yml'), 'utf8');
    const entries: { options: object }[] = Object.values(parse(source).argument_specs);
    return entries.flatMap(({ options }) => Object.keys(options));
  });
  for (const name of names.filter((name) => !known.includes(name))) {
    warn(
      `bramble ignores the unknown variable ${name}; check its spelling against ansible/inventory.example`,
    );
  }
}

/** Parses a host's settings from the source of a YAML inventory, without Ansible and without the cross-checks. */
export function readNode(inventory: string, name: string, home = homedir()): NodeSettings {
  const { variables } = readWithoutAnsible(inventory, name, [], ignoreWarning);
  return toSettings(name, variables, { home, bases: ['.'] }, ignoreWarning);
}

function readWithoutAnsible(source: string, name: string, folders: readonly string[], warn: Warn): Host {
  const host = readHostFromYaml(source, name, folders, warn);
  // The user may be set in an ansible.cfg, which only Ansible reads.
  if (readUser(host.variables) === null) {
    throw new Error(
      'the inventory does not name the user that Ansible logs in as: add ansible_user, such as pi',
    );
  }
  return host;
}

function toSettings(name: string, variables: Variables, folders: KeyFolders, warn: Warn): NodeSettings {
  const sshHost = readSshHost(name, variables);
  const user = readUser(variables);
  if (user === null) warn('ansible_user is not set; the node gets the user pi, so add ansible_user: pi');
  const wifi = readWifi(variables, warn);
  const isServer = (server: string): boolean => isHostName(server) || isIP(server) !== 0;
  return {
    name: readHostName(name, sshHost, variables),
    address: readAddress(sshHost, variables, warn),
    user: user ?? 'pi',
    authorizedKeys: readAuthorizedKeys(variables, folders, warn),
    timeServers: readValidList(variables, 'bramble_time_servers', isServer, 'host names or addresses'),
    ...(wifi === null ? {} : { wifi }),
  };
}

function readUser(variables: Variables): string | null {
  for (const name of ['ansible_ssh_user', 'ansible_user']) {
    const user = readString(variables, name);
    if (user === null) continue;
    if (GROUPS.includes(user) || SYSTEM_NAMES.includes(user)) {
      throw new Error(
        `ansible_user is ${user}, the name of a system user or group; choose another, such as pi`,
      );
    }
    if (/^[a-z_][a-z0-9_-]{0,31}$/.test(user)) return user;
    throw new Error(`ansible_user has ${JSON.stringify(user)}; it must be a user name of a-z, 0-9, _ and -`);
  }
  return null;
}

/** The member ID that the playbooks derive: `node1.local` becomes `node1`, and `10.0.0.1` becomes `10-0-0-1`. */
function memberId(inventoryName: string, { bramble_name: explicit }: Variables): string {
  const label = isIPv4(inventoryName) ? inventoryName : (inventoryName.split('.')[0] as string);
  return String(explicit || '').trim() || label.toLowerCase().replace(/[._]/g, '-');
}

/** The member ID, unless Ansible connects to NAME.local: mDNS resolves that only if the host name is NAME. */
function readHostName(inventoryName: string, sshHost: string, variables: Variables): string {
  const pattern = /^[a-z0-9]([a-z0-9-]{0,30}[a-z0-9])?$/;
  const id = memberId(inventoryName, variables);
  if (!pattern.test(id)) {
    throw new Error(`${id} cannot be a node's name: set bramble_name to 1 to 32 of a-z, 0-9 and -`);
  }
  const mdnsName = /^(.+)\.local\.?$/.exec(sshHost.toLowerCase())?.[1];
  // A name with more labels, such as pi1.home.local, belongs to a DNS zone.
  if (mdnsName === undefined || mdnsName.includes('.')) return id;
  if (pattern.test(mdnsName)) return mdnsName;
  throw new Error(`a node cannot announce itself as ${sshHost}: its name must be 1 to 32 of a-z, 0-9 and -`);
}

/** Only warns, because the mistake may be in the peer's variables and this node's SD card may be correct. */
function checkUnique(
  inventoryName: string,
  node: NodeSettings,
  { variables, peers }: Host,
  warn: Warn,
): void {
  for (const [peer, peerVariables] of Object.entries(peers)) {
    const id = memberId(peer, peerVariables);
    if (id === memberId(inventoryName, variables)) {
      warn(`${peer} also has the name ${id}: set a different bramble_name for one of the two`);
    }
    const { bramble_address, ansible_ssh_host, ansible_host } = peerVariables;
    const address = String(bramble_address || ansible_ssh_host || ansible_host || peer).trim();
    if (address === node.address?.ip) {
      warn(`${peer} also has the address ${address}: give each node its own ansible_host`);
    }
  }
}
