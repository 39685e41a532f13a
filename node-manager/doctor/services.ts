/** Checks this machine's systemd units, and repeats what the rows of `bramble status` say. */

import { BrambleError } from '../../core/base/errors.ts';
import { escapeControls } from '../../core/base/printable.ts';
import { type Client, connect } from '../../core/index.ts';
import { lockOf, titleOf } from '../../service-manager/records/names.ts';
import type { SetUp } from '../../service-manager/records/set-ups.ts';
import { describeDifferences } from '../../service-manager/status/differences.ts';
import type { Facts } from '../../service-manager/status/facts.ts';
import { partiesOf, placeSetUps } from '../../service-manager/status/placed-set-ups.ts';
import { remedyForDifferences } from '../../service-manager/status/remedies.ts';
import { listed, withoutAlias } from '../../service-manager/status/row.ts';
import { type ServiceRow, serviceRows } from '../../service-manager/status/rows.ts';
import { readSetUps } from '../../service-manager/status/set-up-facts.ts';
import { attempt, readOwnRescues, readServiceFacts } from '../../service-manager/status/summary.ts';
import { showUnits, type UnitStatus } from '../../service-manager/status/units.ts';
import { type Finding, ok, warning } from './finding.ts';

const TIMEOUT_MS = 3_000;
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

/** A finding for each address and each stop, and for the first of the other rows that need attention. */
export function assessServices(rows: readonly ServiceRow[]): Finding[] {
  // Without a majority, every state is unknown, and the findings about the cluster say why.
  const needy = rows.filter(
    ({ kind, level, state, remedy }) =>
      kind !== 'address' && level !== 'ok' && (state !== 'unknown' || remedy),
  );
  const more = `${needy.length - FINDINGS_MAX} more need attention`;
  return [
    ...assessAddresses(rows.filter((row) => !isStoppedByOwner(row))),
    ...rows
      .filter(isStoppedByOwner)
      .map((row) => ok(row.kind, escapeControls(`${titleOf(row)}: ${row.details.join('; ')}`))),
    ...needy
      .slice(0, FINDINGS_MAX)
      .map(({ kind, state, problems, remedy, ...names }) =>
        warning(
          kind,
          escapeControls([`${titleOf(names)}: ${state}`, ...problems].join('; ')),
          remedy ?? 'see bramble status',
        ),
      ),
    ...(needy.length > FINDINGS_MAX ? [warning('services', more, 'see bramble status --json')] : []),
  ];
}

export function assessAddresses(rows: readonly ServiceRow[]): Finding[] {
  return rows.flatMap(({ kind, name, alias, level, state, on, standbys, problems, remedy }) => {
    if (kind !== 'address') return [];
    const warn = (text: string): Finding =>
      warning(
        'address',
        escapeControls([text, ...problems].join('; ')),
        remedy ?? `see journalctl -u bramble-vip@${name} on each node`,
      );
    const title = titleOf({ name, alias });
    if (state === 'no holder') return warn(`nobody holds ${title}`);
    if (state === 'unknown')
      return warn(`the holder of ${title} is unknown, because its lock cannot be read`);
    if (state === 'conflict') return warn(`two machines have ${title}`);
    if (state === 'pinned') return warn(`${title} has no failover`);
    if (state === 'rescued' || (state === 'stopped' && level !== 'ok')) return warn(`${title} is ${state}`);
    if (state === 'stopped') return ok('address', `${title} is not in use, and its folder is still saved`);
    if (on.length === 0) return warn(`nobody holds ${title}`);
    const held = `${listed(on)} holds ${title}`;
    if (state === 'last resort') return warn(`${held} as a last resort`);
    if (state === 'no standby') return warn(`${held} without a standby, so the next failure ends it`);
    return level === 'ok' ? ok('address', `${held}; standing by: ${listed(standbys)}`) : warn(held);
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

async function readFindings(client: Client, showsAliases: boolean): Promise<Finding[]> {
  const facts = await readServiceFacts(client, await client.status({ everyMember: true }));
  const rows = showsAliases ? serviceRows(facts) : serviceRows(facts).map(withoutAlias);
  const setUps = facts.recipes?.setUps.length ? await attempt(readSetUps(client)) : null;
  return [...assessServices(rows), ...assessSetUps(rows, setUps ?? [], facts)];
}

/** Appends to the findings about the cluster, which show whether a server responds. `keyFile` is null if insecure. */
export async function checkServices(
  aboutCluster: readonly Finding[],
  { servers, keyFile }: { readonly servers: readonly string[]; readonly keyFile: string | null },
  { showsAliases = false } = {},
): Promise<Finding[]> {
  const findings = [...aboutCluster, ...assessUnits(await showUnits(['bramble*']))];
  const withoutCluster = async (): Promise<Finding[]> => [
    ...assessServices(await readOwnRescues()),
    ...findings,
  ];
  if (!aboutCluster.some(({ about }) => about === 'leader')) return withoutCluster();
  try {
    const security = keyFile === null ? { insecure: true } : { keyFile };
    const client = await connect({ servers: [...servers], timeoutMs: TIMEOUT_MS, ...security });
    const services = await readFindings(client, showsAliases).finally(() => client.close());
    // Without a majority, the service behind an address comes first: it can be restored at once.
    const isLeaderless = aboutCluster.some(({ about, state }) => about === 'leader' && state === 'wrong');
    return isLeaderless ? [...services, ...findings] : [...findings, ...services];
  } catch (error) {
    // The checks of the cluster report why it does not respond.
    if (error instanceof BrambleError) return withoutCluster();
    throw error;
  }
}
