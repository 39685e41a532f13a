/** Tells whether a node is steady: healthy, and with a report that has not changed for a while. No IO. */

import type { NodeReport } from '../api.ts';
import { isHealthy } from './view.ts';

export const STEADY_AFTER_MS = 10_000;

/** These fields change on an idle node too. No event, metric or chart of another agent depends on their last seconds. */
const DRIFTING_FIELDS = new Set([
  'heardMsAgo',
  'roundTripMs',
  'sentPerSecond',
  'remainingMs',
  'uptimeMs',
  'freeBytes',
  'celsius',
  'limits',
  'ageMs',
  'copyAgeMs',
  'declinedMsAgo',
  'notifies',
]);

export class Steadiness {
  isSteady = false;
  #fingerprint = '';
  #changedAtMs = 0;

  observe(report: NodeReport, nowMs: number): void {
    const { node, links, faults, scenario } = report;
    const fingerprint = JSON.stringify(report, (key, value) =>
      DRIFTING_FIELDS.has(key) ? undefined : value,
    );
    const isCalm = isHealthy(node) && faults.length === 0 && links.every(({ hears }) => hears);
    if (fingerprint !== this.#fingerprint || !isCalm || scenario !== null) this.#changedAtMs = nowMs;
    this.#fingerprint = fingerprint;
    this.isSteady = nowMs - this.#changedAtMs >= STEADY_AFTER_MS;
  }
}
