// What the rules know about Alertmanager's deliveries. The role monitoring scrapes it, and its heartbeat-rule.yml stops
// the heartbeat while no receiver accepts a message.

import { RULES_LOADED } from '../agent/metrics/table.ts';
import { RECORDED_UNDELIVERED } from './metrics.ts';
import { ALERT_SCOPE, labelled, promqlFor } from './promql.ts';

const JOB = 'job="bramble-alertmanager"';

/** Alertmanager counts by the type of a receiver. alertmanager.yml.j2 gives the heartbeat a type of its own. */
const KINDS = { webhook: 'ntfy or webhook', email: 'email', discord: 'heartbeat' };

/**
 * Records each kind of receiver whose requests fail now, and also failed a while ago. Alertmanager retries a refused
 * message after its route's `group_interval`, which is either 30 s or 30 minutes.
 */
export function undeliveredRule() {
  const { raw, recorded } = promqlFor(ALERT_SCOPE);
  const failing = Object.entries(KINDS).map(([integration, kind]) => {
    const failures = raw(
      'alertmanager_notification_requests_failed_total',
      `${JOB},integration="${integration}"`,
    );
    const failed = (offset = ''): string => `increase(${failures}[2m]${offset}) > 0`;
    return labelled(`${failed()} and (${failed(' offset 3m')} or ${failed(' offset 30m')})`, { kind });
  });
  const down = labelled(`max_over_time(${raw('up', JOB)}[2m]) == 0`, { kind: 'Alertmanager' });
  const clusters = recorded(RULES_LOADED);
  // PromQL has no cross product, so each kind is joined with the clusters by itself.
  const ofClusters = [...failing, down].map(
    (found) => `${clusters} * on () group_left (kind) group by (kind) (${found})`,
  );
  return { record: RECORDED_UNDELIVERED, expr: ofClusters.join(' or ') };
}
