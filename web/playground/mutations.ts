/**
 * The planted mistakes that the "break it" scenes run with. Each is one of sim/mutations/index.ts, which the simulator must
 * find.
 */

import { MISTAKES, type Mistake } from '../../sim/mutations/index.ts';

const TITLES: Readonly<Record<string, string>> = {
  fsync: 'no fsync before the acknowledgement',
  votes: 'two votes in a term',
  reads: 'reads without ReadIndex',
  token: 'an append with a token that was current once',
};

export type PlantedMistake = Pick<Mistake, 'file' | 'from' | 'to'>;

/** By the name that a scene has for it. */
export const PLANTED: ReadonlyMap<string, PlantedMistake> = new Map(
  Object.entries(TITLES).map(([name, title]) => {
    const mistake = MISTAKES.find((one) => one.title === title);
    if (mistake === undefined) throw new Error(`sim/mutations/index.ts has no mistake "${title}"`);
    return [name, mistake];
  }),
);
