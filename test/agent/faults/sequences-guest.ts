// Runs in user-mode Linux: one long sequence of tc faults, for sequences.system-soak.ts.

import { runSequence, startClusters } from './sequences.ts';

// Everything ends when the guest switches off.
const t = { teardown: () => {} };
const steps = await runSequence(t, await startClusters(t, 0), {
  backend: 'tc',
  seed: Number(process.env.SEED),
  steps: 40,
});
process.stdout.write(`\nRESULT ${JSON.stringify(steps)}\n`, () => process.exit(0));
