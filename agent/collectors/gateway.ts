/** Requests to the node's gateway. Its metrics need no token. */

import { type ClientRequest, type RequestOptions, request as requestPlain } from 'node:http';
import { request as requestSecure } from 'node:https';
import { json } from 'node:stream/consumers';
import { isLocalAddress } from '../../http/local-addresses.ts';
import type { RecipeMetrics } from './recipe-metrics.ts';
import { StatusMetrics } from './status-metrics.ts';

const RESPONSE_TIMEOUT_MS = 2_000;
const RECIPES_TIMEOUT_MS = 30_000;

/**
 * A certificate is issued for the gateway's public name, so it is not verified for an address of this machine, where
 * the request never reaches the network.
 */
export function requestGateway(url: string, options: RequestOptions): ClientRequest {
  const { protocol, hostname } = new URL(url);
  if (protocol === 'http:') return requestPlain(url, options);
  return requestSecure(url, { rejectUnauthorized: !isLocalAddress(hostname), ...options });
}

/** Returns the gateway's metrics since it started, or null if it does not respond. */
export async function fetchGatewayMetrics(url: string): Promise<StatusMetrics | null> {
  const status = await read<{ numbers?: Record<string, number> }>(url, '/v1/status');
  if (!status?.numbers) return null;
  return new StatusMetrics({
    metrics: Object.entries(status.numbers).map(([name, value]) => ({ name, value })),
  });
}

/** Null if the gateway cannot provide them. */
export const fetchRecipeMetrics = (url: string): Promise<RecipeMetrics | null> =>
  read(url, '/v1/recipe-metrics', RECIPES_TIMEOUT_MS);

function read<T>(url: string, path: string, timeoutMs = RESPONSE_TIMEOUT_MS): Promise<T | null> {
  // The request carries no secret, so any certificate will do.
  const options = { path, rejectUnauthorized: false };
  return new Promise((resolve) => {
    const request = requestGateway(url, options);
    // An abort signal would fire after the response too, which wakes the process and builds an error.
    const timer = setTimeout(() => request.destroy(new Error('timed out')), timeoutMs).unref();
    request
      .on('close', () => clearTimeout(timer))
      .on('response', async (response) => {
        const body = await json(response).catch(() => null);
        resolve(response.statusCode === 200 ? (body as T) : null);
      })
      .on('error', () => resolve(null))
      .end();
  });
}
