// The rows of a group: the address 10.0.0.83 runs mosquitto, and the election `web` runs with it.

import test from 'ava';
import { type Facts, type LifeCycleFacts, NO_RECIPES } from '#service-manager/status/facts.ts';
import { serviceRows } from '#service-manager/status/rows.ts';
import { publicFacts, verdicts } from '#service-manager/status/verdicts.ts';
import { findOlderNodes } from '#service-manager/units/older-nodes.ts';
import { addresses, serviceRows as rowProblems } from '../../../problems/rules/services.ts';

const NODES = ['n1', 'n2', 'n3'];
const BROKER = 'vip-10.0.0.83';

interface Service {
  readonly name: string;
  readonly with?: string;
  readonly on?: string;
  readonly state?: 'holding' | 'starting';
  readonly members?: readonly string[];
}

function factsOf(...services: Service[]): Facts & { recipes: typeof NO_RECIPES } {
  const lifeCycles = services.map(
    ({ name, on, state = 'holding', members = NODES, ...rest }): LifeCycleFacts => ({
      name,
      candidates: on === undefined ? [] : [{ node: on, token: 1, state, reason: null, warning: null }],
      failures: [],
      newerFiles: [],
      group: {
        with: rest.with,
        alias: name === BROKER ? 'mosquitto' : undefined,
        nodes: members.map((node) => ({ node, isReady: true })),
      },
    }),
  );
  const locks = services.map(({ name, on, ...rest }) => ({
    name,
    holder: on === undefined ? null : { client: on, address: `${on}:1`, token: 1 },
    waiters:
      on === undefined || rest.with ? [] : NODES.flatMap((client) => (client === on ? [] : { client })),
  }));
  const nodes = NODES.map((id) => ({ id, address: `${id}:7700`, isDown: false, units: [] }));
  return { nodes, locks, recipes: { ...NO_RECIPES, lifeCycles }, formatSpan: String };
}

const lines = (facts: Facts): string[] =>
  serviceRows(facts).map(({ name, level, state, standbys, details, problems }) =>
    [name, level, state, standbys, ...problems, ...details].join('|'),
  );

const broker = { name: BROKER, on: 'n1' };
const web = { name: 'web', with: 'mosquitto' };

test('the members of a group are listed together in the order of their starts, with the nodes that are ready', (t) => {
  const others = [
    { name: 'app', with: 'web', on: 'n1' },
    { name: 'other', on: 'n2' },
  ];
  const facts = factsOf(...others, { ...web, on: 'n1' }, broker);
  t.deepEqual(lines(facts), [
    '10.0.0.83|ok|ok|n2,n3',
    'web|ok|ok|n2,n3|with mosquitto',
    'app|ok|ok|n2,n3|with web',
    'other|ok|ok|n1,n3',
  ]);
  t.deepEqual(
    serviceRows(facts).map((row) => row.with),
    [undefined, '10.0.0.83', 'web', undefined],
  );
});

test('a primary may be named by its address, its lock or its unit', (t) => {
  for (const word of ['10.0.0.83', BROKER, 'mosquitto.service'])
    t.like(serviceRows(factsOf(broker, { ...web, with: word, on: 'n1' })), [
      { state: 'ok' },
      { with: '10.0.0.83', state: 'ok' },
    ]);
});

test('a dependent says for whom it waits, and is no failure', (t) => {
  t.is(
    lines(factsOf({ ...broker, state: 'starting' }, web))[1],
    'web|ok|waiting|n1,n2,n3|waits for mosquitto',
  );
  t.deepEqual(lines(factsOf({ name: BROKER }, web)), [
    '10.0.0.83|failure|no holder|',
    'web|warning|waiting|n1,n2,n3|waits for mosquitto',
  ]);
});

test('a dependent that does not run beside a primary that is up is a failure', (t) => {
  t.is(
    lines(factsOf(broker, { ...web, members: ['n2'] }))[1],
    'web|failure|no leader|n2|mosquitto runs on n1, where it does not stand by|with mosquitto',
  );
  t.regex(
    lines(factsOf({ ...broker, members: ['n2'] }, web))[1]!,
    /failure.*n1, which may have an older release/,
  );
  t.regex(lines(factsOf(broker, { ...web, on: 'n2' }))[1]!, /degraded.*it runs apart from mosquitto/);
});

test('a missing primary and a cycle are failures that name their cause', (t) => {
  t.deepEqual(lines(factsOf(web)), [
    'web|failure|waiting|n1,n2,n3|it waits for mosquitto, but no node has a service of that name',
  ]);
  t.deepEqual(lines(factsOf({ name: 'a', with: 'b' }, { name: 'b', with: 'a' })), [
    'a|failure|waiting|n1,n2,n3|it waits for b, which in turn waits for it',
    'b|failure|waiting|n1,n2,n3|it waits for a, which in turn waits for it',
  ]);
});

test('without the right to read keys, the units show the standbys of a dependent', (t) => {
  const facts = factsOf({ name: 'db', on: 'n1' }, { name: 'web', with: 'db', on: 'n1' });
  const unit = { kind: 'election', state: 'running', reason: null, hasAddress: false } as const;
  const units = [
    { ...unit, name: 'db' },
    { ...unit, name: 'web', with: 'db' },
  ];
  const nodes = facts.nodes.map((node) => ({ ...node, units }));
  t.deepEqual(lines({ ...facts, nodes, recipes: null }), ['db|ok|ok|n2,n3', 'web|ok|ok|n2,n3|with db']);
});

test('a primary that is down gives one alert for its whole group', (t) => {
  const facts = factsOf({ name: 'db' }, { name: 'web', with: 'db' }, { name: BROKER, with: 'web' });
  const services = verdicts(facts, publicFacts(facts.recipes, facts.locks ?? []));
  const units = [{ kind: 'address', name: '10.0.0.83', state: 'running', reason: null, hasAddress: false }];
  const cluster = {
    leader: 'n1',
    nodes: NODES.map((id) => ({ id, agent: {}, server: {}, units })),
    services,
  } as never;
  const found = [...addresses(cluster, []), ...rowProblems(cluster, [])];
  t.deepEqual(
    found.flatMap(({ code, name, isBelowAlert }) => (isBelowAlert ? [] : `${code} ${name}`)),
    ['service-failure db'],
  );
});

test('only a server that responds with an older release keeps --with from being added', (t) => {
  const serverOf = (node: string, value: number) => ({
    status: { node, metrics: [{ name: 'cluster_version_max', value }] },
  });
  t.deepEqual(
    findOlderNodes({ servers: [serverOf('n1', 7), serverOf('n2', 6), { status: null }] } as never),
    ['n2'],
  );
});
