/** The result of one run of a scenario. */

import type { Verdict } from '../../sim/index.ts';
import type { Tally } from '../clients/tally.ts';
import type { EventLog } from './event-log.ts';
import type { Scenario } from './scenarios.ts';

export interface Result {
  readonly scenario: Scenario;
  readonly seed: number;
  readonly passed: boolean;
  readonly verdict: Verdict;
  /** Violations that are not visible in the history. */
  readonly problems: readonly string[];
  readonly tally: Tally;
  readonly eventLog: EventLog;
  readonly nodes: readonly string[];
  readonly clients: number;
  readonly tookMs: number;
}
