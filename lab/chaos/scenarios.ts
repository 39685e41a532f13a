/** The scenarios of `bramble chaos`. Each defines one round, which the run repeats until its duration has elapsed. */

import { FAULT_KINDS, kindsWhere } from '../../core/base/fault-kinds.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import type { Stage, TimedFault } from './stage.ts';

export interface Scenario {
  readonly name: string;
  /** What happens and what must hold, for `--list`. */
  readonly summary: string;
  round(stage: Stage): Promise<void>;
}

const scenario = (name: string, summary: string, round: (stage: Stage) => Promise<void>): Scenario => ({
  name,
  summary,
  round,
});

export const SCENARIOS: readonly Scenario[] = [
  scenario(
    'paused-holder',
    'A lock holder is paused past its lease; its late append must be refused',
    (stage) => stage.pauseHolder(),
  ),
  scenario('lost-reply', 'Responses are lost, so a client retries; nothing may be applied twice', (stage) =>
    stage.loseReplies(),
  ),
  scenario(
    'leader-killed',
    'kill -9 of the leader; another server takes over, and the old leader rejoins',
    async (stage) => stage.runFault({ kind: 'kill', node: await stage.leader(), ttlSeconds: 3 }),
  ),
  scenario(
    'one-way-partition',
    'The leader can send but not receive, then receive but not send; it must step down',
    async (stage) => {
      for (const direction of ['in', 'out'] as const) {
        const node = await stage.leader();
        await stage.runFault({ kind: 'partition', node, direction, ttlSeconds: 3 });
        await stage.idle(500);
      }
    },
  ),
  scenario(
    'majority-lost',
    'A partition leaves no quorum; no write may be acknowledged until it heals',
    async (stage) => {
      const leader = await stage.leader();
      // With two of three servers cut off, the third is alone as well.
      const isolatedNodes = [leader, ...stage.otherNodes(leader)].slice(0, Math.ceil(stage.nodes.length / 2));
      await Promise.all(
        isolatedNodes.map((node) => stage.inject({ kind: 'partition', node, ttlSeconds: 4 })),
      );
      await stage.waitUntilEnded();
      await stage.waitUntilRecovered();
    },
  ),
  scenario('flaky-link', 'The leader’s links lose, delay and reorder datagrams', async (stage) => {
    const node = await stage.leader();
    await stage.runFault({ kind: 'loss', node, percent: 25, ttlSeconds: 3 });
    await stage.runFault({ kind: 'delay', node, delayMs: 40, jitterMs: 30, ttlSeconds: 3 });
    await stage.runFault({ kind: 'reorder', node, percent: 30, ttlSeconds: 3 });
  }),
  scenario(
    'slow-disk',
    'A follower’s disk is slow, which clients should not notice; then the leader’s disk stalls, and it transfers leadership',
    async (stage) => {
      const leader = await stage.leader();
      const [follower = leader] = stage.otherNodes(leader);
      await stage.runFault({ kind: 'slow-disk', node: follower, delayMs: 300, ttlSeconds: 3 });
      await stage.runFault({ kind: 'slow-disk', node: await stage.leader(), delayMs: 1_500, ttlSeconds: 4 });
    },
  ),
  scenario(
    'distant-member',
    'One follower is 250 ms away in each direction, and the leader is killed; writes must resume without it',
    async (stage) => {
      const leader = await stage.leader();
      const [node = leader] = stage.otherNodes(leader);
      await stage.killLeaderUnder([{ kind: 'delay', node, delayMs: 250 }]);
    },
  ),
  scenario(
    'slow-cards',
    'Every disk takes 700 ms longer per write, and the leader is killed; writes must resume without it',
    (stage) => stage.killLeaderUnder(stage.nodes.map((node) => ({ kind: 'slow-disk', node, delayMs: 700 }))),
  ),
  scenario(
    'full-disk',
    'The leader’s disk is full, then a follower’s; the other servers continue',
    async (stage) => {
      const leader = await stage.leader();
      await stage.runFault({ kind: 'full-disk', node: leader, ttlSeconds: 3 });
      const next = await stage.leader();
      const [follower = next] = stage.otherNodes(next);
      await stage.runFault({ kind: 'full-disk', node: follower, ttlSeconds: 3 });
    },
  ),
  scenario(
    'rolling-restart',
    'Each server in turn transfers leadership, stops and restarts',
    async (stage) => {
      for (const node of stage.nodes) {
        if (stage.nodes.length > 1 && (await stage.leader()) === node) await stage.transferLeadership();
        await stage.runFault({ kind: 'kill', node, ttlSeconds: 1 });
      }
    },
  ),
  scenario('random', 'Random faults of all kinds, up to three at a time', randomRound),
  scenario(
    'smoke',
    'One fault of each kind in sequence, then a lock holder that is paused past its lease',
    smokeRound,
  ),
];

const NETWORK_KINDS = kindsWhere(({ place }) => place === 'network');
const NON_NETWORK_KINDS = kindsWhere(({ place }) => place !== 'network');

async function randomRound(stage: Stage): Promise<void> {
  const { random, nodes } = stage;
  const leader = await stage.leader();
  const others = stage.otherNodes(leader);
  const targets = random.chance(0.6) ? [leader, ...others] : [...others, leader];
  for (const node of targets.slice(0, random.between(1, Math.min(3, nodes.length) + 1))) {
    await injectRandomFault(stage, node);
    await stage.idle(random.between(0, 1_000));
  }
  await stage.waitUntilEnded();
  await stage.waitUntilRecovered();
  await stage.idle(random.between(0, 1_000));
}

/** Draws again only after a refusal, so that a seed repeats its run on every cluster that refuses nothing. */
async function injectRandomFault(stage: Stage, node: string): Promise<void> {
  const { random } = stage;
  let kinds = [...NETWORK_KINDS, ...NON_NETWORK_KINDS];
  while (kinds.length > 0) {
    const kind = random.pick(kinds);
    const peer = random.chance(0.5) ? null : random.pick([...stage.otherNodes(node), null]);
    const direction = random.pick(['in', 'out', 'both'] as const);
    const link = NETWORK_KINDS.includes(kind) ? { peer, direction } : {};
    const ttlSeconds = random.between(1, 5);
    const measures = FAULT_KINDS[kind].measures(random.fraction());
    if (await stage.injectUnlessRefused({ kind, node, ...link, ...measures, ttlSeconds })) return;
    kinds = kinds.filter((other) => other !== kind);
  }
}

/** Every fault targets the leader, where it has the most impact. */
async function smokeRound(stage: Stage): Promise<void> {
  const runUnlessRefused = async (fault: TimedFault): Promise<void> => {
    if (!(await stage.injectUnlessRefused(fault))) return;
    await stage.waitUntilEnded();
    await stage.waitUntilRecovered();
  };
  for (const kind of NETWORK_KINDS) {
    const node = await stage.leader();
    const [peer = null] = stage.otherNodes(node);
    // A leader would hardly notice a partition from one follower alone.
    const linkAndTtl =
      kind === 'partition' ? { direction: 'in' as const, ttlSeconds: 2 } : { peer, ttlSeconds: 1 };
    await runUnlessRefused({ kind, node, ...linkAndTtl, ...FAULT_KINDS[kind].measures(0.5) });
  }
  for (const kind of NON_NETWORK_KINDS) {
    const node = await stage.leader();
    await runUnlessRefused({ kind, node, ...FAULT_KINDS[kind].measures(0.1), ttlSeconds: 2 });
  }
  await stage.pauseHolder();
}

/** @throws CommandError (wrong usage) if there is no scenario of that name */
export function scenarioNamed(name: string): Scenario {
  const found = SCENARIOS.find((item) => item.name === name);
  if (found !== undefined) return found;
  const names = SCENARIOS.map((item) => item.name).join(', ');
  throw wrongUsage(`bramble chaos: there is no scenario "${name}"; there are ${names}`);
}
