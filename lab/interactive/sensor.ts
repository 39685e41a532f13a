/** A made-up greenhouse sensor, so that the console's Logs page has values to plot from the start. */

import { setTimeout as sleep } from 'node:timers/promises';
import { BrambleError, type Client, RefusedError } from 'bramble';
import { type Access, connectTo } from '../clients/access.ts';

/** Outside the prefix `lab-`, whose logs the workload deletes. */
const LOG = 'demo-greenhouse';
const KEEP_BYTES = 4_000_000;
const INTERVAL_MS = 5_000;
const REQUEST_TIMEOUT_MS = 4_000;

/** A new log begins with this many readings, one for each five minutes. They have an outage, and a door that was open once. */
const PAST = { count: 576, intervalMs: 300_000, gap: [190, 230], spike: 420 } as const;

/** Warm and dry in the afternoon, with some weather on top. */
function readingAt(timeMs: number, draughtCelsius = 0): string {
  const hours = timeMs / 3_600_000 - new Date(timeMs).getTimezoneOffset() / 60;
  const warmth = Math.sin(((hours - 9) * Math.PI) / 12) + 0.15 * Math.sin(hours * 1.7) + 0.04 * Math.random();
  return JSON.stringify({
    celsius: Math.round(10 * (20 + 5 * warmth - draughtCelsius)) / 10,
    humidity: Math.round(65 - 15 * warmth),
  });
}

/** Creates the log with its past, unless it has had records. */
async function fillLog(client: Client): Promise<void> {
  await client.logs.create(LOG, { keep: { bytes: KEEP_BYTES } }).catch((error: unknown) => {
    if (!(error instanceof RefusedError && error.reason === 'log-exists')) throw error;
  });
  if ((await client.read(LOG, { limit: 0 })).count > 0) return;
  const { count, intervalMs, gap, spike } = PAST;
  const startMs = Date.now() - count * intervalMs;
  const records = Array.from({ length: count }, (_, at) => {
    const time = startMs + at * intervalMs;
    return { data: readingAt(time, at === spike ? 12 : 0), time };
  });
  await client.appendAll(LOG, records.toSpliced(gap[0], gap[1] - gap[0]), { onTimesDropped: () => {} });
}

/** Resolves when `stop` has aborted. A reading during an outage is lost, so that the plot shows a gap there. */
export async function runSensor(access: Access, stop: AbortSignal): Promise<void> {
  await using client = await connectTo(access, REQUEST_TIMEOUT_MS);
  for (let hasLog = false; !stop.aborted; await sleep(INTERVAL_MS, null, { signal: stop }).catch(() => {})) {
    try {
      if (!hasLog) await fillLog(client);
      await client.append(LOG, readingAt(Date.now()));
      hasLog = true;
    } catch (error) {
      if (!(error instanceof BrambleError)) throw error;
      // A user may have deleted the log.
      hasLog = false;
    }
  }
}
