/** CORS (Fetch standard): web pages may use the gateway only from its own origin or from those in `--allow-origin`. */

import type { Headers, Request } from '../http/messages.ts';
import { problem } from '../http/problem.ts';
import { quoteInput } from '../http/validation.ts';

const EXPOSED_HEADERS =
  'ETag, Location, Retry-After, Allow, WWW-Authenticate, Bramble-Revision, Bramble-Cursor, Bramble-After, Bramble-Untimed';

/** Returns an origin's host and port in the form of a `Host` header, or null if it is not an HTTP origin. */
function hostOf(origin: string): string | null {
  return /^https?:\/\/([^/]+)$/i.exec(origin)?.[1]?.toLowerCase() ?? null;
}

export class Origins {
  readonly #allowedOrigins: readonly string[];
  readonly #isProxyName: (host: string) => boolean;

  /** `allowed` may contain `*`. `isProxyName` tells whether a proxy may serve the gateway under a host name. */
  constructor(allowedOrigins: readonly string[], isProxyName: (host: string) => boolean) {
    this.#allowedOrigins = allowedOrigins;
    this.#isProxyName = isProxyName;
  }

  /** Throws if the browser's headers show that the request comes from a page that may not use the gateway. */
  check({ headers, host }: Pick<Request, 'headers' | 'host'>): void {
    const { origin, 'sec-fetch-site': site } = headers;
    if (origin === undefined) {
      if (site === undefined || site === 'same-origin' || site === 'none') return;
      throw problem('foreign-origin', 'A web page of another site may neither read nor write here');
    }
    const pageHost = hostOf(origin);
    if (this.#isAllowed(origin) || (pageHost !== null && pageHost === host?.toLowerCase())) return;
    // A proxy may replace Host. A page can set neither of these headers without a preflight, which it would fail.
    const forwardedHost = String(headers['x-forwarded-host']).split(',')[0]?.trim().toLowerCase();
    const isSameOrigin = site === undefined ? pageHost === forwardedHost : site === 'same-origin';
    if (pageHost !== null && isSameOrigin && this.#isProxyName(pageHost)) return;
    const advice = 'start the gateway with --allow-origin to allow it';
    throw problem(
      'foreign-origin',
      `A web page of ${quoteInput(origin)} may neither read nor write here; ${advice}`,
    );
  }

  responseHeaders({ origin }: Request['headers']): Headers {
    if (this.#allowedOrigins.length === 0) return {};
    if (origin === undefined || !this.#isAllowed(origin)) return { vary: 'Origin' };
    // Only explicitly listed origins may use the browser's stored credentials.
    const allowOrigin: Headers = this.#allowedOrigins.includes(origin)
      ? { 'access-control-allow-origin': origin, 'access-control-allow-credentials': 'true' }
      : { 'access-control-allow-origin': '*' };
    return { vary: 'Origin', 'access-control-expose-headers': EXPOSED_HEADERS, ...allowOrigin };
  }

  preflightHeaders(headers: Request['headers'], methods: string): Headers {
    if (headers.origin === undefined || !this.#isAllowed(headers.origin)) return {};
    return {
      'access-control-allow-methods': methods,
      'access-control-allow-headers': headers['access-control-request-headers'] ?? 'Authorization',
      'access-control-max-age': '600',
    };
  }

  #isAllowed(origin: string): boolean {
    return this.#allowedOrigins.includes(origin) || this.#allowedOrigins.includes('*');
  }
}
