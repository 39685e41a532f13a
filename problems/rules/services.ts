/**
 * The rules that bring the services into the list. The nodes' units show a virtual address even without a majority.
 * Everything else is a verdict of service-manager/status/ranking.ts.
 */

import { lockOf, type NamedService, serviceOfLock, titleOf } from '../../service-manager/records/names.ts';
import type { Unit } from '../../service-manager/status/facts.ts';
import type { RowState } from '../../service-manager/status/row.ts';
import type { Facts, ServiceFacts } from '../facts.ts';
import { LIMITS } from '../limits.ts';
import { type Code, PROBLEMS } from '../table.ts';
import { type Finding, type Rule, runs, when } from './finding.ts';

type Service = Pick<ServiceFacts, 'kind' | 'name' | 'alias'>;
type PlacedUnit = Unit & { readonly node: string };

const isSame = (a: Service, b: Service): boolean => a.kind === b.kind && a.name === b.name;
const unitsOf = ({ nodes }: Facts): PlacedUnit[] =>
  nodes.flatMap(({ id, units = [] }) => units.map((unit) => ({ ...unit, node: id })));

/** Each address or election that has a unit or a verdict, with its units. */
function contests(facts: Facts, kind: NamedService['kind']): [Service, PlacedUnit[]][] {
  const units = unitsOf(facts);
  const all = [...(facts.services ?? []), ...units].filter((each) => each.kind === kind);
  return [...Map.groupBy(all, ({ name }) => name).values()].map((group) => {
    const service = (group.find(({ alias }) => alias) ?? group[0]) as Service;
    return [service, units.filter((unit) => isSame(unit, service))];
  });
}

const verdictOn = ({ services = [] }: Facts, service: Service): ServiceFacts | undefined =>
  services.find((each) => isSame(each, service));

/** The place of a service, and the texts of its row if that is in one of `states`. */
function about(facts: Facts, service: Service, ...states: RowState[]): Omit<Finding, 'code'> {
  const { kind, name } = service;
  const { state = 'ok', problems = [], remedy } = verdictOn(facts, service) ?? {};
  return {
    kind,
    name,
    title: titleOf(service),
    ...(kind === 'address' && { address: name }),
    ...(states.includes(state) && { detail: problems.join('; '), remedy }),
  };
}

/** A node that runs, but whose agent has not reported, may have the address, or rescue the service. */
const knowsAllUnits = (facts: Facts): boolean =>
  facts.nodes.every(
    (node) => (typeof node.agent === 'object' && node.units !== undefined) || !runs(facts, node),
  );

const UNIT_CODES: Partial<Record<Unit['state'], Code>> = {
  failed: 'unit-failed',
  stopped: 'unit-stopped',
  unhealthy: 'unit-unhealthy',
};

function unitFindings(facts: Facts, service: Service, unit: PlacedUnit): Finding[] {
  const { node, state, hasAddress, conflict, isPermanent } = unit;
  const at = (code: Code, ...states: RowState[]): Finding => ({
    code,
    ...about(facts, service, ...states),
    node,
  });
  const code = UNIT_CODES[state];
  if (!hasAddress) return code === undefined ? [] : [at(code, 'degraded', 'no standby')];
  return [
    ...when(conflict !== undefined, at('address-conflict', 'conflict')),
    ...when(isPermanent, { ...at('address-pinned', 'pinned'), isBelowAlert: facts.leader === null }),
    ...when(state === 'unhealthy', at('address-last-resort', 'last resort')),
  ];
}

export const addresses: Rule = (facts) =>
  contests(facts, 'address').flatMap(([service, units]) => {
    const { state, level, awaitsPrimary } = verdictOn(facts, service) ?? {};
    const isHeld = units.some(({ hasAddress }) => hasAddress);
    const isKnown = units.some((unit) => unit.state !== 'unknown') && knowsAllUnits(facts);
    const isVacant =
      isKnown ||
      (state === 'no holder' && level === 'failure') ||
      (state === 'unknown' && facts.leader === null);
    const hasStandby = units.some((unit) => unit.state === 'running' && !unit.hasAddress);
    return [
      ...when(!isHeld && isVacant && !awaitsPrimary, {
        code: 'address-unheld',
        ...about(facts, service, 'no holder', 'unknown'),
      }),
      ...when(isHeld && isKnown && !hasStandby, {
        code: 'address-no-standby',
        ...about(facts, service, 'no standby'),
      }),
      ...units.flatMap((unit) => unitFindings(facts, service, unit)),
    ];
  });

export const rescues: Rule = (facts) =>
  unitsOf(facts).flatMap((unit) =>
    when(unit.rescue !== undefined, {
      code: 'service-rescued',
      ...about(facts, unit, 'rescued'),
      node: unit.node,
    }),
  );

export const withoutMajority: Rule = (facts) =>
  (facts.leader === null ? contests(facts, 'election') : []).flatMap(([service, units]) =>
    when(
      !units.some(({ rescue }) => rescue?.isRunning) && verdictOn(facts, service)?.stoppedMsAgo === undefined,
      {
        code: 'service-down',
        ...about(facts, service, 'unknown', 'rescued'),
      },
    ),
  );

/** The problems that say the same as a state. */
const NAMED_BY: Partial<Record<RowState, readonly Code[]>> = {
  'no holder': ['address-unheld'],
  conflict: ['address-conflict', 'address-pinned'],
  pinned: ['address-pinned'],
  'last resort': ['address-last-resort'],
  'no standby': ['address-no-standby'],
  degraded: ['unit-failed', 'unit-stopped', 'unit-unhealthy'],
  'no leader': ['service-down'],
  unknown: ['address-unheld', 'service-down', 'address-pinned', 'service-rescued'],
  overdue: ['job-overdue'],
  'not saved': ['folder-unsaved'],
  'disk failing': ['folder-disk-failing'],
  rescued: ['service-rescued'],
  crashing: ['service-crashing'],
};
/** A node that is down leaves a service in these states, and has an alert of its own. */
const WEAKENED: readonly RowState[] = ['degraded', 'no standby', 'starting'];
const OUTAGES: readonly Code[] = [
  'node-down',
  'server-paused',
  'server-starved',
  'node-unreachable',
  'node-cut-off',
  'wrong-key',
];

/** What a worse state of the row would hide. */
function conditions(facts: Facts, service: ServiceFacts): Finding[] {
  const { state, level, holder, crashes = 0, failingDisks = [], startingMs = 0 } = service;
  const at = (code: Code, ...states: RowState[]): Finding => ({ code, ...about(facts, service, ...states) });
  const isStuck = state === 'disk failing' && level === 'failure';
  return [
    ...when(state === 'overdue', at('job-overdue', state)),
    ...when(state === 'crashing' || crashes >= LIMITS.crashes.count, at('service-crashing', 'crashing')),
    ...failingDisks.map((node) => ({
      ...at('folder-disk-failing', 'disk failing'),
      node,
      isBelowAlert: isStuck,
    })),
    ...when(state === 'starting', {
      ...at('service-starting', state),
      node: holder ?? 'unknown',
      cause: level === 'ok' && startingMs >= LIMITS.startingMs ? undefined : 'alert-only',
    }),
    ...when(service.stoppedMsAgo !== undefined, at('service-stopped')),
  ];
}

/** The row's own state, unless one of `found` names it. */
function stateFinding(facts: Facts, service: ServiceFacts, found: readonly Finding[]): Finding[] {
  const { state, level } = service;
  if (level === 'ok' || (state === 'unknown' && facts.leader === null)) return [];
  const lock = lockOf(service as NamedService);
  const own = found.filter(({ code, kind, name }) =>
    code === 'folder-unsaved' ? name === lock : kind === service.kind && name === service.name,
  );
  const isStuck = state === 'disk failing' && level === 'failure';
  const namer = isStuck ? undefined : own.find(({ code }) => NAMED_BY[state]?.includes(code));
  const away = facts.nodes.filter((node) => node.server === 'silent' || !runs(facts, node));
  const isNodeAway = away.some(({ units }) => units?.some((unit) => isSame(unit, service)));
  const isAlerted =
    // The row of its primary has the cause.
    (state === 'waiting' && service.awaitsPrimary === true) ||
    (namer !== undefined && PROBLEMS[namer.code].alert !== null) ||
    own.some(
      ({ code, isBelowAlert }) => PROBLEMS[code].alert?.name.startsWith('BrambleVip') && !isBelowAlert,
    ) ||
    (WEAKENED.includes(state) && found.some(({ code }) => OUTAGES.includes(code)));
  return [
    {
      code: level === 'failure' ? 'service-failure' : 'service-warning',
      ...about(facts, service, state),
      state,
      cause: namer?.code ?? (state === 'degraded' && isNodeAway ? 'node-down' : undefined),
      isBelowAlert: isAlerted,
    },
  ];
}

export const serviceRows: Rule = (facts, earlier) => {
  const { services = [], unsavedFolders = [] } = facts;
  const unsaved = services.flatMap((each) =>
    each.state === 'not saved' ? lockOf(each as NamedService) : [],
  );
  const found = [
    ...[...new Set([...unsavedFolders, ...unsaved])].map((lock): Finding => {
      const service = serviceOfLock(lock);
      return {
        code: 'folder-unsaved',
        ...about(facts, verdictOn(facts, service) ?? service, 'not saved'),
        name: lock,
      };
    }),
    ...services.flatMap((service) => conditions(facts, service)),
  ];
  const all = [...earlier, ...found];
  return [...found, ...services.flatMap((service) => stateFinding(facts, service, all))];
};
