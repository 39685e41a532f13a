/** The rule about the nodes that lack a part of a service which another node has. No IO. */

import { remedyForMissingFolder } from '../records/missing-folder.ts';
import type { Part } from '../records/parts.ts';
import type { Contest } from './contest.ts';
import { missingParts } from './placed-set-ups.ts';
import type { Finding } from './ranking.ts';
import { remedyForMissingPart } from './remedies.ts';

/** `model` is the node with the most parts. */
export function findGaps({ setUps }: Contest): { place: string; parts: Part[]; model: string }[] {
  const [model] = setUps.toSorted((a, b) => b.parts.length - a.parts.length);
  if (model === undefined) return [];
  return setUps
    .map((setUp) => ({ place: setUp.place, parts: missingParts(setUp, model), model: model.place }))
    .filter(({ parts }) => parts.length > 0);
}

export function setUpFindings(contest: Contest): Finding[] {
  return findGaps(contest).map(({ place, parts, model }) => {
    const names = parts.map((part) => (part === 'command' ? part : `--${part}`));
    const problem = `${place} lacks the ${names.join(' and the ')} that ${model} has`;
    if (contest.facts.isRollout) return { code: 'note', problem };
    // An address's command may be a mere helper, without which the service still works.
    const isDown = contest.on.includes(place) && (parts.includes('unit') || parts.includes('container'));
    const lacksOnlySave = parts.join() === 'folder' && (contest.folder?.savedMsAgo ?? null) !== null;
    return {
      code: isDown ? 'holder-incomplete' : 'incomplete',
      problem,
      remedy: lacksOnlySave ? remedyForMissingFolder(contest.name) : remedyForMissingPart(contest, model),
    };
  });
}
