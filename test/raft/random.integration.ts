// Random runs of a small cluster. Whatever the network and the disks do, committed entries stay and keep their order.

import test from 'ava';
import { scale } from '../support/scale.ts';
import { Network } from './network.ts';

function randomRun(seed: number): { committed: number; leaders: number } {
  const names = seed % 3 === 0 ? ['a', 'b', 'c', 'd', 'e'] : ['a', 'b', 'c'];
  const network = new Network(seed, names);
  const { prng, down } = network;
  network.faults = {
    loss: prng.fraction() * 0.2,
    duplicate: prng.fraction() * 0.1,
    delayMs: prng.between(0, 30),
  };
  for (const name of names) network.diskLagMs.set(name, prng.between(0, 40));
  for (let round = 0; round < 150; round++) {
    const victim = prng.pick(names);
    const dice = prng.fraction();
    if (dice < 0.06 && down.size < Math.floor(names.length / 2)) down.add(victim);
    else if (dice < 0.15 && down.has(victim)) network.restart(victim);
    else if (dice < 0.2) network.cut.add(`${victim}>${prng.pick(names)}`);
    else if (dice < 0.3) network.cut.clear();
    else if (dice < 0.33 && network.leader)
      network.raft(network.leader).transferTo(victim, network.now, { atOnce: prng.chance(0.5) });
    for (let count = prng.between(0, 5); count > 0 && network.leader; count--)
      network.propose(network.leader, `${round}/${count}`);
    for (let ms = prng.between(1, 40); ms > 0; ms--) network.step();
  }
  network.cut.clear();
  network.faults = { loss: 0, duplicate: 0, delayMs: 2 };
  for (const name of down) network.restart(name);
  // A partitioned leader may still accept the first proposal, so the test retries it.
  let index = Number.POSITIVE_INFINITY;
  let proposedAt = Number.NEGATIVE_INFINITY;
  network.until(() => {
    if (network.isServing && network.now - proposedAt > 1_000) {
      const proposed = network.propose(network.leader!, 'last');
      if (typeof proposed === 'number') index = proposed;
      proposedAt = network.now;
    }
    return names.every((name) => (network.appliedIndexes.get(name) ?? 0) >= index);
  }, `everybody applies entry ${index}, seed ${seed}`);
  return { committed: network.committed.size, leaders: network.leaders.size };
}

test('Raft: random crashes, partitions, packet loss and slow disks never change committed entries, and the cluster recovers', (t) => {
  let committed = 0;
  let leaders = 0;
  for (let seed = 1; seed <= scale(1_000); seed++) {
    const run = randomRun(seed);
    committed += run.committed;
    leaders += run.leaders;
  }
  t.log(`${scale(1_000)} runs: ${committed} entries committed under ${leaders} leaders`);
  t.true(committed > 0 && leaders > scale(1_000));
});
