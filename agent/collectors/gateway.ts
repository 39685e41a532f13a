/** Fetches the metrics of the node's gateway. The status endpoint returns only numbers and needs no token. */

import { get as getPlain, type IncomingMessage } from 'node:http';
import { get as getSecure } from 'node:https';
import { StatusMetrics } from './status-metrics.ts';

const RESPONSE_TIMEOUT_MS = 2_000;

/** Returns the gateway's metrics since it started, or null if it does not respond. */
export async function fetchGatewayMetrics(url: string): Promise<StatusMetrics | null> {
  try {
    const { numbers } = JSON.parse(await read(`${url}/v1/status`)) as { numbers: Record<string, number> };
    return new StatusMetrics({ metrics: Object.entries(numbers).map(([name, value]) => ({ name, value })) });
  } catch {
    return null;
  }
}

function read(url: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const onResponse = (response: IncomingMessage): void => {
      let text = '';
      response.setEncoding('utf8').on('data', (part: string) => {
        text += part;
      });
      response.on('end', () => resolve(text)).on('error', reject);
    };
    const options = { signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS) };
    // The certificate is issued for the gateway's public name, not for this address. The request carries no secret.
    const request = url.startsWith('https:')
      ? getSecure(url, { ...options, rejectUnauthorized: false }, onResponse)
      : getPlain(url, options, onResponse);
    request.on('error', reject);
  });
}
