/**
 * The liveness simulation. The other simulations require progress after their faults have healed. This one requires it
 * while the faults last, within a bound that follows from the delays.
 */

import { SNAPSHOT_AFTER_ENTRIES } from '../../core/base/limits.ts';
import { Prng } from '../../core/base/prng.ts';
import { type Run, Runner, type RunOptions, type Steps } from '../runner.ts';
import { boundIdleTraffic, failOverAfterStalls, failOverWithAdvisedTtl } from './bounds.ts';
import { slowDown, speedUp } from './conditions.ts';
import {
  abandonEphemeralKey,
  delayActivityPastRestart,
  failOverWhenFastAgain,
  fillDisk,
  missLastRenewal,
  moveClientAway,
  restartInTurns,
  voteSlowly,
  writeOnEquallySlowDisks,
} from './corners.ts';
import { boundMs, leaderStays, outlastFaults } from './lasting-faults.ts';
import { outlastLeaderChanges, outlastStalls } from './leader-changes.ts';
import {
  campaignWithOutdatedLog,
  delayFirstAttempt,
  inheritUncommittedEntries,
  mixSemaphoreLimits,
  overtakeAcquire,
  overwriteConfiguration,
} from './races.ts';
import { Stage } from './stage.ts';

/** Every step has its own deadline, and their sum is below this. */
const RUN_MS_MAX = 4 * 3_600_000;

/** Each script, and its share of a hundred seeds. */
const SCRIPTS = {
  'lasting-faults': [42, outlastFaults],
  'advised-ttl': [14, failOverWithAdvisedTtl],
  'leader-changes': [16, outlastLeaderChanges],
  stalls: [7, outlastStalls],
  'failover-after-stalls': [4, failOverAfterStalls],
  'idle-traffic': [2, boundIdleTraffic],
  'slow-votes': [1, voteSlowly],
  'distant-client': [1, moveClientAway],
  'restarts-in-turn': [1, restartInTurns],
  'missed-renewal': [1, missLastRenewal],
  'delayed-activity': [1, delayActivityPastRestart],
  'equally-slow-disks': [1, writeOnEquallySlowDisks],
  'fast-again': [1, failOverWhenFastAgain],
  'delayed-write': [1, delayFirstAttempt],
  'overtaken-acquire': [1, overtakeAcquire],
  'semaphore-limits': [1, mixSemaphoreLimits],
  'overwritten-change': [1, overwriteConfiguration],
  'outdated-candidate': [1, campaignWithOutdatedLog],
  'inherited-entries': [1, inheritUncommittedEntries],
  'full-disk': [1, fillDisk],
  'dead-holder': [1, abandonEphemeralKey],
} satisfies Record<string, [number, (stage: Stage) => Promise<void>]>;

type ScriptName = keyof typeof SCRIPTS;

/** `mixed-releases` is no script. It lets `idle-traffic` roll a member back. */
export const SCRIPT_NAMES = [...(Object.keys(SCRIPTS) as ScriptName[]), 'mixed-releases'] as const;

function chooseScript({ seed, scenarios = [] }: RunOptions): ScriptName {
  const [named, ...others] = scenarios.filter((name) => name !== 'mixed-releases');
  if (others.length > 0 || (named !== undefined && !Object.hasOwn(SCRIPTS, named)))
    throw new Error(`a liveness run has one of the scenarios ${Object.keys(SCRIPTS).join(', ')}`);
  const shares = Object.entries(SCRIPTS).flatMap(([name, [share]]) => Array<string>(share).fill(name));
  const drawn = scenarios.length > 0 ? 'idle-traffic' : new Prng(seed).fork().fork().pick(shares);
  return (named ?? drawn) as ScriptName;
}

export function simulateLiveness(options: RunOptions): Steps<Run> {
  const runner = new Runner(options);
  const name = chooseScript(options);
  return runner.run(runner.script(RUN_MS_MAX, () => runScript(new Stage(runner, options.releases), name)));
}

async function runScript(stage: Stage, name: ScriptName): Promise<void> {
  const { cluster, runner } = stage;
  runner.log?.(`scenario ${name}`);
  // The failover bound has no term for the syncs of a snapshot, which real servers take rarely.
  if (name === 'advised-ttl')
    for (const server of cluster.servers) server.snapshotAfterEntries = SNAPSHOT_AFTER_ENTRIES;
  await form(stage);
  await SCRIPTS[name][1](stage);
  runner.results.leaders = cluster.terms.size;
  runner.results.entries = Math.max(...cluster.servers.map(({ server }) => server?.inside.appliedIndex ?? 0));
}

/** Starts a client that knows one server, and then the servers, in some runs seconds apart or with slow links. */
async function form(stage: Stage): Promise<void> {
  const { prng, cluster } = stage;
  const slowness = prng.chance(0.1) ? slowDown(stage) : { roundTripMs: 0, syncMs: 0, loss: 0 };
  const { client } = stage.connect({ servers: [prng.pick(cluster.servers).address], timeoutMs: 3_600_000 });
  const written = stage.retry(() => client.kv.put('early', 'value'));
  const apartMs = prng.pick([0, 0, 5_000]);
  for (const server of cluster.servers) {
    await stage.pause(apartMs);
    server.start();
  }
  await stage.require('a client that started before the cluster writes', 2 * boundMs(slowness), written);
  speedUp(stage);
  await client.close();
  await stage.until(() => cluster.servers.every(({ server }) => server?.inside.raft.hasServingLeader));
  await leaderStays(stage, slowness.roundTripMs + slowness.syncMs + 100);
}
