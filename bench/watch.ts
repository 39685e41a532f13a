// Begins a write to bramble every 10 ms without waiting for earlier ones. For each acknowledged write it prints when
// the write began and when its answer came, in milliseconds of the wall clock.

import { connectCounted } from './client.ts';
import type { Target } from './works.ts';

const { servers, keyFile } = JSON.parse(process.argv.at(-1) ?? '') as Target;
const { client } = await connectCounted(servers, keyFile);
const beginning = setInterval(() => {
  const begun = Date.now();
  client.kv.put('watch', 'x').then(
    () => process.stdout.write(`${begun} ${Date.now()}\n`),
    () => {},
  );
}, 10);
// Close the session now, so that it does not linger for half a minute.
process.once('SIGTERM', async () => {
  clearInterval(beginning);
  await client.close();
  process.exit(0);
});
