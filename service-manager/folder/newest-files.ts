/**
 * Chooses and installs the files with which a rescue begins. It needs no cluster.
 *
 * Invariants:
 * - Only the order of the saves decides. Times are displayed, and never compared.
 * - The marker gets no new fencing token. It says that the files are ahead, so they are kept and reported if they lose.
 */

import type { Head } from '../records/folders.ts';
import { type AsideKind, compareSaves, continuesSave, decide, lastSaveOf } from './decision.ts';
import { predictMarker } from './edits.ts';
import { STATE_FOLDER } from './exclusions.ts';
import type { LocalFolder } from './local-folder.ts';
import { clearRemovalMark, readMarker, readRemovalMark, writeMarker } from './markers.ts';
import { findEmptied, readMountId, wasCut } from './power-cut.ts';
import { lacksSavedFile, REMOVAL_PROBLEM } from './removal.ts';
import type { Chain, Sink } from './replay.ts';
import {
  describeOtherOwner,
  inspect,
  type Local,
  replaceFiles,
  showPaths,
  whileExclusive,
} from './takeover.ts';

/** A save that this node can read by itself. */
export interface StoredSave {
  readonly origin: 'server' | 'backup';
  /** The data directory, or the backup file. */
  readonly path: string;
  readonly clusterId: string;
  readonly head: Head;
  read(sink: Sink | null): Promise<Chain>;
}

export interface NewestFiles {
  /** Null for the node's own files. */
  readonly save: StoredSave | null;
  /** When they were last saved, in milliseconds since 1970. */
  readonly savedAt: number;
  /** The kind of copy that the node's own files need, if their marker does not tell. */
  readonly aside?: AsideKind;
}

/** Newest first, with null for the node's own files. They win a tie, because they may have unsaved changes. */
function rank({ marker, isEmpty }: Local, saves: readonly StoredSave[]): (StoredSave | null)[] {
  const candidates = saves.map((save) => ({ save, id: save.head, clusterId: save.clusterId }));
  const id = marker?.phase === 'held' && !isEmpty ? lastSaveOf(marker) : null;
  const own =
    marker?.phase === 'held' && id !== null ? [{ save: null, id, clusterId: marker.clusterId }] : [];
  // An earlier cluster's tokens may be higher, although the owner has replaced its data.
  const current = saves.find(({ origin }) => origin === 'server')?.clusterId;
  return [...own, ...candidates]
    .sort(
      (a, b) => Number(b.clusterId === current) - Number(a.clusterId === current) || compareSaves(b.id, a.id),
    )
    .map(({ save }) => save);
}

/** Null if nothing here descends from a save. It changes nothing, and chooses only a save that it has verified. */
export async function chooseNewest(
  folder: LocalFolder,
  name: string,
  saves: readonly StoredSave[],
  warn: (text: string) => void,
): Promise<NewestFiles | null> {
  const local = await inspect(folder);
  const { marker, listing } = local;
  if (marker !== null && marker.name !== name) throw new Error(describeOtherOwner(folder, marker.name));
  const held = marker?.phase === 'held' ? marker : null;
  const removal = await readRemovalMark(folder);
  const mayBeCut = held !== null && (await wasCut(folder, held, local.fingerprint));
  let own: NewestFiles | null = null;
  for (const save of rank(local, saves)) {
    if (save === null) {
      const same = held && saves.find(({ head }) => compareSaves(head, lastSaveOf(held) ?? held) === 0);
      // Each save updates the marker.
      own = {
        save,
        savedAt: same?.head.savedAt ?? (await folder.stat(`${STATE_FOLDER}/state`))?.mtimeMs ?? 0,
      };
      if (removal !== null || mayBeCut) continue;
      break;
    }
    const chain = await save.read(null).catch((error: Error) => {
      warn(`cannot use the save in ${save.path}: ${error.message}`);
      return null;
    });
    if (chain === null) continue;
    const saved = { save, savedAt: save.head.savedAt };
    if (own === null || held === null) return saved;
    if (removal?.hasDeleted || (removal && listing && lacksSavedFile(folder, listing, chain.entries))) {
      warn(REMOVAL_PROBLEM);
      return { ...saved, aside: held.isAhead ? 'newer' : 'original' };
    }
    const emptied = mayBeCut ? await findEmptied(folder, listing, chain.entries) : [];
    if (emptied.length === 0) break;
    warn(`an unclean shutdown has left ${showPaths(emptied)} in ${folder.path} empty`);
    // As at a takeover, the save wins only if that loses no more than a crash may.
    return continuesSave(held, save.head) && !held.isAhead ? { ...saved, aside: 'damaged' } : own;
  }
  return own;
}

/** The service must be stopped. Resolves to the path of the copy with the node's former files, if there is one. */
export function installNewest(folder: LocalFolder, name: string, files: NewestFiles): Promise<string | null> {
  return whileExclusive(folder, async () => {
    const { save } = files;
    const { exclusions } = folder;
    const marker = await (save === null ? readMarker(folder) : predictMarker(folder));
    const held = marker?.phase === 'held' ? marker : null;
    const running = { fingerprint: null, mountId: await readMountId(folder), isAhead: true } as const;
    if (save === null) {
      if (held === null) throw new Error('it was replaced meanwhile');
      await writeMarker(folder, { ...held, ...running });
      await clearRemovalMark(folder);
      return null;
    }
    const { clusterId, head, read } = save;
    const situation = { name, exclusions, clusterId, head, ...(await inspect(folder)), marker };
    const decision = decide(situation);
    const aside = files.aside ?? (decision.type === 'restore' ? decision.aside : 'original');
    const restored = await replaceFiles(
      { folder, head, read, signal: new AbortController().signal },
      aside,
      situation,
    );
    await writeMarker(folder, {
      name,
      exclusions,
      phase: 'held',
      clusterId,
      firstToken: head.firstToken,
      token: held?.clusterId === clusterId ? held.token : 0,
      number: 0,
      base: { token: head.token, number: head.number },
      ...running,
    });
    await clearRemovalMark(folder);
    return restored.aside && `${folder.path}/${STATE_FOLDER}/${restored.aside}`;
  });
}
