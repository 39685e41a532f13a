// Runs the matrix of recipes and ordinary events. A row is a recipe in one form, and a column is an event.

import test from 'ava';
import { Cell, FORMS, type Form, openSite, RECIPES, type Recipe, type Site } from './site.ts';

/** Asserts a cell's documented outcome. `strike` resolves after the column's event has hit the whole cluster. */
export type Check = (cell: Cell, strike: () => Promise<void>) => Promise<void>;

export interface Column {
  readonly title: string;
  /** A string says why the event does not apply. */
  readonly cells: Readonly<Record<Recipe, Check | string>>;
  readonly notApplicable?: Partial<Record<Form, string>>;
  /** The entry of the release that the servers start with. */
  readonly release?: () => Promise<string>;
  /** The steps of an event that all cells share. Each runs once every cell has called `strike` again. */
  readonly steps?: readonly ((site: Site) => Promise<unknown>)[];
}

export const all = (cell: Check | string): Column['cells'] =>
  Object.fromEntries(RECIPES.map((recipe) => [recipe, cell])) as Column['cells'];

function barrier(count: number, onFull: () => Promise<unknown>): () => Promise<void> {
  let waiting = 0;
  let round = Promise.withResolvers<unknown>();
  return async () => {
    const { promise, resolve } = round;
    if (++waiting % count === 0) {
      round = Promise.withResolvers();
      resolve(onFull());
    }
    await promise;
  };
}

export function testColumn({ title, cells, notApplicable, release, steps = [] }: Column): void {
  test.serial(title, async (t) => {
    const site = await openSite(t, await release?.());
    const checks: [Cell, Check][] = [];
    for (const [recipe, form] of RECIPES.flatMap((each) => FORMS.map((its) => [each, its] as const))) {
      const check = notApplicable?.[form] ?? cells[recipe];
      if (typeof check === 'string') continue;
      const cell = new Cell(site, recipe, form);
      await site.client.logs.create(cell.name);
      await cell.publish('a');
      checks.push([cell, check]);
    }
    const remaining = [...steps];
    const strike = barrier(checks.length, async () => remaining.shift()?.(site));
    // Only cells that share an event must run together.
    const atOnce = steps.length > 0 ? checks.length : FORMS.length;
    for (let first = 0; first < checks.length; first += atOnce) {
      const runs = checks.slice(first, first + atOnce).map(([cell, check]) =>
        check(cell, strike).catch((cause: Error) => {
          throw new Error(`${cell.name}: ${cause.message}`, { cause });
        }),
      );
      await Promise.all(runs);
    }
    t.log(`${checks.length} of ${RECIPES.length * FORMS.length} cells ran`);
  });
}
