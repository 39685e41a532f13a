/** Where the Debian package and the playbooks keep a node's files. Client commands load this file, so it imports nothing. */

export const CONFIG_FOLDER = '/etc/bramble';
export const DATA_FOLDER = '/var/lib/bramble';
/** The agent records the cluster's members here. */
export const MEMBERS_FILE = '/var/lib/bramble-agent/members';

export const SERVER_CONFIG = `${CONFIG_FOLDER}/server.json`;

/** The file with the tokens that those in `path` replace. They work until rotate-keys.yml deletes it in its last round. */
export const retiringPathOf = (path: string): string => `${path}.retiring`;
