/** Two of five servers freeze in turn, as boards do that swap. The leadership must settle on a healthy server. */

import type { LoadStage } from './stage.ts';

const FREEZES = 14;
const FREEZE_MS = 1_500;
/** Each weak server may lead once, and one of them again before the others have seen it freeze twice. */
const CHANGES_MAX = 3;

export async function freezeInTurn(stage: LoadStage): Promise<void> {
  const { cluster, prng, runner } = stage;
  // The first two names win every tie that is broken by name.
  const first = prng.chance(0.5) ? 0 : prng.between(0, cluster.servers.length - 1);
  const weak = cluster.servers.slice(first, first + 2);
  await stage.form(weak);
  const client = stage.newClient();
  void stage.repeat(() => client.kv.put('key', 'value').then(() => stage.pause(1_000)));
  let [leader, changes] = [cluster.leader, 0];
  for (let count = 0; count < FREEZES; count++) {
    await stage.pause(4_000);
    const { life, node } = weak[count % 2]!;
    stage.recordFault('pause', node);
    life!.paused = true;
    await stage.pause(FREEZE_MS);
    runner.events.resume(life!);
    await stage.pause(500);
    await stage.until(() => cluster.leader !== null);
    if (cluster.leader !== leader) changes += 1;
    leader = cluster.leader;
  }
  stage.atMost('leader changes', changes, CHANGES_MAX);
  stage.atMost('weak leaders at the end', weak.filter((server) => server === leader).length, 0);
}
