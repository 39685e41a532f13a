/** `bramble key new` and `bramble key derive`. */

import { nodeCrypto, nodeEntropy } from '../../node/crypto.ts';
import { KeyFileError, readKeyFile, writeKeyFile } from '../../node/keys-file.ts';
import { deriveKey, type Key, type KeyRole, newClusterKey } from '../../wire/keys.ts';
import type { Command } from '../parsing/command.ts';
import { JSON_FLAG } from '../parsing/flags.ts';
import { fromFolder } from '../parsing/paths.ts';
import { EXIT, wrongUsage } from '../process/exit.ts';

export const KEY_NEW: Command = {
  words: ['key', 'new'],
  family: 'local',
  summary: 'Make a new cluster key',
  details: [
    'The new file has the mode 0600; an existing file is never overwritten. Servers use the cluster’s key. Give clients a key that is derived from it.',
  ],
  positionals: [{ name: 'FILE' }],
  flags: [JSON_FLAG],
  examples: ['bramble key new cluster.key'],
  async run({ positionals, folder, output, settings }) {
    const path = fromFolder(folder, positionals[0] as string);
    await write(path, newClusterKey(nodeEntropy));
    if (settings.switch('json')) await output.json({ file: path, role: 'cluster' });
    else output.message(`Made ${path}, a cluster key: for servers only.`);
    return EXIT.fine;
  },
};

/** If the file exists already or cannot be made, the user chose a wrong name: that is wrong usage. */
async function write(path: string, key: Key): Promise<void> {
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
  summary: 'Derive a client’s, observer’s or gateway’s key from the cluster’s',
  details: [
    'A client’s key can lock, append, read and write. An observer’s key shows the cluster’s state (ping, status, lists), but no stored data. A gateway’s key is like a client’s, but cannot change the members, the leader or the cluster version. No derived key can act as a server or reveal the cluster’s key.',
  ],
  positionals: [{ name: 'FILE' }, { name: 'OUT' }],
  flags: [
    {
      name: 'role',
      type: 'text',
      placeholder: 'ROLE',
      help: 'what the key is for: client, observer or gateway (required)',
    },
    JSON_FLAG,
  ],
  examples: ['bramble key derive cluster.key --role client client.key'],
  async run({ positionals, folder, output, settings }) {
    const wanted = settings.text('role');
    const role = ROLES.find((each) => each === wanted);
    if (role === undefined) {
      throw wrongUsage(
        `bramble key derive: --role must be client, observer or gateway${wanted === null ? '' : `, not "${wanted}"`}`,
      );
    }
    const from = fromFolder(folder, positionals[0] as string);
    const to = fromFolder(folder, positionals[1] as string);
    const source = await readKeyFile(from, ['cluster']);
    for (const warning of source.warnings) output.message(warning);
    const key = deriveKey({ crypto: nodeCrypto, key: source.key, role });
    if (typeof key === 'string') throw wrongUsage(`Cannot derive from ${from}: ${key}`);
    await write(to, key);
    if (settings.switch('json')) await output.json({ file: to, role });
    else output.message(`Made ${to}, a key of role ${role}.`);
    return EXIT.fine;
  },
};
