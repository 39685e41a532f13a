/**
 * The liveness simulation. The other simulations require progress after their faults have healed. This one requires it
 * while the faults last, within a bound that follows from the delays.
 */

import { type Run, Runner, type RunOptions, type Steps } from '../runner.ts';
import { slowDown, speedUp } from './conditions.ts';
import { missLastRenewal, moveClientAway, restartInTurns, voteSlowly } from './corners.ts';
import { boundMs, leaderStays, outlastFaults } from './lasting-faults.ts';
import { outlastLeaderChanges, outlastStalls } from './leader-changes.ts';
import { Stage } from './stage.ts';

/** Every step has its own deadline, and their sum is below this. */
const RUN_MS_MAX = 4 * 3_600_000;

/** A seed's last one or two digits select its script, so that a mutation test can run one script alone. */
const SCRIPTS: Readonly<Record<number, (stage: Stage) => Promise<void>>> = {
  7: outlastStalls,
  8: outlastLeaderChanges,
  9: outlastLeaderChanges,
  19: voteSlowly,
  29: moveClientAway,
  39: restartInTurns,
  49: missLastRenewal,
};

export function simulateLiveness(options: RunOptions): Steps<Run> {
  const runner = new Runner(options);
  return runner.run(runner.script(RUN_MS_MAX, () => runScript(new Stage(runner))));
}

async function runScript(stage: Stage): Promise<void> {
  const { cluster, runner } = stage;
  await form(stage);
  await (SCRIPTS[runner.seed % 100] ?? SCRIPTS[runner.seed % 10] ?? outlastFaults)(stage);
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
