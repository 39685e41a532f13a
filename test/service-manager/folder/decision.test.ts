// Whose files win at a takeover.

import test from 'ava';
import { type Decision, decide, type Held, type Situation } from '#service-manager/folder/decision.ts';

const HELD: Held & { name: string } = {
  name: 'web',
  phase: 'held',
  clusterId: 'c',
  firstToken: 1,
  base: { token: 5, number: 9 },
  token: 7,
  number: 3,
  fingerprint: null,
};
const USUAL: Situation = {
  name: 'web',
  clusterId: 'c',
  head: null,
  marker: HELD,
  first: null,
  isEmpty: false,
  fingerprint: 'f',
};
const FIRST = { name: 'web', mayBeEmpty: false };
const AHEAD = { ...HELD, isAhead: true } as const;
const CLEAN = { ...HELD, fingerprint: 'f' };

const saved = (token: number, number: number, firstToken = 1) => ({ head: { token, number, firstToken } });

const STOP = { ...saved(7, 3), claim: 'stop' } as const;
const INHERITED = { ...STOP, inheritedStop: 7 };

function summary(decision: Decision): string {
  if (decision.type === 'keep' && decision.isFork) return 'fork';
  if (decision.type !== 'restore') return decision.type;
  return typeof decision.aside === 'string' ? decision.aside : `continue ${decision.aside.name}`;
}

const TABLE: readonly [title: string, changes: Partial<Situation>, expected: string][] = [
  ['nothing is saved or declared', { marker: null }, 'wait'],
  ['the files are declared the first', { marker: null, first: FIRST }, 'first'],
  ['the declared folder is empty', { marker: null, first: FIRST, isEmpty: true }, 'wait'],
  [
    'it is declared to be empty',
    { marker: null, first: { ...FIRST, mayBeEmpty: true }, isEmpty: true },
    'first',
  ],
  ['the first save has not committed yet', { first: FIRST }, 'first'],
  ['the saves were deleted', {}, 'wait'],
  ['a new cluster has no save', { clusterId: 'd' }, 'wait'],
  ['the saves were deleted during a restore', { marker: { name: 'web', phase: 'filling' } }, 'wait'],
  ['a stop has replaced the folder', { ...STOP, marker: null }, 'fork'],
  ['a new installation has no marker', { ...INHERITED, marker: null }, 'original'],
  ['it has the marker of the stop', INHERITED, 'keep'],
  [
    'it has a marker from earlier in that term',
    { ...INHERITED, marker: { ...CLEAN, number: 2 } },
    'original',
  ],
  ['it has the marker of an earlier term', { ...INHERITED, inheritedStop: 8 }, 'original'],
  ['a new node', { ...saved(9, 1), marker: null }, 'original'],
  ['a second node was declared the first', { ...saved(9, 1), marker: null, first: FIRST }, 'original'],
  ['another node’s first files were saved sooner', { ...saved(9, 1, 9), first: FIRST }, 'original'],
  ['a standby is declared the first again', { ...saved(9, 1), first: FIRST }, 'original'],
  ['that declaration was overruled', { ...saved(9, 1), marker: { ...CLEAN, wasDeclared: true } }, 'original'],
  ['it has an unreadable file', { ...saved(9, 1), marker: CLEAN, hasUnreadable: true }, 'original'],
  ['it is ahead of its own save', { ...saved(7, 3), marker: AHEAD }, 'keep'],
  ['it is ahead, and another node has saved', { ...saved(9, 1), marker: AHEAD }, 'newer'],
  ['it is ahead, with other patterns', { ...saved(9, 1), marker: AHEAD, exclusions: 'x' }, 'newer'],
  ['it is ahead of a restored backup', { ...saved(7, 3), marker: AHEAD, clusterId: 'd' }, 'newer'],
  ['it is ahead, and too large to list', { ...saved(9, 1), marker: AHEAD, fingerprint: null }, 'newer'],
  [
    'its patterns changed while newer files were set aside',
    { ...saved(9, 1), exclusions: 'x', marker: { name: 'web', phase: 'clearing', aside: 'newer-1' } },
    'continue newer-1',
  ],
  ['its own save is the last', saved(7, 3), 'keep'],
  ['it restarts after its final save', { ...saved(7, 3), marker: CLEAN }, 'keep'],
  ['its files were edited after the last save', { ...saved(7, 3), marker: CLEAN, fingerprint: 'g' }, 'fork'],
  ['its last save did not commit', saved(7, 2), 'keep'],
  ['it has not saved since it restored', saved(5, 9), 'keep'],
  ['its files are a clone from before its last save', saved(7, 4), 'unsaved'],
  ['the save that it restored is not the last of that holder', saved(5, 10), 'unsaved'],
  ['its own save is the last, but its files are gone', { ...saved(7, 3), isEmpty: true }, 'unsaved'],
  ['another node has saved after its crash', saved(9, 1), 'unsaved'],
  ['another node has saved after its final save', { ...saved(9, 1), marker: CLEAN }, 'previous'],
  [
    'its files have changed after its final save',
    { ...saved(9, 1), marker: CLEAN, fingerprint: 'g' },
    'unsaved',
  ],
  ['it no longer excludes some files', { ...saved(9, 1), marker: { ...HELD, exclusions: 'x' } }, 'original'],
  ['it has other patterns, and its own save is the last', { ...saved(7, 3), exclusions: 'x' }, 'fork'],
  ['its files cannot be listed', { ...saved(9, 1), fingerprint: null }, 'original'],
  ['the head has gone back to an older save', { ...saved(3, 1), marker: CLEAN }, 'unsaved'],
  ['a backup with its own last save was restored', { ...saved(7, 3), clusterId: 'd' }, 'original'],
  ['an older backup was restored', { ...saved(5, 9), marker: CLEAN, clusterId: 'd' }, 'original'],
  ['the saves were begun again from other files', { ...saved(9, 1, 9), marker: CLEAN }, 'original'],
  [
    'a restore was interrupted while it set files aside',
    { ...saved(7, 3), marker: { name: 'web', phase: 'clearing', aside: 'original-2' } },
    'continue original-2',
  ],
  [
    'a restore was interrupted later',
    { ...saved(7, 3), marker: { name: 'web', phase: 'filling' } },
    'original',
  ],
  ['the folder follows another service', { ...saved(9, 1), name: 'dns' }, 'refuse'],
  [
    'the folder is the first of another service',
    { ...saved(9, 1), name: 'dns', marker: null, first: FIRST },
    'refuse',
  ],
];

for (const [title, changes, expected] of TABLE)
  test(`${title}: ${expected}`, (t) => t.is(summary(decide({ ...USUAL, ...changes })), expected));
