/** The rules for damaged and lost records, and for the disks that have needed repairs. */

import { NAME_PATTERN } from '../../core/base/limits.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import type { LostFacts } from '../facts.ts';
import { LIMITS } from '../limits.ts';
import { type Finding, type Rule, serverOf, when } from './finding.ts';

export const countOf = (count: number): string =>
  `${count} ${count === 1 ? 'record or file' : 'records or files'}`;

const RESTART =
  'restart the servers one at a time, which restores recent records from their write-ahead logs. If bramble check-disks still finds these lost,';

/** The logs in which a service saves its folder (service-manager/folder/format.ts). */
const FOLDER_LOG = /\.folder-\d$/;
const FOLDER_CAUTION =
  'this log holds a save of a service’s folder, which cannot be restored after a trim, so keep that service’s node running, since it has the files. Then ';

function lostFinding({ log, start, from, to }: LostFacts): Finding {
  // An owner pastes the remedy into a shell, and the facts may come from an agent that is not authenticated.
  const [name, [first, end, intactCount]] = [
    NAME_PATTERN.test(log) ? log : 'LOG',
    [from, to, from - start].map(Number),
  ];
  const last = name.startsWith('-') ? `-- ${name}` : name;
  // The file becomes the only copy, so a second run must not empty it, and the trim must wait until it is durable.
  const save = `bramble read --json --from ${Number(start)} --limit ${intactCount} ${last} >> ./${name}-before-${first}.jsonl`;
  const trim = `bramble log trim --before ${end} ${last}`;
  const opening = FOLDER_LOG.test(name) ? FOLDER_CAUTION + RESTART : `first ${RESTART}`;
  return {
    code: 'records-lost',
    name: log,
    detail: to - from === 1 ? `record ${from}` : `records ${from} to ${to - 1}`,
    remedy:
      from > start
        ? `${opening} save the intact records before them, and then trim the log, which deletes those too. An earlier backup may have the lost ones:\n  ${save} && sync && ${trim}`
        : `${opening} trim the log, which deletes only the lost records. An earlier backup may have them:\n  ${trim}`,
  };
}

export const damage: Rule = ({ nodes }) => {
  const disks = nodes.flatMap((node) => {
    const disk = serverOf(node)?.disk;
    return disk === undefined ? [] : { node: node.id, ...disk };
  });
  const lost = disks.flatMap((disk) => disk.lost).sort((a, b) => a.from - b.from);
  return [
    ...[...Map.groupBy(lost, ({ log }) => log).values()].map(([first]) => lostFinding(first as LostFacts)),
    ...disks.flatMap(({ node, damaged, lostRecords, repairs, repairedMsAgo = Infinity }) => [
      ...when(damaged > 0, {
        code: 'disk-damaged',
        node,
        detail: countOf(damaged),
        cause: damaged === lostRecords ? 'records-lost' : undefined,
      }),
      ...(repairedMsAgo < LIMITS.repairedWithinMs
        ? [
            {
              code: 'disk-repaired',
              node,
              detail: `${countOf(repairs)}, the last ${compactDuration(Math.ceil(repairedMsAgo / 1_000) * 1_000)} ago`,
            } as const,
          ]
        : []),
    ]),
  ];
};
