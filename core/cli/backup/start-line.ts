/** Builds the shell command that starts a server on a directory that `bramble restore` has filled. */

import { readKeyFile } from '../../node/keys-file.ts';
import type { Context } from '../parsing/command.ts';
import { fromFolder, shellWord } from '../parsing/paths.ts';
import { SERVER_FLAGS } from '../server/server-config.ts';

/** Where the suggested `bramble key new` puts the key, if there is none yet. */
const NEW_KEY = 'cluster.key';

export interface StartLine {
  readonly command: string;
  /** A command that the user must run first, or null. */
  readonly before: string | null;
}

export async function startLine(context: Context, directory: string): Promise<StartLine> {
  const { settings } = context;
  const words = ['bramble', 'server'];
  for (const name of ['node', 'cluster', 'listen', 'advertise']) {
    const value = settings.text(name);
    const isDefault = SERVER_FLAGS.find((flag) => flag.name === name)?.default === value;
    if (value !== null && !(isDefault && name === 'cluster')) words.push(`--${name}`, shellWord(value));
  }
  words.push('--data', shellWord(directory));
  const key = await keyWords(context);
  return {
    command: [...words, ...(key ?? ['--key-file', NEW_KEY])].join(' '),
    before: key === null ? `bramble key new ${NEW_KEY}` : null,
  };
}

/** Returns the flags for the encryption key in the environment. Null if there is none, or it is not a cluster key. */
async function keyWords({ environment, folder }: Context): Promise<readonly string[] | null> {
  const { BRAMBLE_KEY_FILE: named = '', BRAMBLE_INSECURE: insecure = '' } = environment;
  if (named === '') return /^(1|true)$/i.test(insecure) ? ['--insecure'] : null;
  const path = fromFolder(folder, named);
  const isServers = await readKeyFile(path, ['cluster']).then(
    () => true,
    () => false,
  );
  return isServers ? ['--key-file', shellWord(path)] : null;
}
