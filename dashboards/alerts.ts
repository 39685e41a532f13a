// The alerts of problems/table.ts as Prometheus rules. Each selects its rows from the recorded list of problems.

import { type Alert, CODES, type Code, fill, PROBLEMS } from '../problems/table.ts';
import { RECORDED_PROBLEM } from './metrics.ts';
import { recordingRules } from './problems.ts';
import { ALERT_SCOPE, promqlFor, RULE_INTERVAL } from './promql.ts';

export interface AlertOfRows extends Omit<Alert, 'threshold'> {
  /** The rows that have this alert, the worst first. */
  readonly codes: readonly Code[];
}

export const ALERTS: readonly AlertOfRows[] = [
  ...Map.groupBy(CODES, (code) => PROBLEMS[code].alert?.name).values(),
].flatMap((codes) => {
  const { alert } = PROBLEMS[codes[0] as Code];
  return alert === null ? [] : { ...alert, codes };
});

/**
 * A template for the sentence and the remedy of the row that fires. It looks that row up, because its code or its title
 * as a label of the alert would restart the alert, and end its silences, whenever it changes.
 */
function summary({ name, labels, codes }: AlertOfRows): string {
  const keys = ['cluster', ...labels];
  const selector = `${RECORDED_PROBLEM}{alert=%q,${keys.map((key) => `${key}=%q`).join(',')}}`;
  const query = `printf "sort_desc(${selector})" "${name}" ${keys.map((key) => `$labels.${key}`).join(' ')} | query`;
  const texts = codes.map((code) => {
    const { sentence, remedy } = PROBLEMS[code];
    const text = fill(`${sentence}; ${remedy.replace(/\n\s*/g, ' ')}`, (field) => `{{ .${field} }}`);
    return codes.length === 1 ? text : `{{ if eq .code "${code}" }}${text}{{ end }}`;
  });
  return `{{ $labels.cluster }}: {{ with ${query} }}{{ with (first .).Labels }}${texts.join('')}{{ end }}{{ end }}`;
}

/**
 * Returns the rules in the format of a Prometheus rule file. `forSecondsMax` caps the alerts' waits, so that a test need
 * not wait for minutes.
 */
export function ruleGroups({ forSecondsMax = Number.POSITIVE_INFINITY } = {}) {
  const { recorded } = promqlFor(ALERT_SCOPE);
  const alerts = ALERTS.map((alert) => {
    const { name, severity, forSeconds, labels } = alert;
    return {
      alert: name,
      expr: `group by (${['cluster', ...labels].join(', ')}) ${recorded(RECORDED_PROBLEM, `alert="${name}"`)}`,
      for: `${Math.min(forSeconds, forSecondsMax)}s`,
      labels: { severity },
      annotations: { summary: summary(alert), runbook: `docs/operations/runbook.md#${name.toLowerCase()}` },
    };
  });
  return { groups: [{ name: 'bramble', interval: RULE_INTERVAL, rules: [...recordingRules(), ...alerts] }] };
}
