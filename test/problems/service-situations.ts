// Every bad state of every kind of row of `bramble status`.

import { type Facts, NO_RECIPES, type RecipeFacts } from '#service-manager/status/facts.ts';
import { publicFacts, verdicts } from '#service-manager/status/verdicts.ts';

export type Situation = Facts & { recipes: RecipeFacts };
export const SECRET = 'private text';

const withRecipes = (recipes: object, more: object = {}): Situation => ({
  nodes: [],
  locks: [],
  recipes: { ...NO_RECIPES, ...recipes },
  formatSpan: String,
  ...more,
});

/** Three nodes with units. The first of `queue` holds the lock. */
function contest(
  kind: string,
  {
    queue = ['n1', 'n2', 'n3'],
    units = [] as object[],
    life = {},
    setUps = [] as object[],
    problem = null as string | null,
  },
) {
  const [name, lock] = kind === 'address' ? ['10.0.0.53', 'vip-10.0.0.53'] : ['web', 'web'];
  const [holder, ...waiters] = queue.map((client) => ({ client, token: 1 }));
  const nodes = ['n1', 'n2', 'n3'].map((id, at) => {
    const unit = {
      kind,
      name,
      alias: 'app',
      state: 'running',
      reason: null,
      hasAddress: kind === 'address' && id === queue[0],
    };
    return { id, address: id, isDown: false, units: [{ ...unit, ...units[at] }] };
  });
  const recipes = {
    elections: holder ? [{ name: lock, value: SECRET }] : [],
    folders: [{ name: lock, savedMsAgo: 1, problem }],
    setUps: setUps.map((setUp) => ({ name: lock, unit: 'enabled', ...setUp })),
    lifeCycles: [{ name: lock, candidates: [], failures: [], newerFiles: [], ...life }],
  };
  return withRecipes(recipes, { nodes, locks: [{ name: lock, holder: holder ?? null, waiters }] });
}

const says = (state: string, more = {}) => ({
  candidates: [{ node: 'n3', token: 9, state, reason: SECRET, warning: null, ...more }],
});
const holds = (more: object) => says('holding', { node: 'n1', token: 1, warning: SECRET, ...more });
const lacksUnit = (node: string) => [
  { node, parts: [] },
  { node: 'n3', parts: ['unit'] },
];
const failedWorker = {
  id: 'n1',
  address: 'n1',
  units: [],
  failedWorkers: [{ name: 'q', reason: 'exited with 1' }],
};
const stop = { node: 'n1', stoppedMsAgo: 1 };
const unhealthy = { state: 'unhealthy' };
const job = (more: object) =>
  withRecipes({
    jobs: [{ name: 'j', node: 'n1', status: 'succeeded', overdue: false, lastSuccessAt: 1, ...more }],
  });
const consumer = (more: object) =>
  withRecipes({ consumers: [{ log: 'l', name: 'c', lock: 'c', lag: 1, state: 'ok', ...more }] });
const queue = (more: object) =>
  withRecipes({
    queues: [
      {
        log: 'l',
        name: 'q',
        state: 'ok',
        waiting: 1,
        running: 0,
        parked: 0,
        workers: [{ name: 'w', jobs: [] }],
        ...more,
      },
    ],
  });

export const SITUATIONS: readonly (readonly [string, Situation])[] = [
  ...['address', 'election'].flatMap((kind): [string, Situation][] => [
    [kind === 'address' ? 'no holder' : 'no leader', contest(kind, { queue: [] })],
    ['no standby', contest(kind, { queue: ['n1'] })],
    ['degraded', contest(kind, { units: [{}, { state: 'failed' }] })],
    ['degraded', contest(kind, { queue: ['n1', 'n2'], life: says('not-ready') })],
    ['not saved', contest(kind, { problem: SECRET })],
    ['newer files', contest(kind, { life: { newerFiles: [{ node: 'n2', path: SECRET, key: null }] } })],
    ['failing', contest(kind, { life: { failures: [{ node: 'n1', count: 3, exitCode: 1 }] } })],
    ['waiting', contest(kind, { queue: [], life: says('deferring') })],
    ['incomplete', contest(kind, { setUps: lacksUnit(kind === 'address' ? 'n1' : 'n2') })],
    [
      'probe failing',
      contest(kind, { life: holds({ condition: kind === 'address' ? 'unproven' : 'faltering' }) }),
    ],
  ]),
  ['crashing', contest('address', { life: { crashes: Array(3).fill({ node: 'n2', cause: 'it exited' }) } })],
  ['disk failing', contest('address', { life: holds({ diskFault: 'io-errors' }) })],
  ['disk failing', contest('address', { life: says('not-ready', { diskFault: 'read-only' }) })],
  ['stopped', contest('election', { queue: [], life: { stop, ...says('deferring') } })],
  ['run by hand', contest('address', { life: { stop, ...holds({ state: 'stopped', byHand: 'overdue' }) } })],
  ['rescued', contest('address', { units: [{ rescue: { startedAt: 1, isRunning: true } }] })],
  ['last resort', contest('address', { queue: ['n1'], units: [unhealthy, unhealthy, unhealthy] })],
  ['pinned', contest('address', { units: [{ isPermanent: true }] })],
  ['conflict', contest('address', { units: [{ conflict: '02:00:00:00:00:0a' }] })],
  ['failed', job({ status: 'failed' })],
  ['lost', job({ status: 'lost' })],
  ['overdue', job({ overdue: true })],
  ['not running', consumer({})],
  ['trimmed', consumer({ state: 'trimmed' })],
  ['log replaced', consumer({ state: 'log-replaced' })],
  ['no workers', queue({ workers: [] })],
  ['worker fails', withRecipes(queue({}).recipes, { nodes: [failedWorker] })],
  ['stalled', queue({ problem: 'stalled' })],
  ['too many delayed', queue({ problem: 'too-many-delayed' })],
  ['parked jobs', queue({ parked: 1 })],
  ['log deleted', queue({ state: 'log-deleted' })],
  ['of a later release', queue({ state: 'of-a-later-release' })],
];

export const verdictsOf = (facts: Situation) =>
  verdicts(facts, publicFacts(facts.recipes, facts.locks ?? []));
