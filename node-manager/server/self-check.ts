/**
 * A server's health check: pings its own address, which tests the socket, the encryption keys and the event loop
 * without depending on other servers.
 */

import type { Client } from '../../core/index.ts';
import { parseAddress } from '../../core/transport/address.ts';
import type { ServerConfig } from './server-config.ts';

const TIMEOUT_MS = 10_000;

/** Resolves to a description of the problem, or to null if healthy. `address` is the listen address. */
export async function checkServer(
  config: Pick<ServerConfig, 'keyFile' | 'insecure'>,
  address: string,
): Promise<string | null> {
  try {
    await queryServer(config, connectableAddress(address), TIMEOUT_MS, (client) => client.ping());
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

/** Calls `query` with a client of one server, which has this server's key. */
export async function queryServer<T>(
  { keyFile }: Pick<ServerConfig, 'keyFile'>,
  address: string,
  timeoutMs: number,
  query: (client: Client) => Promise<T>,
): Promise<T> {
  const { connect } = await import('../../core/index.ts');
  const security = keyFile === null ? { insecure: true } : { keyFile };
  await using client = await connect({ servers: [address], timeoutMs, ...security });
  return await query(client);
}

/** Maps a wildcard listen address to the loopback address. */
export function connectableAddress(address: string): string {
  const parsed = parseAddress(address);
  if (parsed?.host === '0.0.0.0') return `127.0.0.1:${parsed.port}`;
  if (parsed?.host === '::') return `[::1]:${parsed.port}`;
  return address;
}
