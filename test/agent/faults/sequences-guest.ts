// Runs in user-mode Linux, for sequences.system-soak.ts: checks that the servers measure tc faults, and then runs a
// sequence of them.

import { rejects, strictEqual } from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { KernelNetwork, type Way } from '../../support/kernel-network.ts';
import { eventually } from '../../support/processes.ts';
import { runSequence } from './sequences.ts';

// Everything ends when the guest switches off.
const t = { teardown: () => {} };
// Each process is costly here, so netem-guest.ts checks a second cluster, without any.
const network = await KernelNetwork.start(t, {
  agents: [1, 2, 3],
  wildcardNode: 2,
  program: [process.env.PROGRAM!],
});
const link = { peer: 'n2', direction: 'out', ttlSeconds: 3_600 };

/** Waits until n2 measures more on its link to n1 than n3 does, by at least `excess`. */
function measured(name: keyof Way, excess: number): Promise<void> {
  return eventually(async () => {
    await sleep(500);
    return (await network.way(2, 1))[name] - (await network.way(3, 1))[name] >= excess;
  }, `n2 measures ${name}`);
}

for (const fault of [
  { kind: 'delay', delayMs: 1_000 },
  { kind: 'duplicate', percent: 30 },
  { kind: 'reorder', percent: 20 },
  { kind: 'corrupt', percent: 30 },
])
  strictEqual((await network.add({ ...fault, ...link })).hand, 'tc');
await measured('roundTripMs', 250);
for (const name of ['duplicated', 'reordered', 'lost'] as const) await measured(name, 5);
await network.clear();

network.inside('tc', 'qdisc', 'add', 'dev', 'eth0', 'root', 'handle', '5:', 'pfifo');
await rejects(network.add({ kind: 'delay', delayMs: 1, ...link }), /that bramble did not create/);
network.inside('tc', 'qdisc', 'del', 'dev', 'eth0', 'root', 'handle', '5:');

const steps = await runSequence(t, [network], { backend: 'tc', seed: Number(process.env.SEED), rounds: 2 });
process.stdout.write(`\nRESULT ${JSON.stringify(steps)}\n`, () => process.exit(0));
