/** Process lifecycle shared by all components: connecting to the cluster and shutting down. */

import process from 'node:process';
import { type Client, connect } from 'bramble';

/** Reads BRAMBLE_SERVERS. The timeout is well below the RPC deadline, so that callers can retry on another process. */
export const connectToCluster = (): Promise<Client> => connect({ timeoutMs: 3_000 });

const stop = new AbortController();

/** Aborts on Ctrl-C, on SIGTERM, or when the parent process exits. */
export const stopSignal: AbortSignal = stop.signal;

for (const event of ['SIGINT', 'SIGTERM', 'disconnect'] as const) process.once(event, () => stop.abort());
// Force an exit after the grace period.
stopSignal.addEventListener('abort', () => setTimeout(() => process.exit(), 2_000).unref());

/** Exits the process. Its supervisor restarts it, and it reloads its state from the cluster. */
export function fail(error: unknown): void {
  if (stopSignal.aborted) return;
  process.stderr.write(`${error instanceof Error ? error.stack : error}\n`);
  process.exit(1);
}
