// What a panel shows for a time at which Prometheus itself had no fresh data, because it was off or its disk was full.
// panels.ts applies this to every panel.

import { RECORDED_AGE_MAX, RULES_LOADED } from '../agent/metrics/table.ts';
import { CLUSTER_SCOPE, labelled, promqlFor, SCRAPED_AGE_MAX } from './promql.ts';

/** The value of a tile, a row or a timeline. It is above every level and stored code, and no measurement has it. */
export const NOT_WATCHED = 999.5;
export const NOT_WATCHED_TEXT = 'not watched';
/** The row of a timeline that marks such time. */
export const WATCHER_ROW = 'monitoring';

const { raw, agentUp, highestOf } = promqlFor(CLUSTER_SCOPE);
const rules = raw(RULES_LOADED);
const noEvaluation = `${rules} unless last_over_time(${rules}[${RECORDED_AGE_MAX}])`;
const noScrape = `absent_over_time(${agentUp}[${SCRAPED_AGE_MAX}])`;
const unwatched = `group(${noEvaluation} or ${noScrape})`;

/** For a tile or a table: the expression, or else a single series with the given labels. */
export function orNotWatched(expression: string, labels: Readonly<Record<string, string>>): string {
  return `${labelled(`${NOT_WATCHED} * ${unwatched}`, labels)} or on () (${expression})`;
}

/** For a graph or a timeline: the expression, with a gap. */
export const whileWatched = (expression: string): string => `(${expression}) unless on () ${unwatched}`;

/** Has a point if any time since the previous one was not watched. */
export const NOT_WATCHED_ROW = `${NOT_WATCHED} * group(${highestOf(noEvaluation, '10s')} or ${highestOf(noScrape, '30s')})`;
