/** Builds the shell command that starts a server on a directory that `bramble restore` has filled. */

import { readKeyFile } from '../../core/node/keys-file.ts';
import type { Context } from '../parsing/command.ts';
import { fromFolder, shellWord } from '../parsing/paths.ts';
import { SERVER_FLAGS } from '../server/server-config.ts';

/** The path that the command suggests if the environment has no cluster key. */
const KEY_FILE = 'cluster.key';

const KEY_HINT = `Copy the cluster’s existing key to ${KEY_FILE} first, so that clients keep their keys. Only if it is lost, run \`bramble key new ${KEY_FILE}\` and derive new client keys.`;

export interface StartCommand {
  readonly command: string;
  /** Says which key file the command needs, or null if the environment has one. */
  readonly keyHint: string | null;
}

export async function startCommand(context: Context, directory: string): Promise<StartCommand> {
  const { settings } = context;
  const args = ['bramble', 'server'];
  for (const name of ['node', 'cluster', 'listen', 'advertise']) {
    const value = settings.text(name);
    const isDefault = SERVER_FLAGS.find((flag) => flag.name === name)?.default === value;
    if (value !== null && !(isDefault && name === 'cluster')) args.push(`--${name}`, shellWord(value));
  }
  args.push('--data', shellWord(directory));
  const key = await keyFlags(context);
  return {
    command: [...args, ...(key ?? ['--key-file', KEY_FILE])].join(' '),
    keyHint: key === null ? KEY_HINT : null,
  };
}

/** Returns the flags for the encryption key in the environment. Null if there is none, or it is not a cluster key. */
async function keyFlags({ environment, folder }: Context): Promise<readonly string[] | null> {
  const { BRAMBLE_KEY_FILE: keyFile = '', BRAMBLE_INSECURE: insecure = '' } = environment;
  if (keyFile === '') return /^(1|true)$/i.test(insecure) ? ['--insecure'] : null;
  const path = fromFolder(folder, keyFile);
  const isClusterKey = await readKeyFile(path, ['cluster']).then(
    () => true,
    () => false,
  );
  return isClusterKey ? ['--key-file', shellWord(path)] : null;
}
