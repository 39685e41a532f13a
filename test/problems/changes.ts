// The facts of a healthy cluster, and changes that a test can combine.

import type { Unit } from '#service-manager/status/facts.ts';
import type {
  AgentFacts,
  Facts,
  LinkFacts,
  NodeFacts,
  ServerFacts,
  ServiceFacts,
} from '../../problems/facts.ts';

export type Change = (facts: Facts) => Facts;

/** n1 leads. */
export function healthy(size = 3): Facts {
  const ids = Array.from({ length: size }, (_, at) => `n${at + 1}`);
  const link = { silentMs: 100, roundTripMs: 1, peakRoundTripMs: 1, recentLoss: 0 };
  const nodes = ids.map((id): NodeFacts => {
    const links = ids.flatMap((peer) => (peer === id ? [] : { peer, ...link }));
    const server = { leader: 'n1', term: 2, upMs: 600_000, links, ...(id === 'n1' && { unreachable: [] }) };
    return { id, isVoter: true, server, agent: { leaderChanges: 0 }, units: [] };
  });
  return { cluster: 'bramble', leader: 'n1', nodes };
}

export const all =
  (...changes: Change[]): Change =>
  (facts) =>
    changes.reduce((result, change) => change(result), facts);
export const cluster = (...changes: Change[]): Facts => all(...changes)(healthy());
export const set =
  (fields: Partial<Facts>): Change =>
  (facts) => ({ ...facts, ...fields });

/** `id` may be `*`, for all nodes. */
const each =
  (id: string, change: (node: NodeFacts) => Partial<NodeFacts>): Change =>
  (facts) => ({
    ...facts,
    nodes: facts.nodes.map((one) => (id === '*' || one.id === id ? { ...one, ...change(one) } : one)),
  });
export const node = (id: string, fields: Partial<NodeFacts>): Change => each(id, () => fields);
export const server = (id: string, fields: Partial<ServerFacts>): Change =>
  each(id, (one) => (typeof one.server === 'object' ? { server: { ...one.server, ...fields } } : {}));
export const agent = (id: string, fields: AgentFacts): Change =>
  each(id, (one) => (typeof one.agent === 'object' ? { agent: { ...one.agent, ...fields } } : {}));
/** What `id` measures of `peer`. */
export const link = (id: string, peer: string, fields: Partial<LinkFacts>): Change =>
  each(id, ({ server: own }) => {
    if (typeof own !== 'object') return {};
    const links = own.links.map((one) => (peer === '*' || one.peer === peer ? { ...one, ...fields } : one));
    return { server: { ...own, links } };
  });
export const linksOf = (id: string, fields: Partial<LinkFacts>): Change =>
  all(link(id, '*', fields), link('*', id, fields));

export const SILENT = {
  silentMs: 60_000,
  roundTripMs: undefined,
  peakRoundTripMs: undefined,
  recentLoss: undefined,
};
export const slow = (ms: number) => ({ roundTripMs: ms, peakRoundTripMs: ms });
export const lossy = (loss: number) => ({ loss, recentLoss: loss, minuteLoss: loss, hasLossLasted: true });

const unheard = (id: string): Change => all(link('*', id, SILENT), server('n1', { unreachable: [id] }));
export const stopped = (id: string): Change => all(unheard(id), node(id, { server: 'silent' }));
export const unplugged = (id: string): Change =>
  all(unheard(id), node(id, { server: 'unknown', agent: 'silent' }));
export const cutOff = (id: string): Change =>
  all(unheard(id), link(id, '*', SILENT), server(id, { leader: null }));
export const leaderless: Change = all(
  set({ leader: null }),
  server('*', { leader: null, unreachable: undefined }),
);
export const withoutMajority: Change = all(stopped('n2'), stopped('n3'), leaderless);

export const ADDRESS = '10.0.0.83';
const UNIT = { kind: 'address', name: ADDRESS, state: 'running', reason: null, hasAddress: false } as const;
export const unit = (id: string, fields: Partial<Unit> = {}): Change =>
  node(id, { units: [{ ...UNIT, ...fields }] });
/** n1 holds the address, and the others stand by. */
export const address: Change = all(unit('*'), unit('n1', { hasAddress: true }));
export const ELECTION = { kind: 'election', name: 'web' } as const;
export const service = (fields: Partial<ServiceFacts>): Change =>
  set({ services: [{ ...ELECTION, level: 'ok', state: 'ok', holder: 'n1', ...fields }] });
export const keys = (used: number): Change =>
  server('*', { tables: [{ table: 'keys', used, limit: 1_000, unit: 'entries' }] });
