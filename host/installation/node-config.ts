/**
 * A node's configuration in /etc/bramble. No other code of the program reads or writes fields of these files, except
 * that each program parses its own file as its flags. client-settings.ts has the part that client commands load. The
 * Ansible role `bramble` writes the same files.
 *
 * Invariants:
 * - server.json is written first, so a repeated command knows whether the node was to start or to join a cluster.
 * - No existing key or token is replaced.
 * - Each change is idempotent, and keeps the fields that the owner has added.
 */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { removeFile, setFileTime } from '../../core/node/durable-files.ts';
import { parseServerAddress } from '../parsing/addresses.ts';
import { badConfiguration } from '../process/exit.ts';
import { runTool } from '../process/system-tool.ts';
import { AGENT_PORT, agentOf, GATEWAY_ADDRESS, hostOf, portOf } from './addresses.ts';
import {
  deriveKeyFile,
  formatJson,
  hasOtherKey,
  readJson,
  readText,
  updateJson,
  writeFile,
} from './files.ts';
import { CONFIG_FOLDER, MEMBERS_FILE } from './paths.ts';
import {
  type Adoption,
  BACKUP_DEFAULTS,
  type BackupSettings,
  FIELDS,
  type FormerCluster,
  type JsonFiles,
  type NodeSecrets,
  type ServerFile,
} from './schema.ts';

/** These read the client key and the servers' addresses only at their start. */
export const INSTANCE_UNITS = ['bramble-vip@*', 'bramble-failover@*', 'bramble-work@*'];

const KEY_ROLES = ['cluster', 'client', 'observer', 'gateway'] as const;

/** The files with a secret, each with the only user who may read it. */
export const SECRET_READERS = {
  'cluster.key': 'bramble',
  'client.key': 'root',
  'observer.key': 'bramble-agent',
  'gateway.key': 'bramble-gateway',
  'agent.token': 'bramble-agent',
  'tokens.json': 'bramble-gateway',
} as const;

type Secret = keyof typeof SECRET_READERS;
type FileName =
  | `${keyof JsonFiles}.json`
  | Secret
  | 'agent.env'
  | 'client.env'
  | 'tokens.limits.json'
  | 'moving'
  | 'former-cluster.json'
  | `containers/${string}.json`
  | UnitFile;
/** The settings of an instance of `bramble-vip@` or `bramble-failover@`. */
type UnitFile = `${string}/${string}.env`;
/** `undefined` removes a field. */
type Changes<File> = { readonly [Field in keyof File]?: File[Field] | undefined };

export class NodeConfig {
  readonly folder: string;

  constructor(folder = CONFIG_FOLDER) {
    this.folder = folder;
  }

  path(name: FileName): string {
    return join(this.folder, name);
  }

  has(name: FileName): boolean {
    return existsSync(this.path(name));
  }

  /** Null if the file does not exist. A file that was written by hand may lack any field. */
  read<File extends keyof JsonFiles>(file: File, warn?: () => void): Partial<JsonFiles[File]> | null {
    const fields = readJson<Record<string, unknown>>(this.path(`${file}.json`), warn);
    if (fields === null) return null;
    for (const [name, type] of Object.entries(FIELDS[file])) {
      const value = fields[name];
      if (value === null) delete fields[name];
      if (type === 'list' && typeof value === 'string')
        fields[name] = value.split(',').map((item) => item.trim());
    }
    return fields as Partial<JsonFiles[File]>;
  }

  /** Returns true if the file has changed. A program that is not configured stays so. */
  #update<File extends keyof JsonFiles>(file: File, fields: Changes<JsonFiles[File]>): boolean {
    return this.has(`${file}.json`) && updateJson(this.path(`${file}.json`), fields);
  }

  secret(name: Secret): string {
    return readText(this.path(name));
  }

  /** The paths of the key files that exist. */
  keyFiles(): string[] {
    return KEY_ROLES.map((role) => this.path(`${role}.key`)).filter((path) => existsSync(path));
  }

  /** Whether one of the node's keys does not derive from this cluster key. */
  hasOtherKey(key: string): boolean {
    return KEY_ROLES.some((role) => hasOtherKey(this.path(`${role}.key`), key, role));
  }

  /** Where the agent listens, or would listen beside the server at `server`. */
  agentAddress(server: string): string {
    return this.read('agent')?.listen ?? agentOf(server);
  }

  gatewayAddress(): string {
    return this.read('gateway')?.listen ?? GATEWAY_ADDRESS;
  }

  /** The addresses of the other servers that any file lists. */
  otherServers(): string[] {
    const { node, listen, peers = [], join: seeds = [] } = this.read('server') ?? {};
    const founders = peers
      .filter((peer) => !peer.startsWith(`${node}=`))
      .map((peer) => peer.replace(/^.*=/, ''));
    // Ansible leaves the server's own lists as they were when the node joined.
    const all = [...seeds, ...founders, ...(this.read('client')?.servers ?? [])];
    return [...new Set(all)].filter((each) => each !== listen);
  }

  /** Whether the node updates its own files after a membership change. It does not once Ansible manages it. */
  followsMembers(): boolean {
    return this.has('agent.env') && readText(this.path('agent.env')).includes(MEMBERS_FILE);
  }

  /** Writes the files that are missing. `servers` are the addresses of all members, including this one. */
  async create(server: ServerFile, servers: readonly string[], secrets: NodeSecrets): Promise<void> {
    for (const [name, text] of Object.entries(initialFiles(server, servers, secrets)) as [
      FileName,
      string,
    ][]) {
      if (this.has(name)) continue;
      const reader: string | undefined =
        SECRET_READERS[name === 'tokens.limits.json' ? 'tokens.json' : (name as Secret)];
      writeFile(
        this.path(name),
        text,
        reader === undefined ? undefined : { mode: 0o600, owner: await userIds(reader) },
      );
    }
    // A client name that the owner has set stays.
    const variables = readText(this.path('client.env'));
    if (server.node === hostname().split('.')[0] || /^\s*BRAMBLE_CLIENT_NAME=/m.test(variables)) return;
    writeFile(this.path('client.env'), `${variables.trimEnd()}\nBRAMBLE_CLIENT_NAME=${server.node}\n`);
  }

  /** Writes the members' addresses into each file that lists them, and returns the units that must restart. */
  setMembers(servers: readonly string[]): string[] {
    if (servers.some((server) => parseServerAddress(server) !== server))
      throw badConfiguration(`${MEMBERS_FILE} must have one server’s address on each line`);
    const listen = this.read('server')?.listen;
    const others = servers.filter((server) => server !== listen);
    // A server that listed only itself would start a second cluster after losing its data, instead of recovering it.
    if (others.length > 0) this.#update('server', { peers: undefined, join: others });
    if (this.read('backup')?.servers !== undefined) this.#update('backup', { servers: servers.join(',') });
    // A restart moves a service, or interrupts a job. A client that knows three servers finds further ones by itself.
    const known = this.read('client')?.servers ?? [];
    const knewFew = servers.filter((server) => known.includes(server)).length < Math.min(3, servers.length);
    const agentPort = portOf(this.read('agent')?.listen ?? '') || AGENT_PORT;
    const agents = servers.map((server) => `${hostOf(server)}:${agentPort}`);
    return [
      ...(this.#update('client', { servers }) && knewFew ? INSTANCE_UNITS : []),
      ...(this.#update('gateway', { servers }) ? ['bramble-gateway'] : []),
      ...(this.#update('agent', { agents }) ? ['bramble-agent'] : []),
    ];
  }

  /** Replaces the address of `server` by `listen`, in server.json last. `others` are the other servers' addresses. */
  setAddress(server: ServerFile, listen: string, others: readonly string[]): void {
    const [oldHost, host] = [hostOf(server.listen), hostOf(listen)];
    for (const file of ['agent', 'gateway'] as const) {
      const own = this.read(file)?.listen;
      if (own !== undefined && hostOf(own) === oldHost)
        this.#update(file, { listen: `${host}:${portOf(own)}` });
    }
    this.#update('agent', { server: listen });
    const variables = this.path('agent.env');
    if (this.has('agent.env'))
      writeFile(variables, readText(variables).replaceAll(`//${oldHost}:`, `//${host}:`));
    // A node that has taken another's old address must not end up listing only itself, as a cluster of one does.
    const contacts = [...new Set(others.map((other) => (other === listen ? server.listen : other)))];
    this.setMembers([listen, ...contacts]);
    this.#update('server', {
      listen,
      advertise: undefined,
      peers: contacts.length === 0 ? [`${server.node}=${listen}`] : undefined,
      join: contacts.length === 0 ? undefined : contacts,
    });
  }

  /** Whether the node has a new address that its cluster has not recorded yet. */
  isMoving(): boolean {
    return this.has('moving');
  }

  /** The address from which the node is moving. */
  formerAddress(): string {
    return readText(this.path('moving')).trim();
  }

  beginMove(formerAddress: string): void {
    writeFile(this.path('moving'), `${formerAddress}\n`);
  }

  endMove(): void {
    removeFile(this.path('moving'));
  }

  formerCluster(): FormerCluster | null {
    const { clusterId, members } = readJson<FormerCluster>(this.path('former-cluster.json')) ?? {};
    return clusterId === undefined || members === undefined ? null : { clusterId, members };
  }

  /** The agent then looks for these members. */
  setFormerCluster(former: FormerCluster): void {
    writeFile(this.path('former-cluster.json'), `${JSON.stringify(former, null, 4)}\n`);
  }

  /** Null unless --adopt has cleared this container's restart policy. */
  adoption(container: string): Partial<Adoption> | null {
    return readJson<Adoption>(this.path(`containers/${container}.json`));
  }

  setAdoption(container: string, adoption: Adoption): void {
    writeFile(this.path(`containers/${container}.json`), formatJson(adoption));
  }

  backupSettings(): BackupSettings {
    return { ...BACKUP_DEFAULTS, ...this.read('backup') };
  }

  /** The file's time shows when the owner has last declined copies, which ends the warning that none are made. */
  setBackupSettings(changes: Partial<BackupSettings>): void {
    updateJson(this.path('backup.json'), changes);
    if (changes.copy_to === '') setFileTime(this.path('backup.json'), new Date());
  }

  /** The text of a unit's environment file, or null if there is none. */
  unitSettings(name: UnitFile): string | null {
    return this.has(name) ? readText(this.path(name)) : null;
  }

  /**
   * The files in the folder of a unit template, or without one the environment files that units share. `text` is as
   * systemd would read it, with any byte order mark, and null unless it is an .env file that this user can read.
   */
  unitFiles(template = ''): { name: string; path: string; text: string | null }[] {
    const folder = join(this.folder, template);
    return (orNull(() => readdirSync(folder)) ?? [])
      .filter((name) => template !== '' || name.endsWith('.env'))
      .sort()
      .map((name) => {
        const path = join(folder, name);
        return { name, path, text: name.endsWith('.env') ? orNull(() => readFileSync(path, 'utf8')) : null };
      });
  }

  /** Only root may read the file, because a check may contain a password. */
  setUnitSettings(name: UnitFile, text: string): void {
    writeFile(this.path(name), text, { mode: 0o600 });
  }
}

/** The configuration of this machine. */
export const thisNode = new NodeConfig();

/** The files of a new node, in the order in which they are written. */
export function initialFiles(server: ServerFile, servers: readonly string[], secrets: NodeSecrets) {
  const { node, listen } = server;
  const derived = (role: (typeof KEY_ROLES)[number]) => deriveKeyFile(secrets.key, role) as string;
  const path = (name: FileName): string => `${CONFIG_FOLDER}/${name}`;
  const json = <File extends keyof JsonFiles>(fields: JsonFiles[File]): string => formatJson(fields);
  return {
    'server.json': json<'server'>({ ...server, keyFile: path('cluster.key'), allowFaultInjection: false }),
    'cluster.key': secrets.key,
    'client.key': derived('client'),
    'observer.key': derived('observer'),
    'gateway.key': derived('gateway'),
    'agent.token': secrets.agentToken,
    ...(secrets.tokenLimits !== undefined && { 'tokens.limits.json': secrets.tokenLimits }),
    'tokens.json': secrets.apiTokens,
    'agent.env': `BRAMBLE_GATEWAY=http://${GATEWAY_ADDRESS}\nBRAMBLE_MEMBERS_FILE=${MEMBERS_FILE}\n`,
    'agent.json': json<'agent'>({
      ...{ node, listen: agentOf(listen), server: listen, agents: servers.map(agentOf) },
      ...{ keyFile: path('observer.key'), tokenFile: path('agent.token') },
    }),
    'gateway.json': json<'gateway'>({
      ...{ listen: GATEWAY_ADDRESS, servers },
      ...{ keyFile: path('gateway.key'), tokens: path('tokens.json') },
    }),
    'client.json': json<'client'>({ servers, keyFile: path('client.key') }),
    'client.env': `BRAMBLE_CONFIG=${path('client.json')}\n`,
  } satisfies Partial<Record<FileName, string>>;
}

function orNull<T>(read: () => T): T | null {
  try {
    return read();
  } catch {
    return null;
  }
}

async function userIds(user: string): Promise<[number, number]> {
  const [, , uid, gid] = (await runTool('getent', 'passwd', user)).split(':');
  return [Number(uid), Number(gid)];
}
