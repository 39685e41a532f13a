import { diagnoseRows } from '#node-manager/diagnosis/diagnosis.ts';
import type { Finding } from '#node-manager/doctor/finding.ts';
import { problemFindings } from '#node-manager/doctor/problems.ts';
import { describeServices } from '#node-manager/doctor/services.ts';
import type { ServiceRow } from '#service-manager/status/row.ts';

/** What `doctor` says of these services. */
export const findingsOfRows = (rows: readonly ServiceRow[]): Finding[] => [
  ...describeServices(rows),
  ...problemFindings(diagnoseRows(rows)),
];
