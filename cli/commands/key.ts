/** `bramble key new` and `bramble key derive`. */

import { nodeCrypto, nodeEntropy } from '../../core/node/crypto.ts';
import { KeyFileError, readKeyFile, writeKeyFile } from '../../core/node/keys-file.ts';
import { deriveKey, type Key, type KeyRole, newClusterKey } from '../../core/wire/keys.ts';
import { confirm } from '../../host/io/report.ts';
import type { Command } from '../../host/parsing/command.ts';
import { JSON_FLAG, QUIET_FLAG } from '../../host/parsing/flags.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';

export const KEY_NEW: Command = {
  words: ['key', 'new'],
  family: 'local',
  summary: 'Generate the encryption key for a new cluster',
  details: [
    'Creates FILE with mode 0600, and never overwrites an existing file. The cluster key is for servers. Give clients a derived key (bramble key derive).',
  ],
  positionals: [{ name: 'FILE' }],
  flags: [JSON_FLAG, QUIET_FLAG],
  examples: ['bramble key new cluster.key'],
  async run(context) {
    const { positionals, folder } = context;
    const path = fromFolder(folder, positionals[0] as string);
    await createKeyFile(path, newClusterKey(nodeEntropy));
    await confirm(
      context,
      { file: path, role: 'cluster' },
      `Created cluster key ${path}. Use it for servers only.`,
    );
    return EXIT.fine;
  },
};

/** A file that already exists or cannot be created is a usage error. */
async function createKeyFile(path: string, key: Key): Promise<void> {
  try {
    await writeKeyFile(path, key);
  } catch (error) {
    throw error instanceof KeyFileError ? wrongUsage(error.message) : error;
  }
}

const ROLES: readonly KeyRole[] = ['client', 'observer', 'gateway'];

export const KEY_DERIVE: Command = {
  words: ['key', 'derive'],
  family: 'local',
  summary: 'Derive a client, observer or gateway key from the cluster key',
  details: [
    'A client key can lock, append, read and write. An observer key can read the cluster’s status (ping, status, lists), but no stored data. A gateway key is like a client key, but cannot change the membership, the leader or the cluster version. A derived key cannot act as a server or reveal the cluster key.',
  ],
  positionals: [{ name: 'FILE', isSecretFile: true }, { name: 'OUT' }],
  flags: [
    {
      name: 'role',
      type: 'text',
      placeholder: 'ROLE',
      help: 'the key’s role: client, observer or gateway (required)',
    },
    JSON_FLAG,
    QUIET_FLAG,
  ],
  examples: ['bramble key derive cluster.key --role client client.key'],
  async run(context) {
    const { positionals, folder, output, settings } = context;
    const requestedRole = settings.text('role');
    const role = ROLES.find((candidate) => candidate === requestedRole);
    if (role === undefined) {
      throw wrongUsage(
        `bramble key derive: --role must be client, observer or gateway${requestedRole === null ? '' : `, not "${requestedRole}"`}`,
      );
    }
    const clusterKeyPath = fromFolder(folder, positionals[0] as string);
    const outputPath = fromFolder(folder, positionals[1] as string);
    const source = await readKeyFile(clusterKeyPath, ['cluster']);
    for (const warning of source.warnings) output.message(warning);
    const key = deriveKey({ crypto: nodeCrypto, key: source.key, role });
    if (typeof key === 'string') throw wrongUsage(`Cannot derive from ${clusterKeyPath}: ${key}`);
    await createKeyFile(outputPath, key);
    await confirm(context, { file: outputPath, role }, `Created ${role} key ${outputPath}.`);
    return EXIT.fine;
  },
};
