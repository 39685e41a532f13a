/**
 * Keeps the variables from redirecting a command to another cluster than that of its --config. The environment overrides
 * the file, but a user who passes --config expects the file's cluster, and may have forgotten the shell's profile.
 *
 * The credentials identify a cluster, because one cluster may have several sets of addresses. Only if they cannot be
 * compared do the addresses decide.
 */

import { equalBytes } from '../../core/base/bytes.ts';
import { nodeCrypto } from '../../core/node/crypto.ts';
import { readKeyFile } from '../../core/node/keys-file.ts';
import { readUserText } from '../../core/node/user-file.ts';
import { deriveKey, type Key } from '../../core/wire/keys.ts';
import { badConfiguration } from '../process/exit.ts';
import { shareAddress } from './addresses.ts';
import type { Context } from './command.ts';
import { readInsecure } from './insecure.ts';
import { fromFolder } from './paths.ts';
import { variableName } from './read-settings.ts';

type Input = Pick<Context, 'command' | 'settings' | 'folder'>;

/** A credential that a variable has replaced. */
interface Override {
  readonly flag: string;
  /** `unknown`: a file is unreadable, as in a unit that gets a copy of the key, or neither key derives from the other. */
  readonly cluster: 'same' | 'other' | 'unknown';
}

async function readKey(folder: string, path: string): Promise<Key | null> {
  const loading = readKeyFile(fromFolder(folder, path), ['cluster', 'client', 'observer', 'gateway']);
  return (await loading.catch(() => null))?.key ?? null;
}

function compareKeys(a: Key | null, b: Key | null): Override['cluster'] {
  if (a === null || b === null) return 'unknown';
  const [source, target] = a.role === 'cluster' ? [a, b] : [b, a];
  const derived = deriveKey({ crypto: nodeCrypto, key: source, role: target.role });
  if (typeof derived === 'string') return 'unknown';
  return equalBytes(derived.bytes, target.bytes) ? 'same' : 'other';
}

async function findKeyOverride({ settings, folder }: Input): Promise<Override | null> {
  if (settings.source('key-file') !== 'environment' && !settings.switch('insecure')) return null;
  const isInsecure = readInsecure(settings);
  const flag = isInsecure ? 'insecure' : 'key-file';
  if (settings.source(flag) !== 'environment') return null;
  const inFile = settings.inFile('key-file') as string | undefined;
  if (isInsecure) return inFile === undefined ? null : { flag, cluster: 'other' };
  if (inFile === undefined) return settings.inFile('insecure') === true ? { flag, cluster: 'other' } : null;
  const expected = await readKey(folder, inFile);
  const cluster = compareKeys(expected, await readKey(folder, settings.text(flag) as string));
  // During a rotation, a server has two keys of its cluster.
  const previous = settings.text('previous-key-file');
  const isRotated = previous !== null && compareKeys(expected, await readKey(folder, previous)) === 'same';
  return { flag, cluster: isRotated ? 'same' : cluster };
}

/** The commands that inject faults have an agent token instead of a key. An agent's own token names no cluster. */
function findTokenOverride({ command, settings, folder }: Input): Override | null {
  const flag = 'token-file';
  const inFile = settings.inFile(flag) as string | undefined;
  if (command.family === 'agent' || inFile === undefined || settings.source(flag) !== 'environment')
    return null;
  const read = (path: string): string => readUserText(fromFolder(folder, path)).trim();
  try {
    return { flag, cluster: read(inFile) === read(settings.text(flag) as string) ? 'same' : 'other' };
  } catch {
    return { flag, cluster: 'unknown' };
  }
}

/** Whether a variable has replaced all of the file's addresses. */
function hasOtherAddresses({ settings }: Input, flag: string): boolean {
  const inFile = settings.inFile(flag);
  if (!Array.isArray(inFile) || settings.source(flag) !== 'environment') return false;
  return !shareAddress(inFile, settings.list(flag) as readonly string[]);
}

/** Throws if the variables name another cluster than --config. Otherwise returns a warning for each replaced list of addresses. */
export async function checkSameCluster(input: Input): Promise<string[]> {
  const { command, settings } = input;
  const path = settings.text('config');
  const variable = (name: string): string =>
    variableName(command.flags.find((flag) => flag.name === name) ?? { name });
  const pairs = [
    ['servers', await findKeyOverride(input)],
    ['agents', findTokenOverride(input)],
  ] as const;
  return pairs.flatMap(([addresses, override]) => {
    const isRedirected = hasOtherAddresses(input, addresses);
    if (override?.cluster === 'other' || (override?.cluster === 'unknown' && isRedirected)) {
      const names = [...(settings.source(addresses) === 'environment' ? [addresses] : []), override.flag];
      const verb = override.cluster === 'other' ? 'belong' : 'may belong';
      throw badConfiguration(
        `Cannot use ${path}: it and ${variable(override.flag)} ${verb} to different clusters. To use the file’s cluster, unset ${names.map(variable).join(' and ')}. To override the file, pass --${override.flag}`,
      );
    }
    if (!isRedirected) return [];
    return `Warning: ${variable(addresses)} overrides ${path}, so this command uses ${settings.list(addresses)}, not ${settings.inFile(addresses)}. Unset the variable, or pass --${addresses}`;
  });
}
