/** Predicts what this node's next takeover will do with a folder's files. It changes nothing. */

import { existsSync } from 'node:fs';
import type { Client } from '../../core/index.ts';
import { decide, type Situation } from './decision.ts';
import { predictMarker } from './edits.ts';
import { LocalFolder, type Place } from './local-folder.ts';
import { readHead } from './replay.ts';
import { type Copy, listCopies, nextCopyName } from './set-aside.ts';
import { inspect } from './takeover.ts';

export interface Forecast {
  readonly situation: Situation;
  /** If false, the situation has no save because the cluster did not respond. */
  readonly isSaveKnown: boolean;
  readonly copies: readonly Copy[];
}

type Save = Pick<Situation, 'clusterId' | 'head'>;

export async function readSave(client: Client, name: string): Promise<Save> {
  const [{ clusterId }, { head }] = await Promise.all([client.status(), readHead(client, name)]);
  return { clusterId, head };
}

/** A missing folder counts as empty. */
export async function readForecast(name: string, place: Place, save: Save | null): Promise<Forecast> {
  const folder = existsSync(place.path) ? new LocalFolder(place.path, place.patterns) : null;
  const local = folder
    ? { ...(await inspect(folder)), marker: await predictMarker(folder) }
    : { marker: null, first: null, isEmpty: true, fingerprint: null };
  return {
    situation: { name, exclusions: folder?.exclusions, clusterId: '', head: null, ...save, ...local },
    isSaveKnown: save !== null,
    copies: folder ? await listCopies(folder) : [],
  };
}

/** The name of the copy that the files will become; null if they win, or if there are none. */
export function predictCopy({ situation, isSaveKnown, copies }: Forecast): string | null {
  if (situation.isEmpty) return null;
  // Such files lose to any save.
  if (!isSaveKnown && situation.marker === null) return nextCopyName(copies, 'original');
  const decision = decide(situation);
  if (decision.type !== 'restore') return null;
  return typeof decision.aside === 'string' ? nextCopyName(copies, decision.aside) : decision.aside.name;
}
