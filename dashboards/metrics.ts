// The metrics that dashboards and alerts may use: the agent's, those of Debian's node_exporter that are listed
// here, the recorded ones, Prometheus' own `up` and `ALERTS`, and one of Alertmanager. Any other name fails the type check.

import { METRICS, type MetricName, RECORDED_PROBLEM, RULES_LOADED } from '../agent/metrics/table.ts';

/**
 * Metrics of node_exporter 1.5 (Debian 12) with its default collectors. Some exist only on a Raspberry Pi, as
 * marked.
 */
const NODE_EXPORTER_METRICS = [
  'bramble_backup_last_success_timestamp_seconds', // from the backup timer, through the textfile collector
  'bramble_backup_max_age_seconds', // from the backup timer too
  'node_boot_time_seconds',
  'node_cpu_scaling_frequency_hertz', // Raspberry Pi
  'node_cpu_seconds_total',
  'node_disk_written_bytes_total',
  'node_filesystem_avail_bytes',
  'node_filesystem_size_bytes',
  'node_hwmon_in_lcrit_alarm_volts', // Raspberry Pi
  'node_memory_MemAvailable_bytes',
  'node_memory_MemTotal_bytes',
  'node_netstat_Udp_RcvbufErrors',
  'node_pressure_cpu_waiting_seconds_total',
  'node_pressure_io_waiting_seconds_total',
  'node_pressure_memory_waiting_seconds_total',
  'node_thermal_zone_temp', // Raspberry Pi
  'node_timex_maxerror_seconds',
  'node_timex_sync_status',
] as const;

type NodeExporterMetric = (typeof NODE_EXPORTER_METRICS)[number];

/** The worst level among the problems that PromQL decides. */
export const RECORDED_LEVEL = 'cluster:bramble_promql:level';
/** The rules record the code of each symptom that a node has, so that a timeline shows even a brief one. */
export const RECORDED_SYMPTOM = 'node:bramble_symptom:code';

/** The rules record each kind of receiver to which Alertmanager keeps failing to deliver. */
export const RECORDED_UNDELIVERED = 'cluster:bramble_notifications:failing';
/** The rules record the end of each alert, and which of the firing alerts have returned soon after their end. */
export const RECORDED_ENDED = 'cluster:bramble_alert:ended';
export const RECORDED_RECURRING = 'cluster:bramble_alert:recurring';
/** The rows that the recurring alerts have had lately. Their value is -1, below that of a current row. */
export const RECORDED_RECENT = 'cluster:bramble_problem:recent';

const OTHER_SERIES = [
  'up',
  'ALERTS',
  'alertmanager_notification_requests_failed_total',
  RULES_LOADED,
  RECORDED_PROBLEM,
  RECORDED_LEVEL,
  RECORDED_SYMPTOM,
  RECORDED_UNDELIVERED,
  RECORDED_ENDED,
  RECORDED_RECURRING,
  RECORDED_RECENT,
] as const;

/** The name of a series as a query uses it. A histogram has several series. */
export type SeriesName =
  | (typeof OTHER_SERIES)[number]
  | NodeExporterMetric
  | MetricName
  | `${MetricName}_${'bucket' | 'sum' | 'count'}`;

/** Every name that an expression may contain. */
export const SERIES_NAMES: ReadonlySet<string> = new Set([
  ...OTHER_SERIES,
  ...NODE_EXPORTER_METRICS,
  ...Object.entries(METRICS).flatMap(([name, { type }]) =>
    type === 'histogram' ? ['bucket', 'sum', 'count'].map((part) => `${name}_${part}`) : [name],
  ),
]);
