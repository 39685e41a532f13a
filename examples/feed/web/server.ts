/** The site's HTTP server: parses requests, and sends pages, redirects and server-sent events. */

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Event, Reply, Site, Visit } from './site.ts';

const FORM_BYTES_MAX = 16_384;
/** The interval between heartbeats on an event stream, which keep proxies from closing an idle connection. */
const HEARTBEAT_MS = 15_000;
/** The maximum lifetime of a stream. Reconnecting renews the session. */
const STREAM_LIFETIME_MS = 600_000;

const STATIC_FILES = new Map([
  ['/style.css', { type: 'text/css', data: readFileSync(join(import.meta.dirname, 'style.css')) }],
  ['/live.js', { type: 'text/javascript', data: readFileSync(join(import.meta.dirname, 'live.js')) }],
]);

/** A hash of the static files. */
export const ASSET_VERSION = [...STATIC_FILES.values()]
  .reduce((hash, { data }) => hash.update(data), createHash('sha256'))
  .digest('hex')
  .slice(0, 12);

const SECURITY_HEADERS = {
  // Blocks third-party scripts and forms, even if one is injected into a page.
  'content-security-policy':
    "default-src 'self'; img-src 'self' data:; frame-ancestors 'none'; base-uri 'none'",
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
};

export interface ServerOptions {
  /** Whether a reverse proxy passes the client's address in X-Forwarded-For. */
  readonly isBehindProxy: boolean;
  /** Whether browsers reach the site only over HTTPS, so that cookies can have the Secure flag. */
  readonly isSecure: boolean;
}

export function serveSite(site: Site, options: ServerOptions): Server {
  return createServer(async (request, response) => {
    try {
      const { pathname } = new URL(request.url ?? '/', 'http://site');
      const file = STATIC_FILES.get(pathname);
      if (file !== undefined) {
        response.writeHead(200, {
          ...SECURITY_HEADERS,
          'content-type': file.type,
          'cache-control': 'max-age=86400',
        });
        response.end(file.data);
      } else if (pathname === '/health') response.end('here\n');
      else if (Number(request.headers['content-length'] ?? 0) > FORM_BYTES_MAX) response.writeHead(413).end();
      else
        await sendReply(response, await site.handle(await parseRequest(request, response, options)), options);
    } catch (error) {
      process.stderr.write(`${error instanceof Error ? error.stack : error}\n`);
      if (response.headersSent) response.destroy();
      else response.writeHead(500, { 'content-type': 'text/plain' }).end('An internal error occurred.\n');
    }
  });
}

async function parseRequest(
  request: IncomingMessage,
  response: ServerResponse,
  { isBehindProxy }: ServerOptions,
): Promise<Visit> {
  const url = new URL(request.url ?? '/', 'http://site');
  const disconnect = new AbortController();
  response.on('close', () => disconnect.abort());
  const pairs = (request.headers.cookie ?? '')
    .split('; ')
    .map((pair) => pair.split('=', 2) as [string, string]);
  const forwarded = String(request.headers['x-forwarded-for'] ?? '').split(', ');
  return {
    request: `${request.method} ${url.pathname}`,
    query: url.searchParams,
    form: new URLSearchParams(request.method === 'POST' ? await text(request) : ''),
    cookies: new Map(pairs),
    // Trust only the last entry, which the proxy added. A client can forge the others.
    address: (isBehindProxy && forwarded.at(-1)) || (request.socket.remoteAddress ?? ''),
    lastEventId: request.headers['last-event-id'] as string | undefined,
    signal: disconnect.signal,
  };
}

async function sendReply(response: ServerResponse, reply: Reply, { isSecure }: ServerOptions): Promise<void> {
  const { status, page, redirectTo, events, cookies = {} } = reply;
  const flags = `Path=/; HttpOnly; SameSite=Lax${isSecure ? '; Secure' : ''}`;
  const headers = {
    ...SECURITY_HEADERS,
    'cache-control': 'no-store',
    'set-cookie': Object.entries(cookies).map(([name, token]) => `${name}=${token}; ${flags}`),
  };
  if (events !== undefined) await stream(response, headers, events);
  else if (redirectTo !== undefined) response.writeHead(303, { ...headers, location: redirectTo }).end();
  else
    response
      .writeHead(status ?? 200, { ...headers, 'content-type': 'text/html; charset=utf-8' })
      .end(page?.text);
}

/** Sends server-sent events. If a service dies, the stream ends and the browser resumes from its last event. */
async function stream(
  response: ServerResponse,
  headers: Record<string, string | string[]>,
  events: AsyncIterable<Event>,
): Promise<void> {
  response.writeHead(200, { ...headers, 'content-type': 'text/event-stream' });
  response.write('retry: 500\n\n');
  const heartbeat = setInterval(() => response.write(': \n\n'), HEARTBEAT_MS);
  const lifetimeTimer = setTimeout(() => response.destroy(), STREAM_LIFETIME_MS);
  try {
    for await (const { next, data } of events)
      response.write(`id: ${next}\ndata: ${data.replaceAll('\n', '\ndata: ')}\n\n`);
  } catch {
    // The browser reconnects and receives the events that it missed.
  } finally {
    clearInterval(heartbeat);
    clearTimeout(lifetimeTimer);
    response.end();
  }
}
