/** Finds the save that a service had at a given time, although its holders' clocks may have been wrong. */

import type { Client } from '../../core/index.ts';
import { listSaves, readListedSave, type Source } from '../../service-manager/folder/sources.ts';
import type { Summary } from '../../service-manager/folder/summaries.ts';
import { saveName } from '../../service-manager/records/folders.ts';
import { localTime } from '../times.ts';

/** Clocks that differ by less count as agreeing. */
const SKEW_MS_MAX = 5_000;

type Timed = Pick<Summary, 'digest' | 'changedAt'>;

const describe = (save: Timed): string => `${saveName(save)} of ${localTime(save.changedAt)}`;

/** Throws instead of guessing, because a save from a clock that was behind may already have the mistake. */
export function chooseByTime<T extends Timed>(saves: readonly T[], timeMs: number): T {
  const index = saves.findLastIndex(({ changedAt }) => changedAt <= timeMs);
  const chosen = saves[index];
  if (chosen === undefined)
    throw new Error(
      `the cluster has no save from ${localTime(timeMs)} or before; its oldest is ${describe(saves[0] as T)}. bramble folder history also lists backups and copies, which may be older`,
    );
  const contradicting = saves
    .slice(0, index)
    .findLast(({ changedAt }) => changedAt > chosen.changedAt + SKEW_MS_MAX);
  if (contradicting !== undefined)
    throw new Error(
      `${describe(chosen)} was made after ${describe(contradicting)}, so a clock or an estimate was wrong. Name a save instead; bramble folder history --all lists them in their true order`,
    );
  return chosen;
}

export function saveAtTime(
  client: Client,
  name: string,
  timeMs: number,
  warn: (text: string) => void,
): Source {
  return async (sink) => {
    const onDamage = ({ message }: Error): void => warn(`Warning: some saves cannot be read: ${message}`);
    const save = chooseByTime(await listSaves(client, name, onDamage), timeMs);
    return { ...(await readListedSave(client, name, save, sink)), name: saveName(save) };
  };
}
