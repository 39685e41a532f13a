/**
 * A server's health check: pings its own address, which tests the socket, the encryption keys and the event loop
 * without depending on other servers.
 */

import { parseAddress } from '../../core/transport/address.ts';
import type { ServerConfig } from './server-config.ts';

const TIMEOUT_MS = 10_000;

/** Resolves to a description of the problem, or to null if healthy. `address` is the listen address. */
export async function checkServer(
  config: Pick<ServerConfig, 'keyFile' | 'insecure'>,
  address: string,
): Promise<string | null> {
  const { connect } = await import('../../core/index.ts');
  const security = config.keyFile === null ? { insecure: true } : { keyFile: config.keyFile };
  try {
    const client = await connect({
      servers: [connectableAddress(address)],
      timeoutMs: TIMEOUT_MS,
      ...security,
    });
    try {
      await client.ping();
      return null;
    } finally {
      await client.close();
    }
  } catch (error) {
    return (error as Error).message;
  }
}

/** Maps a wildcard listen address to the loopback address. */
export function connectableAddress(address: string): string {
  const parsed = parseAddress(address);
  if (parsed?.host === '0.0.0.0') return `127.0.0.1:${parsed.port}`;
  if (parsed?.host === '::') return `[::1]:${parsed.port}`;
  return address;
}
