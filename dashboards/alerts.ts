// The alerts of problems/table.ts as Prometheus rules. Each selects its rows from the recorded list of problems.
//
// Each start and end of an alert is a message, so a problem that comes and goes could use up a receiver's daily quota.
// An alert that returns soon after its end therefore keeps firing until its problem has stayed away. `keep_firing_for`
// would also delay the end of every alert that fires only once.

import { RECORDED_PROBLEM } from '../agent/metrics/table.ts';
import { LIMITS } from '../problems/limits.ts';
import { type Alert, CODES, type Code, fill, PROBLEMS } from '../problems/table.ts';
import { RECORDED_ENDED, RECORDED_RECENT, RECORDED_RECURRING } from './metrics.ts';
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

const keysOf = ({ labels }: AlertOfRows): string => ['cluster', ...labels.toSorted()].join(', ');

/** The rules that keep a recurring alert firing. A restart of Prometheus marks no alert as ended. */
function recurrenceRules() {
  const { raw, recorded } = promqlFor(ALERT_SCOPE);
  const { returnsWithinHours, absentForHours } = LIMITS.recurringAlert;
  const firing = 'alertname=~"Bramble.+",alertstate="firing"';
  const returned = `last_over_time(${RECORDED_ENDED}[${returnsWithinHours}h]) or ${recorded(RECORDED_RECURRING)}`;
  const recurring = `label_join(${RECORDED_RECURRING}, "alert", "", "alertname")`;
  const recentRows = [...Map.groupBy(ALERTS, keysOf)].map(([keys, alerts]) => {
    const rows = raw(RECORDED_PROBLEM, `alert=~"${alerts.map(({ name }) => name).join('|')}"`);
    return `last_over_time(${rows}[${absentForHours}h]) and on (alert, ${keys}) ${recurring}`;
  });
  return [
    {
      record: RECORDED_ENDED,
      expr: `last_over_time(${raw('ALERTS', firing)}[1m]) unless ${raw('ALERTS', firing)}`,
    },
    { record: RECORDED_RECURRING, expr: `${recorded('ALERTS', firing)} and (${returned})` },
    { record: RECORDED_RECENT, expr: `-group without () (${recentRows.join(' or ')})` },
  ];
}

/**
 * A template for the sentence and the remedy of the row that fires. It looks that row up, because its code or its title
 * as a label of the alert would restart the alert, and end its silences, whenever it changes.
 */
function summary({ name, labels, codes }: AlertOfRows): string {
  const keys = ['cluster', ...labels];
  const selector = `{__name__=~%q,alert=%q,${keys.map((key) => `${key}=%q`).join(',')}}`;
  const values = `"${RECORDED_PROBLEM}|${RECORDED_RECENT}" "${name}" ${keys.map((key) => `$labels.${key}`).join(' ')}`;
  const query = `printf "sort_desc(${selector})" ${values} | query`;
  const texts = codes.map((code) => {
    const { sentence, remedy } = PROBLEMS[code];
    const text = fill(`${sentence}; ${remedy.replace(/\n\s*/g, ' ')}`, (field) => `{{ .${field} }}`);
    return codes.length === 1 ? text : `{{ if eq .code "${code}" }}${text}{{ end }}`;
  });
  return `{{ $labels.cluster }}: {{ if lt $value 0.0 }}intermittently, {{ end }}{{ with ${query} }}{{ with (first .).Labels }}${texts.join('')}{{ end }}{{ end }}`;
}

/**
 * Returns the rules in the format of a Prometheus rule file. `forSecondsMax` caps the alerts' waits, and lets a recurring
 * alert end at once, so that a test need not wait for minutes.
 */
export function ruleGroups({ forSecondsMax = Number.POSITIVE_INFINITY } = {}) {
  const { raw, recorded } = promqlFor(ALERT_SCOPE);
  const alerts = ALERTS.map((alert) => {
    const { name, severity, forSeconds } = alert;
    const rows = `alert="${name}"`;
    return {
      alert: name,
      expr: `group by (${keysOf(alert)}) ${recorded(RECORDED_PROBLEM, rows)} or max by (${keysOf(alert)}) (${raw(RECORDED_RECENT, rows)})`,
      for: `${Math.min(forSeconds, forSecondsMax)}s`,
      labels: { severity },
      annotations: { summary: summary(alert), runbook: `docs/operations/runbook.md#${name.toLowerCase()}` },
    };
  });
  const rules = [
    ...recordingRules(),
    ...alerts,
    ...(Number.isFinite(forSecondsMax) ? [] : recurrenceRules()),
  ];
  return { groups: [{ name: 'bramble', interval: RULE_INTERVAL, rules }] };
}
