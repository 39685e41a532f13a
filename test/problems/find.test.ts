// Which problems and alerts follow from which facts, and above all which do not.

import test from 'ava';
import { problemValues } from '../../agent/metrics/problem-values.ts';
import type { Facts } from '../../problems/facts.ts';
import { findProblems, shownIn } from '../../problems/find.ts';
import { SYMPTOMS } from '../../problems/history.ts';
import { faultTolerance } from '../../problems/rules/cluster.ts';
import { statusFacts } from '../../problems/status-facts.ts';
import { CODES, PROBLEMS } from '../../problems/table.ts';
import {
  ADDRESS,
  address,
  agent,
  all,
  type Change,
  cluster,
  cutOff,
  ELECTION,
  healthy,
  keys,
  leaderless,
  link,
  linksOf,
  lossy,
  node,
  SILENT,
  server,
  service,
  set,
  slow,
  stopped,
  unit,
  unplugged,
  withoutMajority,
} from './changes.ts';
import { INCIDENTS } from './incidents.ts';

const listed = (facts: Facts): string[] =>
  shownIn('status', findProblems(facts)).map(({ code, where }) => `${code} ${where}`);
const alerts = (facts: Facts): string[] =>
  [...new Set(findProblems(facts).flatMap(({ alert }) => alert?.slice('Bramble'.length) ?? []))].sort();

test('each row has a level that matches its stored code, and texts that its rule can fill', (t) => {
  for (const code of CODES) {
    const { level, history } = PROBLEMS[code];
    const [stored] = SYMPTOMS[history];
    t.is(level, stored >= 100 ? 'failure' : stored > 0 ? 'warning' : 'ok', code);
    const found = findProblems(INCIDENTS[code].facts).find((problem) => problem.code === code);
    if (found === undefined) continue;
    t.notRegex(`${found?.title} ${found?.text} ${found?.remedy}`, /\{\w|undefined|\bNODE\b/, code);
  }
});

const alone =
  (id: string): Change =>
  (facts) => ({
    ...facts,
    nodes: facts.nodes.map((each) =>
      each.id === id ? each : { id: each.id, isVoter: true, server: 'unknown', agent: 'unknown' },
    ),
  });
const degraded = service({ kind: 'address', name: ADDRESS, level: 'warning', state: 'degraded' });

const CASES: Record<string, readonly [facts: Facts, listed: string[], alerts: string[]]> = {
  'a healthy cluster': [cluster(address), [], []],
  'values just below the limits': [
    cluster(
      keys(800),
      linksOf('n3', { ...slow(49), ...lossy(0.009) }),
      set({ writeStallMs: 14_000 }),
      agent('n3', { crashes: 2, loopLagMs: 200, celsius: 80, slowSyncs: 1, leaderChanges: 9 }),
      node('n2', { clock: { aheadMs: 90_000, forMs: 290_000 } }),
      link('n1', 'n2', { silentMs: 4_000 }),
    ),
    [],
    [],
  ],
  'an unplugged node': [cluster(unplugged('n3')), ['node-down n3'], ['NoToleranceLeft', 'NodeDown']],
  'a dead agent alone': [INCIDENTS['agent-down'].facts, ['agent-down n3'], ['AgentDown']],
  'the dead agent of an address’s holder': [
    cluster(address, node('n1', { server: 'unknown', agent: 'silent', units: [] })),
    ['agent-down n1'],
    ['AgentDown'],
  ],
  'the last of three nodes': [
    cluster(unplugged('n2'), unplugged('n3'), leaderless),
    ['no-leader bramble', 'majority-lost bramble', 'node-down n2', 'node-down n3'],
    ['MajorityLost', 'NoLeader', 'NodeDown'],
  ],
  'a node that is cut off, and behind': [
    cluster(cutOff('n3'), node('n3', { lagEntries: 9 })),
    ['node-cut-off n3'],
    ['FollowerLagging', 'NoToleranceLeft', 'NodeUnreachable'],
  ],
  'a node that hears nobody': [
    cluster(link('n3', '*', SILENT)),
    ['node-cut-off n3'],
    ['NoToleranceLeft', 'NodeUnreachable'],
  ],
  'a cut of a node that only one report shows in full': [
    cluster(linksOf('n3', { silentMs: 4_000 }), link('n2', 'n3', { silentMs: 5_000 })),
    [],
    ['LinkDown', 'NoToleranceLeft'],
  ],
  'a healed cut of a node, with one report from before': [
    cluster(linksOf('n3', { wasCut: true }), link('n2', 'n3', SILENT)),
    [],
    ['LinkDown', 'NoToleranceLeft'],
  ],
  'a restarted server that the others’ reports do not show yet': [
    cluster(link('*', 'n3', SILENT), server('n3', { upMs: 500 })),
    [],
    ['NoToleranceLeft'],
  ],
  'a link between two followers': [
    cluster(link('n2', 'n3', SILENT), link('n3', 'n2', SILENT)),
    ['link-cut n3 → n2', 'link-cut n2 → n3'],
    ['LinkDown', 'NoToleranceLeft'],
  ],
  'a link to the leader': [cluster(link('n1', 'n3', SILENT)), ['link-cut n3 → n1'], ['NodeUnreachable']],
  'a slow node': [cluster(linksOf('n3', slow(1_200))), ['node-slow n3'], ['LinkSlow']],
  'a link that is slow, but not for its alert': [
    cluster(link('n2', 'n3', slow(80))),
    ['link-slow n2 → n3'],
    [],
  ],
  'one slow link, which both ends measure, after a hiccup of the third node': [
    cluster(
      linksOf('n2', { peakRoundTripMs: 700 }),
      link('n1', 'n3', slow(200)),
      link('n3', 'n1', slow(200)),
    ),
    ['link-slow n1 → n3'],
    [],
  ],
  'a slow node whose other link has just recovered': [
    cluster(linksOf('n3', { sustainedRoundTripMs: 200 }), link('n2', 'n3', slow(200))),
    ['node-slow n3'],
    [],
  ],
  'a lossy node': [cluster(link('*', 'n3', lossy(0.05))), ['node-lossy n3'], []],
  'a loss that the node’s other links may yet show': [
    cluster(link('n2', 'n3', { ...lossy(0.05), hasLossLasted: false })),
    [],
    [],
  ],
  'a starved node with slow links': [
    cluster(agent('n3', { loopLagMs: 900 }), linksOf('n3', slow(400))),
    ['cpu-starved n3'],
    [],
  ],
  'a starved node without an agent, which a command has not reached': [
    cluster(
      link('*', 'n3', { peakRoundTripMs: 700 }),
      node('n3', { server: 'silent', agent: 'unknown', isSilentToClient: true }),
    ),
    ['cpu-starved n3'],
    [],
  ],
  'a server that is too starved to respond': [
    cluster(stopped('n3'), agent('n3', { isStarved: true }), link('n2', 'n3', slow(400))),
    ['server-starved n3'],
    ['NoToleranceLeft', 'NodeDown'],
  ],
  'a starved server that responds to its agent now and then, but not to a command': [
    cluster(agent('n3', { isStarved: true }), node('n3', { isSilentToClient: true })),
    ['cpu-starved n3'],
    [],
  ],
  'a disk that is fast again': [cluster(agent('n3', { slowSyncs: 5, syncMs: 3 })), [], []],
  'a read-only disk under a dead server': [
    INCIDENTS['disk-read-only'].facts,
    ['disk-read-only n3'],
    ['DiskReadOnly', 'NoToleranceLeft', 'NodeDown'],
  ],
  'a wrong key': [INCIDENTS['wrong-key'].facts, ['wrong-key n3'], ['NoToleranceLeft', 'NodeUnreachable']],
  'a wrong key, seen from that node alone': [
    all(
      alone('n3'),
      leaderless,
      ...['n1', 'n2'].map((id) => node(id, { server: 'silent', isSilentToClient: true })),
    )(INCIDENTS['wrong-key'].facts),
    ['wrong-key n3'],
    ['NoLeader', 'NodeUnreachable'],
  ],
  'unrelated problems': [
    cluster(
      stopped('n3'),
      keys(1_000),
      agent('n2', { crashes: 3 }),
      service({ level: 'warning', state: 'degraded' }),
    ),
    ['table-full keys', 'node-down n3', 'server-crashing n2', 'service-warning web'],
    ['NoToleranceLeft', 'NodeCrashing', 'NodeDown', 'TableNearlyFull'],
  ],
  'a service that a dead node degrades': [
    cluster(address, stopped('n3'), degraded),
    ['node-down n3'],
    ['NoToleranceLeft', 'NodeDown'],
  ],
  'a failed unit': [
    cluster(address, unit('n3', { state: 'failed' }), degraded),
    [`unit-failed ${ADDRESS} on n3`],
    ['ServiceDegraded'],
  ],
  'a start that has just begun': [
    cluster(service({ state: 'starting', startingMs: 5_000 })),
    [],
    ['ServiceNotStarting'],
  ],
  'a holder that cannot leave its failing disk': [
    cluster(service({ level: 'failure', state: 'disk failing', failingDisks: ['n1'] })),
    ['service-failure web', 'folder-disk-failing web on n1'],
    ['ServiceDown'],
  ],
  'a follower without --agents, with a cut link': [
    cluster(address, link('n2', 'n3', SILENT), alone('n2')),
    [],
    [],
  ],
  'a leader without --agents, beside a dead node': [
    cluster(unplugged('n3'), alone('n1')),
    ['node-unreachable n3'],
    ['NoToleranceLeft', 'NodeUnreachable'],
  ],
  'a dead server without --agents': [
    cluster(stopped('n3'), alone('n3'), leaderless),
    ['node-down n3'],
    ['NodeDown'],
  ],
};

for (const [title, [facts, rows, names]] of Object.entries(CASES))
  test(`findProblems: ${title}`, (t) => {
    t.deepEqual([listed(facts), alerts(facts)], [rows, names]);
  });

test('without a majority, services show as down, unless they are rescued or stopped', (t) => {
  const ofServices = (...changes: Change[]) =>
    listed(cluster(withoutMajority, ...changes)).filter((row) => /^(service|address)/.test(row));
  t.deepEqual(ofServices(unit('*')), [`address-unheld ${ADDRESS}`]);
  t.deepEqual(ofServices(service({ level: 'warning', state: 'unknown' })), ['service-down web']);
  t.deepEqual(ofServices(service({ level: 'warning', state: 'unknown', stoppedMsAgo: 1 })), []);
  t.deepEqual(ofServices(unit('n1', { ...ELECTION, rescue: { startedAt: 0, isRunning: true } })), [
    'service-rescued web on n1',
  ]);
});

test('faultTolerance: counts the voters that are connected and can write', (t) => {
  const of = (size: number, ...changes: Change[]) => faultTolerance(all(...changes)(healthy(size)));
  t.deepEqual([of(1), of(3), of(5), of(5, stopped('n5')), of(3, leaderless)], [0, 1, 2, 1, -1]);
  t.is(of(5, server('n4', { diskStalledMs: 20_000 }), server('n5', { isDiskReadOnly: true })), 0);
  t.is(of(5, server('n5', { isDiskReadOnly: true }), server('n1', { unreachable: ['n5'] })), 1);
  t.is(of(3, node('n1', { server: 'unknown', agent: 'silent' })), 1);
  t.is(of(3, node('n3', { isVoter: false })), 0);
  t.is(of(3, alone('n2')), null);
});

test('only a node whose agent does not respond may be switched off', (t) => {
  const remedy = (change: Change) => findProblems(cluster(change))[0]?.remedy ?? '';
  t.regex(remedy(unplugged('n3')), /^switch n3 on/);
  t.regex(remedy(stopped('n3')), /^the machine is on/);
});

test('a remedy has no place that a shell would interpret', (t) => {
  const [problem] = findProblems(cluster(unit('n3', { name: '$(reboot)', state: 'stopped' }))).filter(
    ({ code }) => code === 'unit-stopped',
  );
  t.regex(problem?.remedy ?? '', /bramble-vip@ADDRESS$/);
});

test('problemValues: says "none", marks its own node, and leaves to Prometheus what it knows better', (t) => {
  const series = (facts: Facts, own: string) =>
    problemValues(facts, own).map(({ labels: { code, own, has_leader, cause }, value }) =>
      [code, value, own, has_leader, cause].join(' ').trim(),
    );
  t.deepEqual(series(healthy(), 'n1'), ['none 0 0 1']);
  t.deepEqual(series(INCIDENTS['agent-down'].facts, 'n1'), ['none 0 0 1']);
  t.deepEqual(series(cluster(cutOff('n3')), 'n3'), ['node-cut-off 2 1 0', 'no-tolerance 0 0 0 alert-only']);
  t.deepEqual(series(cluster(unplugged('n3')), 'n1'), [
    'node-unreachable 2 0 1',
    'no-tolerance 0 0 1 alert-only',
  ]);
});

test('statusFacts: without a server’s response, the agent tells a firewall from a wrong key', (t) => {
  const of = (facts: unknown): string[] => listed(statusFacts(null, { facts }));
  t.deepEqual(of(healthy()), ['client-blocked n1', 'client-blocked n2', 'client-blocked n3']);
  t.deepEqual(of(cluster(agent('*', { refusesStrangers: true }))), []);
  t.true(of(cluster(stopped('n3'))).includes('node-down n3'));
});

test('statusFacts: ignores what it cannot read, and takes no remedy or control character from an agent', (t) => {
  for (const facts of [
    7,
    { nodes: [null] },
    { ...healthy(), services: [null] },
    { ...healthy(), backups: {} },
  ])
    t.deepEqual(statusFacts(null, { facts }).nodes, []);
  const facts = cluster(service({ name: '\u001b[2J', level: 'failure', state: 'failing', remedy: 'reboot' }));
  t.notRegex(JSON.stringify(findProblems(statusFacts(null, { facts }))), /reboot|"\\u001b/);
});
