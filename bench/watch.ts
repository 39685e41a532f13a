// Starts a write to bramble every 10 ms without waiting for earlier ones. For each acknowledged write, it prints the
// start and response times in wall-clock milliseconds.

import { connectWithCounters } from './client.ts';
import type { Target } from './workloads.ts';

const { servers, keyFile } = JSON.parse(process.argv.at(-1) ?? '') as Target;
const { client } = await connectWithCounters(servers, keyFile);
// A process that is really stopped would take its pause for a round trip, and then retransmit slowly.
let isPaused = false;
for (const signal of ['SIGTSTP', 'SIGCONT']) process.on(signal, () => (isPaused = signal === 'SIGTSTP'));
const timer = setInterval(() => {
  if (isPaused) return;
  const startedAt = Date.now();
  client.kv.put('watch', 'x').then(
    () => process.stdout.write(`${startedAt} ${Date.now()}\n`),
    () => {},
  );
}, 10);
// Close the session now, so that it does not linger for half a minute.
process.once('SIGTERM', async () => {
  clearInterval(timer);
  await client.close();
  process.exit(0);
});
