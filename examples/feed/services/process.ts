/** Process lifecycle shared by all components: connecting to the cluster and shutting down. */

import process from 'node:process';
import { type Client, connect } from 'bramble';

/** Connects with the same environment variables as the `bramble` command. */
export function connectToCluster(): Promise<Client> {
  const { BRAMBLE_SERVERS = '127.0.0.1:7700', BRAMBLE_KEY_FILE, BRAMBLE_INSECURE } = process.env;
  const access = BRAMBLE_INSECURE === '1' ? { insecure: true } : { keyFile: BRAMBLE_KEY_FILE };
  // The timeout is well below the RPC deadline, so that callers have time to retry on another process.
  return connect({ servers: BRAMBLE_SERVERS.split(','), timeoutMs: 3_000, ...access });
}

const stop = new AbortController();

/** Aborts on Ctrl-C, on SIGTERM, or when the parent process exits. */
export const stopped: AbortSignal = stop.signal;

for (const event of ['SIGINT', 'SIGTERM', 'disconnect'] as const) process.once(event, () => stop.abort());
// Force an exit after the grace period.
stopped.addEventListener('abort', () => setTimeout(() => process.exit(), 2_000).unref());

/** Exits the process. Its supervisor restarts it, and it reloads its state from the cluster. */
export function fail(error: unknown): void {
  if (stopped.aborted) return;
  process.stderr.write(`${error instanceof Error ? error.stack : error}\n`);
  process.exit(1);
}
