// Who may start, for every combination of facts. sim/services covers how the facts are read.

import test from 'ava';
import {
  decideRequest,
  decideStart,
  findBetterNode,
  type GrantFacts,
  IMPEDIMENTS,
  type Impediment,
  type RequestFacts,
} from '#service-manager/life-cycle/start-decision.ts';

type Kind = Impediment['kind'];

const BOTH = [false, true];

function combinations<T>(values: { readonly [Key in keyof T]: readonly T[Key][] }): T[] {
  return Object.entries<readonly unknown[]>(values).reduce(
    (all, [key, options]) => all.flatMap((facts) => options.map((value) => ({ ...facts, [key]: value }))),
    [{} as T],
  );
}

/** The first value of each fact is the one that it has until it is read. */
const GRANT_VALUES = {
  isRescuingHere: BOTH,
  isRescuedElsewhere: BOTH,
  stop: ['none', 'here', 'elsewhere'],
  isMovingElsewhere: BOTH,
  lastHolder: ['none', 'lost', 'expected', 'overdue'],
  lacksFolder: BOTH,
  isComplete: BOTH,
  isUnfit: BOTH,
  lacksPrimary: BOTH,
  hasBetterStandby: BOTH,
  owesSave: BOTH,
} as const;
const GRANTS = combinations<GrantFacts>(GRANT_VALUES);

/** The first row that matches gives the result. */
const GRANT_ROWS: readonly [Partial<GrantFacts>, string][] = [
  [{ isRescuedElsewhere: true, isRescuingHere: false }, 'pass-on rescued-elsewhere'],
  [{ stop: 'elsewhere', isRescuingHere: false }, 'pass-on stopped-elsewhere'],
  [{ isMovingElsewhere: true }, 'pass-on moving-elsewhere'],
  [{ lastHolder: 'expected', stop: 'none', isRescuingHere: false }, 'pass-on last-holder'],
  [{ isComplete: false }, 'undecided reading'],
  [{ lacksFolder: true, isRescuingHere: true }, 'pass-on no-folder'],
  [{ lacksFolder: true, stop: 'none' }, 'pass-on no-folder'],
  [{ isUnfit: true, owesSave: false }, 'pass-on unfit'],
  [{ isUnfit: true, stop: 'here', isRescuingHere: false }, 'pass-on unfit'],
  [{ isUnfit: true }, 'save-only unfit'],
  [{ isRescuingHere: true }, 'start rescued-here'],
  [{ stop: 'here' }, 'stay-stopped stopped-here'],
  [{ lacksPrimary: true, owesSave: true }, 'save-only unfit'],
  [{ lacksPrimary: true }, 'pass-on unfit'],
  [{ hasBetterStandby: true, owesSave: false }, 'pass-on better-node'],
  [{}, 'start granted'],
];

test('each combination of facts after a grant has its decision and its reason', (t) => {
  const matches = (facts: GrantFacts, pattern: Partial<GrantFacts>): boolean =>
    Object.entries(pattern).every(([key, value]) => facts[key as keyof GrantFacts] === value);
  for (const facts of GRANTS) {
    const { type, reason } = decideStart(facts);
    t.is(
      `${type} ${reason}`,
      GRANT_ROWS.find(([row]) => matches(facts, row))?.[1] ?? '',
      JSON.stringify(facts),
    );
  }
});

test('no fact that arrives later revokes the decision to pass the lock on', (t) => {
  // The facts about its group arrive last, so they are only among the later ones.
  const isEarly = (facts: GrantFacts): boolean =>
    !(facts.isComplete || facts.lacksPrimary || facts.hasBetterStandby);
  const starts = GRANTS.filter((facts) => decideStart(facts).type !== 'pass-on');
  for (const early of GRANTS.filter((facts) => isEarly(facts) && decideStart(facts).type === 'pass-on')) {
    // The last holder is examined only once the stop is known.
    const mayChange = (key: keyof GrantFacts): boolean =>
      early[key] === GRANT_VALUES[key][0] &&
      key !== 'isRescuingHere' &&
      !(key === 'stop' && early.lastHolder !== 'none');
    const keys = Object.keys(early) as (keyof GrantFacts)[];
    const isLater = (facts: GrantFacts): boolean =>
      keys.every((key) => facts[key] === early[key] || mayChange(key));
    t.is(starts.find(isLater), undefined, JSON.stringify(early));
  }
});

const KINDS = Object.keys(IMPEDIMENTS) as Kind[];
const REQUESTS = combinations<RequestFacts>({
  impediments: KINDS.reduce<Impediment[][]>(
    (subsets, kind) => subsets.flatMap((subset) => [subset, [{ kind }, ...subset]]),
    [[]],
  ),
  choice: [undefined, 'stop', 'rescue'],
  owesSave: BOTH,
  isWaitOver: BOTH,
  isFolderWaitOver: BOTH,
}).filter(({ isWaitOver, isFolderWaitOver }) => isWaitOver || !isFolderWaitOver);

/** The rules of the manual, one after the other, without the table. */
function expectedRequest(facts: RequestFacts): [string, Kind?] {
  const { impediments, choice, owesSave, isWaitOver, isFolderWaitOver } = facts;
  const first = (...kinds: Kind[]) => kinds.find((kind) => impediments.some((each) => each.kind === kind));
  const otherChoice = choice === 'rescue' ? undefined : first('stopped-elsewhere', 'rescued-elsewhere');
  if (otherChoice) return [isWaitOver ? 'give-up' : 'stay-out', otherChoice];
  if (first('no-folder') && choice !== 'stop') return [isWaitOver ? 'give-up' : 'stay-out', 'no-folder'];
  const broken = first('disk', 'disconnected');
  if (choice !== undefined) return broken ? ['stay-out', broken] : ['queue'];
  const unfit = owesSave ? 'try-save' : 'stay-out';
  if (first('no-first-files')) return [isFolderWaitOver ? 'give-up' : unfit, 'no-first-files'];
  const failedCheck = first('unhealthy', 'last-resort');
  const final = failedCheck ?? first('primary');
  if (isWaitOver) return final ? ['give-up', final] : ['queue'];
  const certain = first('unhealthy', 'last-holder', 'disk', 'disconnected', 'backoff');
  if (certain) return [unfit, certain];
  const doubtful = first('last-resort', 'not-ready');
  if (first('primary')) return [unfit, doubtful ?? 'primary'];
  return doubtful ? ['try-start', doubtful] : ['queue'];
}

test('each combination of impediments decides whether a node requests the lock, and which one it shows', (t) => {
  const wrong = REQUESTS.filter((facts) => {
    const { type, impediment } = decideRequest(facts);
    const [expectedType, kind] = expectedRequest(facts);
    return type !== expectedType || impediment?.kind !== kind;
  });
  t.deepEqual(wrong.slice(0, 3), []);
});

test('a node is better for a group only if it lacks fewer dependents, and no other one', (t) => {
  const better = (missing: string, ...others: string[]) =>
    findBetterNode(
      [...missing],
      others.map((name) => ({ name, missing: [...name] })),
    )?.name;
  t.is(better('ab', 'ab', 'a', ''), '');
  t.is(better('ab', 'b', 'a'), 'b');
  t.is(better('ab', 'c', 'ab', 'abc'), undefined);
  t.is(better('', ''), undefined);
});
