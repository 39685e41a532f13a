/** Checks this machine's systemd units, and compares the nodes of each service. */

import { escapeControls } from '../../core/base/printable.ts';
import type { Client } from '../../core/index.ts';
import { lockOf, titleOf } from '../../service-manager/records/names.ts';
import type { SetUp } from '../../service-manager/records/set-ups.ts';
import { describeDifferences } from '../../service-manager/status/differences.ts';
import type { Facts } from '../../service-manager/status/facts.ts';
import { partiesOf, placeSetUps } from '../../service-manager/status/placed-set-ups.ts';
import { remedyForDifferences } from '../../service-manager/status/remedies.ts';
import { listed } from '../../service-manager/status/row.ts';
import type { ServiceRow } from '../../service-manager/status/rows.ts';
import { readSetUps } from '../../service-manager/status/set-up-facts.ts';
import { attempt } from '../../service-manager/status/summary.ts';
import type { UnitStatus } from '../../service-manager/status/units.ts';
import type { Diagnosis } from '../diagnosis/diagnosis.ts';
import { type Finding, notChecked, ok, warning } from './finding.ts';

const FINDINGS_MAX = 10;

export const assessUnits = (units: ReadonlyMap<string, UnitStatus>): Finding[] =>
  [...units]
    .filter(([, { state }]) => state === 'failed')
    .map(([name, { reason }]) =>
      warning('unit', `${name} has failed: ${reason}`, `see journalctl -u ${name}, then restart the unit`),
    );

/** A service that every node has disabled has the same state, but no holder. */
const isStoppedByOwner = ({ level, state, on }: ServiceRow): boolean =>
  level === 'ok' && state === 'stopped' && on.length > 0;

/** A finding for each stop and each address that needs no attention. */
export function describeServices(rows: readonly ServiceRow[]): Finding[] {
  return rows.flatMap((row) => {
    const { kind, level, state, on, standbys, details } = row;
    const about = (text: string): Finding => ok(kind, escapeControls(text));
    if (isStoppedByOwner(row)) return about(`${titleOf(row)}: ${details.join('; ')}`);
    if (kind !== 'address' || level !== 'ok') return [];
    if (state === 'stopped') return about(`${titleOf(row)} is not in use, and its folder is still saved`);
    return about(`${listed(on)} holds ${titleOf(row)}; standing by: ${listed(standbys)}`);
  });
}

/** A finding for each of the first services whose nodes differ. */
export function assessSetUps(
  rows: readonly ServiceRow[],
  setUps: readonly SetUp[],
  { nodes, locks }: Facts,
): Finding[] {
  const byLock = Map.groupBy(setUps, ({ name }) => name);
  const findings = rows.flatMap((row) => {
    if (row.kind !== 'address' && row.kind !== 'election') return [];
    const lock = lockOf({ kind: row.kind, name: row.name });
    const parties = partiesOf(locks?.find(({ name }) => name === lock));
    const differences = describeDifferences(placeSetUps(byLock.get(lock) ?? [], parties, nodes));
    const text = `the nodes of ${escapeControls(titleOf(row))} differ: ${differences.join('; ')}`;
    return differences.length === 0 ? [] : warning('set-up', text, remedyForDifferences(row));
  });
  return findings.slice(0, FINDINGS_MAX);
}

export async function checkServices(client: Client, { rows, services }: Diagnosis): Promise<Finding[]> {
  if (services === null) return [];
  const missing = [...(services.missing ?? [])];
  const onMissing = () => missing.push('the set-ups of the services');
  const setUps = services.recipes?.setUps.length ? await attempt(readSetUps(client), onMissing) : null;
  return [
    ...missing.map((what) => notChecked('services', `${what} could not be read in time`)),
    ...describeServices(rows),
    ...assessSetUps(rows, setUps ?? [], services),
  ];
}
