/**
 * Serves the console (`/`) and the playground (`/playground`). Each is one HTML document with its script and styles
 * inline. A release embeds both; a checkout builds each on first use.
 */

import { gunzipSync } from 'node:zlib';
import { pageHeaders } from '../http/html-page.ts';
import { ApiProblem } from '../http/problem.ts';
import { checkoutPage } from './checkout.ts';
import { embeddedPage, type PageName } from './embedded.ts';

export interface PageResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

interface Page {
  readonly headers: Readonly<Record<string, string>>;
  readonly html: Uint8Array;
  readonly gzipped: Uint8Array;
}

/** Additions to the Content Security Policy. */
const EXTRA_POLICY: Readonly<Record<PageName, Readonly<Record<string, string>>>> = {
  console: {},
  // The worker is created from an inline script.
  playground: { 'worker-src': 'blob:' },
};

const pages = new Map<PageName, Promise<Page>>();

async function loadPage(name: PageName): Promise<Page> {
  const gzipped =
    embeddedPage(name) ??
    (await checkoutPage(name).catch((error: Error) => {
      // The next request retries the build.
      pages.delete(name);
      throw new ApiProblem(
        503,
        `no-${name}`,
        `Cannot build the ${name}: ${error.message}. Run npm ci in the checkout`,
      );
    }));
  const html = gunzipSync(gzipped);
  return { headers: pageHeaders(html.toString('utf8'), EXTRA_POLICY[name]), html, gzipped };
}

async function servePage(name: PageName, acceptEncoding: string): Promise<PageResponse> {
  const loading = pages.get(name) ?? loadPage(name);
  pages.set(name, loading);
  const page = await loading;
  const acceptsGzip = /\bgzip\b(?!;q=0\b)/.test(acceptEncoding);
  const body = acceptsGzip ? page.gzipped : page.html;
  const headers = {
    ...page.headers,
    vary: 'accept-encoding',
    ...(acceptsGzip ? { 'content-encoding': 'gzip' } : {}),
  };
  return { status: 200, headers, body };
}

export const consolePage = (acceptEncoding = ''): Promise<PageResponse> =>
  servePage('console', acceptEncoding);
export const playgroundPage = (acceptEncoding = ''): Promise<PageResponse> =>
  servePage('playground', acceptEncoding);
