// The bramble client that the benchmark uses. It is configured like the result of `connect`, but also exposes the
// number of datagrams sent.

import { SILENT_LOGGER } from '#core/base/ports.ts';
import { Client } from '#core/client/client.ts';
import { openClientEndpoint } from '#core/node/client-endpoint.ts';
import { nodeHost } from '#core/node/client-environment.ts';
import { nodeClock } from '#core/node/clock.ts';
import { nodeEntropy } from '#core/node/crypto.ts';
import type { Endpoint } from '#core/transport/interface.ts';

export interface CountedClient {
  readonly client: Client;
  datagrams(): number;
}

export function openEndpoint(servers: readonly string[], keyFile: string | null): Promise<Endpoint> {
  const security = keyFile === null ? { insecure: true } : { keyFile };
  return openClientEndpoint({ ...security, logger: SILENT_LOGGER, towards: servers });
}

export async function connectWithCounters(
  servers: readonly string[],
  keyFile: string | null,
  timeoutMs = 30_000,
): Promise<CountedClient> {
  const endpoint = await openEndpoint(servers, keyFile);
  const client = new Client({
    endpoint,
    clock: nodeClock,
    entropy: nodeEntropy,
    servers,
    host: nodeHost,
    timeoutMs,
  });
  return { client, datagrams: () => endpoint.counters.datagramsSent };
}
