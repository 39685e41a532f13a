/**
 * Validates the body of `POST /api/faults`. Returns a fault with its defaults filled in, or an error message. No IO.
 */

import type { ServerFault } from 'bramble';
import {
  FAULT_KINDS,
  kindsWhere,
  PARAMETER_RANGES,
  type Parameter,
  valuesOf,
} from '../../../core/base/fault-kinds.ts';
import { CLIENTS } from '../../../core/base/faults.ts';
import type { FaultKind, FaultRequest, FaultView, Sides } from '../../api.ts';
import { NODE_ID_PATTERN, readSides, readSplit } from '../../sides.ts';

/** A validated fault that has no backend or id yet. */
export interface Fault extends Omit<FaultView, 'id' | 'hand' | 'expiresInMs' | 'packets'> {
  readonly ttlSeconds: number;
}

export const TTL_SECONDS_DEFAULT = 60;
/** A pause may end sooner, because the service manager's watchdog may restart the unresponsive server. */
export const TTL_SECONDS_MAX = 3_600;

const FIELDS = [
  'kind',
  'node',
  'peer',
  'direction',
  'clients',
  'sides',
  'ttlSeconds',
  ...Object.keys(PARAMETER_RANGES),
];
/** An internal field of requests between agents. It names the two-sided partition that a link cut belongs to. */
const SPLIT = 'split';

/** How an error message writes a field and its value. The command line has flags, some of which need a unit. */
export interface Terms {
  field(name: keyof FaultRequest): string;
  amount(name: keyof FaultRequest, value: unknown): string;
}

const API_TERMS: Terms = { field: (name) => `"${name}"`, amount: (_, value) => JSON.stringify(value) };

const describeRange = (terms: Terms, name: keyof FaultRequest, lowest: number, highest: number): string =>
  `${terms.amount(name, lowest)} to ${terms.amount(name, highest)}`;

/** `node` is the default target node. Returns an error message if the body is invalid. */
export function readFault(body: unknown, node: string, terms: Terms = API_TERMS): Fault | string {
  if (typeof body !== 'object' || body === null || Array.isArray(body))
    return 'The body must be a JSON object';
  const fields = body as Partial<Record<keyof FaultRequest, unknown>>;
  const unknownField = Object.keys(fields).find((name) => !FIELDS.includes(name) && name !== SPLIT);
  if (unknownField !== undefined)
    return `There is no field "${unknownField}"; there are ${FIELDS.join(', ')}`;
  const kinds = Object.keys(FAULT_KINDS);
  const { kind } = fields;
  if (typeof kind !== 'string' || !kinds.includes(kind)) {
    const found = kind === undefined ? 'missing' : JSON.stringify(kind);
    return `${terms.field('kind')} is ${found}; it must be one of ${kinds.join(', ')}`;
  }
  const ttlSeconds = fields.ttlSeconds ?? TTL_SECONDS_DEFAULT;
  if (typeof ttlSeconds !== 'number' || !(ttlSeconds >= 1 && ttlSeconds <= TTL_SECONDS_MAX)) {
    return `${terms.field('ttlSeconds')} is ${terms.amount('ttlSeconds', ttlSeconds)}; it must be ${describeRange(terms, 'ttlSeconds', 1, TTL_SECONDS_MAX)}`;
  }
  const target = readTarget(fields, kind as FaultKind, node, terms);
  if (typeof target === 'string') return target;
  const parameters = readParameters(fields, kind as FaultKind, terms);
  if (typeof parameters === 'string') return parameters;
  const fault = { kind: kind as FaultKind, ...target, ttlSeconds, ...parameters };
  if (!(SPLIT in fields)) return fault;
  if (kind !== 'partition') return `A ${kind} takes no "split"`;
  const split = readSplit(fields[SPLIT]);
  return typeof split === 'string' ? split : { ...fault, split };
}

function readTarget(
  fields: Partial<Record<keyof FaultRequest, unknown>>,
  kind: FaultKind,
  defaultNode: string,
  terms: Terms,
): Pick<Fault, 'node' | 'peer' | 'direction' | 'clients'> | string {
  const node = fields.node ?? defaultNode;
  const peer = fields.peer ?? null;
  if (typeof node !== 'string' || !NODE_ID_PATTERN.test(node))
    return `${terms.field('node')} is ${JSON.stringify(node)}, which is not a node id`;
  if ((fields.clients ?? false) !== false)
    return clientsProblem(fields, kind, terms) ?? { node, peer: CLIENTS, direction: 'out', clients: true };
  if (peer !== null && (typeof peer !== 'string' || !NODE_ID_PATTERN.test(peer))) {
    return `${terms.field('peer')} is ${JSON.stringify(peer)}; it must be a node's id, or null for all`;
  }
  if (peer === node) return `${terms.field('peer')} is ${node} itself; a link has two ends`;
  const direction = fields.direction ?? 'both';
  if (direction !== 'in' && direction !== 'out' && direction !== 'both') {
    return `${terms.field('direction')} is ${JSON.stringify(direction)}; it must be in, out or both`;
  }
  if (FAULT_KINDS[kind].place !== 'network' && (peer !== null || direction !== 'both')) {
    return `A ${kind} affects the whole node: omit ${terms.field('peer')} and ${terms.field('direction')}`;
  }
  return { node, peer, direction };
}

function clientsProblem(
  { clients, peer = null, direction }: Partial<Record<keyof FaultRequest, unknown>>,
  kind: FaultKind,
  terms: Terms,
): string | null {
  if (clients !== true)
    return `${terms.field('clients')} is ${JSON.stringify(clients)}; it must be true or false`;
  const kinds = kindsWhere(({ canTargetClients }) => canTargetClients === true);
  if (!kinds.includes(kind))
    return `A ${kind} takes no ${terms.field('clients')}; these kinds do: ${kinds.join(', ')}`;
  if (peer !== null)
    return `${terms.field('clients')} already selects the other end: omit ${terms.field('peer')}`;
  if ((direction ?? 'out') !== 'out')
    return `${terms.field('clients')} affects only what the server sends: omit ${terms.field('direction')}`;
  return null;
}

function readParameters(
  fields: Partial<Record<keyof FaultRequest, unknown>>,
  kind: FaultKind,
  terms: Terms,
): Partial<Record<Parameter, number>> | string {
  const { needs, takes } = FAULT_KINDS[kind];
  const parameters: Partial<Record<Parameter, number>> = {};
  for (const [name, [lowest, highest]] of Object.entries(PARAMETER_RANGES) as [
    Parameter,
    readonly [number, number],
  ][]) {
    const value = fields[name];
    if (value === undefined) {
      if (needs.includes(name))
        return `A ${kind} needs ${terms.field(name)}: ${describeRange(terms, name, lowest, highest)}`;
      continue;
    }
    if (!needs.includes(name) && !takes.includes(name)) return `A ${kind} takes no ${terms.field(name)}`;
    if (typeof value !== 'number' || !(value >= lowest && value <= highest)) {
      return `${terms.field(name)} is ${terms.amount(name, value)}; it must be ${describeRange(terms, name, lowest, highest)}`;
    }
    parameters[name] = value;
  }
  if ((parameters.jitterMs ?? 0) > (parameters.delayMs ?? 0))
    return `${terms.field('jitterMs')} is larger than ${terms.field('delayMs')}`;
  return parameters;
}

/** Validates a request that partitions the servers into two sides. Returns an error message if it is invalid. */
export function readSideRequest(
  body: object,
): { readonly sides: Sides; readonly ttlSeconds: number } | string {
  const { sides: fields, ...rest } = body as Readonly<Record<string, unknown>>;
  const { kind } = rest;
  if (kind !== 'partition') return `"sides" belongs to a partition, not to ${JSON.stringify(kind)}`;
  const conflictingField = ['node', 'peer', 'direction', SPLIT].find((name) => name in rest);
  if (conflictingField !== undefined) return `"sides" already selects the links: omit "${conflictingField}"`;
  const sides = readSides(fields);
  if (typeof sides === 'string') return sides;
  const fault = readFault(rest, sides[0][0] as string);
  return typeof fault === 'string' ? fault : { sides, ttlSeconds: fault.ttlSeconds };
}

/** Converts a fault to the server's wire form. Only for kinds that a server can inject itself. */
export function asServerFault(fault: Fault): ServerFault {
  return {
    kind: fault.kind as ServerFault['kind'],
    peer: fault.peer,
    direction: fault.direction,
    ...valuesOf(fault),
  };
}
