/** GET requests of a running agent. `fetch` would keep a second HTTP parser in memory, compiled from WebAssembly. */

import { get as getPlain, type IncomingMessage } from 'node:http';
import { get as getSecure } from 'node:https';

const REDIRECT_STATUSES = [301, 302, 303, 307, 308];
/** The limit of the Fetch standard. */
const REDIRECTS_MAX = 20;

export interface GetResponse {
  readonly status: number;
  /** Null unless the status is a success. */
  readonly body: AsyncIterable<Uint8Array> | null;
}

/** Follows redirects, and sends `headers` only to the origin of `url`. The timeout includes reading the body. */
export async function get(
  url: string,
  timeoutMs: number,
  headers: Readonly<Record<string, string>> = {},
): Promise<GetResponse> {
  const deadline = performance.now() + timeoutMs;
  let target = new URL(url);
  const { origin } = target;
  for (let redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = { headers: target.origin === origin ? headers : {} };
      const request = (target.protocol === 'https:' ? getSecure : getPlain)(target, options, resolve);
      // An abort signal would fire after the response too, which wakes the process and builds an error.
      const abort = () => request.destroy(new Error('The operation was aborted'));
      const timer = setTimeout(abort, Math.max(1, Math.ceil(deadline - performance.now()))).unref();
      request.on('error', reject).on('close', () => clearTimeout(timer));
    });
    const status = response.statusCode ?? 0;
    if (status < 300) return { status, body: response };
    response.destroy();
    const { location } = response.headers;
    if (location === undefined || !REDIRECT_STATUSES.includes(status)) return { status, body: null };
    target = new URL(location, target);
  }
  throw new Error(`more than ${REDIRECTS_MAX} redirects`);
}
