/**
 * The JSON files in /etc/bramble, with the fields that `bramble init` and the playbooks write. An owner may add the
 * other settings of each program.
 *
 * Each release refuses a field that it does not know, so a new field here would stop a unit after a rollback. New
 * state gets a file of its own.
 */

export interface Identity {
  readonly node: string;
  readonly listen: string;
}

export interface ServerFile extends Identity {
  readonly cluster: string;
  readonly keyFile?: string;
  readonly previousKeyFile?: string;
  readonly allowFaultInjection?: boolean;
  readonly advertise?: string;
  /** NAME=ADDRESS of the nodes that start a cluster together. */
  readonly peers?: readonly string[];
  readonly join?: readonly string[];
}

export interface AgentFile extends Identity {
  readonly server: string;
  readonly agents: readonly string[];
  readonly keyFile: string;
  readonly tokenFile: string;
}

export interface ClientFile {
  readonly servers: readonly string[];
  readonly keyFile: string;
}

export interface GatewayFile extends ClientFile {
  readonly listen: string;
  readonly tokens: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
}

/** The fields of backup.json that all commands use, with their defaults. */
export const BACKUP_DEFAULTS = {
  folder: '/var/backups/bramble',
  keep: 7,
  copy_to: '',
  copy_port: 22,
  ssh_key: '/etc/bramble/backup-ssh.key',
  max_age_seconds: 36 * 3_600,
  state: '/var/lib/bramble-backup',
};

export type BackupSettings = typeof BACKUP_DEFAULTS & { readonly prefix?: string };

export interface BackupFile extends BackupSettings {
  /** Separated by commas. Without it, a backup reads client.json. */
  readonly servers?: string;
  readonly key_file?: string;
  readonly data?: string;
}

export interface JsonFiles {
  readonly server: ServerFile;
  readonly agent: AgentFile;
  readonly gateway: GatewayFile;
  readonly client: ClientFile;
  readonly backup: BackupFile;
}

export type FieldType = 'string' | 'number' | 'boolean' | 'list';

/** The type of each field. A list may also be written as one string with commas. */
export const FIELDS: { readonly [File in keyof JsonFiles]: Record<keyof JsonFiles[File], FieldType> } = {
  server: {
    ...{ node: 'string', listen: 'string', cluster: 'string', advertise: 'string' },
    ...{ keyFile: 'string', previousKeyFile: 'string', allowFaultInjection: 'boolean' },
    ...{ peers: 'list', join: 'list' },
  },
  agent: {
    ...{ node: 'string', listen: 'string', server: 'string', agents: 'list' },
    ...{ keyFile: 'string', tokenFile: 'string' },
  },
  gateway: {
    ...{ listen: 'string', servers: 'list', keyFile: 'string', tokens: 'string' },
    ...{ tlsCert: 'string', tlsKey: 'string' },
  },
  client: { servers: 'list', keyFile: 'string' },
  backup: {
    ...{ prefix: 'string', servers: 'string', key_file: 'string', data: 'string', state: 'string' },
    ...{ folder: 'string', keep: 'number', max_age_seconds: 'number' },
    ...{ copy_to: 'string', copy_port: 'number', ssh_key: 'string' },
  },
};

/** former-cluster.json: the cluster that a restore on this node has replaced, without this node. */
export interface FormerCluster {
  readonly clusterId: string;
  readonly members: readonly { readonly id: string; readonly address: string }[];
}

/** The texts of files. They are copied verbatim, because the playbooks compare key files by checksum. */
export interface NodeSecrets {
  readonly key: string;
  readonly agentToken: string;
  readonly apiTokens: string;
  readonly tokenLimits?: string;
}

/** containers/NAME.json: what a container had before --adopt, which `disable` prints. */
export interface Adoption {
  readonly restartPolicy: string;
  readonly composeFiles: string | null;
}
