/**
 * Reads from a command line the settings that should be the same on every node of a service.
 *
 * Invariant: a command line or a file may contain a password, so only its digest leaves this node. That digest is made
 * with the encryption key, so that an API token or a backup is not enough to test guesses against it.
 */

import { createHmac } from 'node:crypto';
import { statSync } from 'node:fs';
import { nodeCrypto } from '../../core/node/crypto.ts';
import { KeyFileError, readKeyFile } from '../../core/node/keys-file.ts';
import { deriveKey } from '../../core/wire/keys.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { readInsecure } from '../../host/parsing/insecure.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { readContainer } from '../container/container-flags.ts';
import { readFolder } from '../folder/folder-flags.ts';
import { readUnit } from '../job/unit-flag.ts';
import type { Participant, Site } from '../life-cycle/resource.ts';
import { aliasOf } from '../records/names.ts';
import type { Installation } from '../records/set-ups.ts';
import { readGrace, readTtl } from '../supervisor/hold-flags.ts';
import type { Digest } from './file-digests.ts';
import { MainPackage } from './main-package.ts';
import { type Inspector, type LocalSetUp, type SetUpOptions, SetUpReport } from './set-up-report.ts';

const SHOWN_FLAGS =
  /^(container|holder-wait|last-resort|prefer|with|(check|prefer|probe|save|start|stop)-.+)$/;
const LASTING_FLAGS = ['unit', 'container', 'folder', 'probe'];
const DIGEST_CHARACTERS = 8;
const IMAGE_INTERVAL_MS = 30_000;
/** As `docker images` shows it. */
const IMAGE_ID_CHARACTERS = 12;

/** Null if the key cannot be read a second time, as from a pipe. */
async function readClientKey({ settings, folder }: Context): Promise<Uint8Array | null> {
  if (readInsecure(settings)) return new Uint8Array();
  const path = fromFolder(folder, settings.text('key-file') as string);
  if (!statSync(path, { throwIfNoEntry: false })?.isFile()) return null;
  try {
    const { key } = await readKeyFile(path, ['cluster', 'client']);
    const derived = deriveKey({ crypto: nodeCrypto, key, role: 'client' });
    return typeof derived === 'string' ? null : derived.bytes;
  } catch (error) {
    if (error instanceof KeyFileError) return null;
    throw error;
  }
}

function textOf({ settings }: Context, { name, type }: Flag): string {
  if (type === 'switch') return settings.switch(name) ? 'set' : '';
  if (type === 'text') return settings.text(name)?.trim() ?? '';
  const value = settings.number(name);
  return value === null ? '' : type === 'duration' ? formatDuration(value) : String(value);
}

async function openInspector(
  context: Context,
  digest: Digest,
  main: MainPackage | null,
): Promise<Inspector | null> {
  const unit = readUnit(context);
  const container = readContainer(context);
  if (unit !== null) {
    const { UnitInspector } = await import('./unit-inspector.ts');
    return new UnitInspector(unit, readFolder(context)?.path ?? null, digest, main);
  }
  if (container === null) return null;
  const { ContainerError, Engine } = await import('../container/engine.ts');
  const engine = new Engine(context.environment.DOCKER_HOST);
  let known: Installation | null = null;
  const inspect = async (): Promise<Installation> => {
    const { imageId } = await engine.inspect(container);
    const version = `image ${imageId.slice(0, IMAGE_ID_CHARACTERS)}`;
    if (known?.version !== version) {
      const contentId = (await engine.contentIdOf(imageId))?.slice(0, IMAGE_ID_CHARACTERS);
      known = { version, contentId, paths: {} };
    }
    return known;
  };
  return {
    intervalMs: IMAGE_INTERVAL_MS,
    inspect: () =>
      inspect().catch((error: unknown) => (error instanceof ContainerError ? null : Promise.reject(error))),
  };
}

/** Changes whenever the owner changes how this node runs the service. */
export const describeFlags = (context: Context): string[] =>
  context.command.flags
    .filter(({ name }) => SHOWN_FLAGS.test(name) || ['ttl', 'grace', 'check'].includes(name))
    .map((flag) => textOf(context, flag));

export async function readLocalSetUp(
  context: Context,
  lock: string,
  main: MainPackage | null = null,
): Promise<LocalSetUp | null> {
  const key = await readClientKey(context);
  if (key === null) return null;
  const digest: Digest = (content) =>
    createHmac('sha256', key)
      .update(`set-up of ${lock}\0`)
      .update(content)
      .digest('hex')
      .slice(0, DIGEST_CHARACTERS);
  const digestOf = (text: string | null | undefined): string => (text ? digest(text) : '');
  const shown = context.command.flags.filter(({ name }) => SHOWN_FLAGS.test(name));
  const folder = readFolder(context);
  const graceMs = readGrace(context, readTtl(context));
  return {
    settings: {
      unit: aliasOf(readUnit(context)) ?? '',
      folder: folder?.path ?? '',
      ttl: formatDuration(readTtl(context)),
      grace: graceMs === null ? '' : formatDuration(graceMs),
      ...Object.fromEntries(shown.map((flag) => [flag.name, textOf(context, flag)])),
    },
    digests: {
      command: digestOf(context.child?.join('\0')),
      check: digestOf(context.settings.text('check')),
      probe: digestOf(context.settings.text('probe')),
      // The list has no limit on its length.
      exclude: digestOf(folder?.patterns.toSorted().join('\0')),
    },
    keyId: digest(''),
    inspector: await openInspector(context, digest, main),
  };
}

export function reportSetUp(
  context: Context,
  site: Site,
  unit: SetUpOptions['unit'],
  job: { readonly mainPid: number | null } | null,
): Participant {
  const isLasting = unit !== null || LASTING_FLAGS.some((flag) => context.settings.text(flag) !== null);
  const main = job && new MainPackage(site, job);
  return new SetUpReport(site, { open: () => readLocalSetUp(context, site.name, main), unit, isLasting });
}
