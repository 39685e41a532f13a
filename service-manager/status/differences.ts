/** Names what differs between the nodes' set-ups of a service, for `doctor` and `move`. No IO. */

import { escapeControls } from '../../core/base/printable.ts';
import type { Installation, SetUp, Texts } from '../records/set-ups.ts';
import type { NodeFacts, Party } from './facts.ts';
import { missingParts, type Placed, placeSetUps, setUpOf } from './placed-set-ups.ts';

const DIFFERENCES_MAX = 12;

/** The nodes that have each value. */
type Groups = (readonly [value: string, places: string])[];

const labelOf = (name: string): string => (name === 'command' ? 'the command' : `--${name}`);

/** `absent` stands for a name that a node has not recorded. Without it, that node is left out. */
function compare(
  setUps: readonly Placed<SetUp>[],
  read: (setUp: SetUp) => Texts | undefined,
  absent?: string,
): (readonly [name: string, groups: Groups])[] {
  const names = new Set(setUps.flatMap((setUp) => Object.keys(read(setUp) ?? {})));
  return [...names].flatMap((name) => {
    const groups = [...Map.groupBy(setUps, (setUp) => read(setUp)?.[name] ?? absent)].flatMap(
      ([value, same]): Groups =>
        value === undefined ? [] : [[value, same.map(({ place }) => place).join(' and ')]],
    );
    return groups.length > 1 ? [[name, groups] as const] : [];
  });
}

const describeValues = (groups: Groups, unset: string): string =>
  groups.map(([value, places]) => `${value || unset} on ${places}`).join(', but ');

function describeDigests(groups: Groups, unset: string): string {
  const [first, ...others] = groups.flatMap(([digest, places]) => (digest === '' ? [] : places));
  return [
    ...groups.flatMap(([digest, places]) => (digest === '' ? `is ${unset} on ${places}` : [])),
    ...(others.length === 0 ? [] : [`differs on ${first} from ${others.join(' and from ')}`]),
  ].join(', and ');
}

function describeDigested(setUps: readonly Placed<SetUp>[]): string[] {
  const installed = setUps.filter(({ installation }) => installation);
  const detail = installed.every(({ installation }) => installation?.files) ? 'files' : 'paths';
  return [
    ...compare(setUps, ({ digests }) => digests).map(
      ([name, groups]) => `${labelOf(name)} ${describeDigests(groups, 'not set')}`,
    ),
    ...compare(installed, ({ installation }) => installation?.[detail], '').map(
      ([path, groups]) => `${path} ${describeDigests(groups, 'missing')}`,
    ),
  ];
}

/** Equal images get the id that the first of their nodes has. */
function versionOf({ version, contentId }: Installation, setUps: readonly SetUp[]): string {
  const equal = setUps.find(({ installation }) => contentId && installation?.contentId === contentId);
  return equal?.installation?.version ?? version;
}

/** One clause for each difference, ready for a terminal. */
export function describeDifferences(setUps: readonly Placed<SetUp>[]): string[] {
  const all = [
    ...compare(setUps, ({ settings }) => settings).map(
      ([name, groups]) => `${labelOf(name)} is ${describeValues(groups, 'not set')}`,
    ),
    ...compare(
      setUps,
      ({ installation }) => installation && { version: versionOf(installation, setUps) },
    ).map(([, groups]) => `it has ${describeValues(groups, 'no package')}`),
    ...compare(setUps, ({ installation }) => installation?.packages).map(
      ([name, groups]) => `its package ${name} is ${describeValues(groups, 'not installed')}`,
    ),
    ...[...Map.groupBy(setUps, ({ keyId }) => keyId).values()].flatMap(describeDigested),
  ];
  const more = all.length > DIFFERENCES_MAX ? [`and ${all.length - DIFFERENCES_MAX} more`] : [];
  return [...all.slice(0, DIFFERENCES_MAX), ...more].map(escapeControls);
}

/** What a move between these two would change. */
export function compareForMove(
  setUps: readonly SetUp[],
  parties: readonly [from: Party, to: Party],
  nodes: readonly NodeFacts[],
): { readonly lacksPart: boolean; readonly differences: readonly string[] } {
  const placed = placeSetUps(setUps, parties, nodes);
  const [from, to] = parties.map((party) => setUpOf(party, placed, nodes));
  if (from === undefined || to === undefined) return { lacksPart: false, differences: [] };
  return { lacksPart: missingParts(to, from).length > 0, differences: describeDifferences([from, to]) };
}
