/** Builds the shell command that starts a server on a directory that `bramble restore` has filled. */

import { readKeyFile } from '../../node/keys-file.ts';
import type { Context } from '../parsing/command.ts';
import { fromFolder, shellWord } from '../parsing/paths.ts';
import { SERVER_FLAGS } from '../server/server-config.ts';

/** Where the suggested `bramble key new` puts the key, if there is none yet. */
const NEW_KEY = 'cluster.key';

export interface StartCommand {
  readonly command: string;
  /** A command that the user must run first, or null. */
  readonly prerequisite: string | null;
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
    command: [...args, ...(key ?? ['--key-file', NEW_KEY])].join(' '),
    prerequisite: key === null ? `bramble key new ${NEW_KEY}` : null,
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
