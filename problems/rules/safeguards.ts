/** The rules for backups and monitoring. */

import { compactDuration } from '../../host/parsing/durations.ts';
import type { Code } from '../table.ts';
import { causeAt, type Finding, type Rule, when } from './finding.ts';

/** What only node_exporter or Alertmanager measures. An agent learns it from its Prometheus. */
export const FROM_PROMETHEUS: readonly Code[] = [
  'exporter-down',
  'disk-nearly-full',
  'clock-unsynchronised',
  'notifications-failing',
];

export const backups: Rule = ({ backups }, earlier) => {
  if (backups === undefined) return [];
  const { newest, newestCopy, overdue, failures, haveCopiesEnded, misdated = [] } = backups;
  return [
    ...misdated.flatMap((node) =>
      when(causeAt(earlier, ['clock-wrong'], node) === undefined, {
        code: 'clock-wrong',
        node,
        text: `the newest backup of ${node} is dated in the future, so its clock is or was wrong`,
        isBelowAlert: true,
      }),
    ),
    ...overdue.map((location): Finding => {
      const { node = '', ageMs = 0 } = (location === 'local' ? newest : newestCopy) ?? {};
      return {
        code: 'backup-too-old',
        location,
        detail: `the newest, of ${node}, is ${compactDuration(ageMs)} old`,
      };
    }),
    ...when(haveCopiesEnded, {
      code: 'backup-not-copied',
      detail: `${newestCopy?.node} made the last copy ${compactDuration(newestCopy?.ageMs ?? 0)} ago`,
    }),
    ...failures.map(
      ({ node, step }): Finding => ({
        code: 'backup-failed',
        node,
        text: step === 'remote' ? `the last copy of a backup on ${node} failed` : undefined,
      }),
    ),
  ];
};

export const monitoring: Rule = ({ monitoring }, earlier) => [
  ...when(monitoring?.state === 'down', { code: 'prometheus-down' }),
  ...when(monitoring?.state === 'blind', { code: 'prometheus-blind' }),
  ...(monitoring?.found ?? []).flatMap(({ code, node, kind }) =>
    when(FROM_PROMETHEUS.includes(code), {
      code,
      ...(node !== undefined && { node }),
      ...(kind !== undefined && { kind }),
      cause: code === 'disk-nearly-full' ? causeAt(earlier, ['disk-full'], node ?? '') : undefined,
    }),
  ),
];
