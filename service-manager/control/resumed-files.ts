/** Says which files a service has resumed with after a stop, and how the owner gets the others. No IO. */

import { shellWord } from '../../host/parsing/paths.ts';
import type { StopRecord } from '../records/by-hand.ts';
import { serviceOfLock } from '../records/names.ts';
import { CHANGES, type Difference, type Resumption } from '../records/resumptions.ts';

/** Such as `1 changed ("db"), 4 deleted ("a", "b", "c", …)`. Empty if nothing differs. */
function listChanges(difference: Difference): string {
  return CHANGES.flatMap((change) => {
    const { count, examples } = difference[change];
    const paths = [...examples.map((path) => `"${path}"`), ...(count > examples.length ? ['…'] : [])];
    return count === 0 ? [] : `${count} ${change} (${paths.join(', ')})`;
  }).join(', ');
}

/** One sentence a line. `save` names the last save before the start, and `resumption` is null if the node reports none. */
export function describeResumption(
  lock: string,
  stop: StopRecord,
  save: string | null,
  resumption: Resumption | null,
): string[] {
  const { node } = stop;
  const { path } = resumption ?? stop;
  const restore = (version: string): string =>
    `run on ${node}: sudo bramble folder restore ${shellWord(serviceOfLock(lock).name)} ${shellWord(version)}`;
  const goBack = save === null ? [] : [`To go back to that save, ${restore(save)}`];
  if (resumption === null)
    return [
      `Resumed on ${node}, which has not reported its files, perhaps because the servers’ disks are full. Whether ${path} differs from the last save is unknown.`,
      ...goBack,
    ];
  const { lostBecause, difference, copy } = resumption;
  const changes = difference && listChanges(difference);
  const comparison =
    changes === null
      ? 'How they differ from the last save is unknown.'
      : changes === ''
        ? 'They equal the last save.'
        : `They differ from the last save: ${changes}.`;
  if (lostBecause === null)
    return [`Resumed with the files in ${path} on ${node}. ${comparison}`, ...(changes === '' ? [] : goBack)];
  const cause = {
    empty: `${path} on ${node} had neither files nor .bramble`,
    'new-installation': `${node} has been installed again since the stop`,
    purge: `saved files went missing on ${node} while the service’s package was removed, or its program was missing`,
  }[lostBecause];
  const result = `Resumed with the last save, because ${cause}.`;
  if (copy === null)
    return [
      result,
      'To start afresh instead, stop the service again, delete everything in the folder except .bramble, and start it.',
    ];
  return [
    result,
    `The files that ${node} had are in ${path}/.bramble/${copy}. ${comparison}`,
    `To use them instead, ${restore(copy)}`,
  ];
}
