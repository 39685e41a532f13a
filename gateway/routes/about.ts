/** Routes that need no API token: the index, the OpenAPI description, the Python client and the health checks. */

import type { Reply } from '../http/messages.ts';
import type { GatewayMetrics } from '../http/metrics.ts';
import { problem, problemTable } from '../http/problem.ts';
import { Description, Index, ProblemTable, Readiness, Status, Text } from '../http/schemas.ts';
import { bundlePython } from '../python-bundle.ts';
import type { Call } from '../routing/call.ts';
import { contentTypeOf } from '../routing/negotiation.ts';
import { openApi } from '../routing/openapi.ts';
import { json, type Route } from '../routing/route.ts';
import type { Form } from '../routing/route-spec.ts';

/** The bundler replaces this constant with the source of bramble.py (deploy/build/bundle.ts). */
declare const BRAMBLE_PY: string | undefined;

/** The timeout of the readiness check: longer than an election, and shorter than the timeouts of load balancers. */
const READY_MS_MAX = 1_500;

export interface AboutOptions {
  readonly version: string;
  readonly isOpen: boolean;
  readonly metrics: GatewayMetrics;
}

const PYTHON_CONTENT = { type: 'text/x-python' };

let bundled: string | undefined;

function pythonClient(version: string): Reply {
  const text = typeof BRAMBLE_PY === 'string' ? BRAMBLE_PY : (bundled ??= bundlePython());
  const body = text.replace(/^__version__ = .*$/m, `__version__ = ${JSON.stringify(version)}`);
  return { status: 200, headers: { 'content-type': contentTypeOf(PYTHON_CONTENT) }, body };
}

const HTML_FORM: Form = { name: 'html', type: 'text/html', help: 'a page for a browser' };

function index(call: Call, routes: readonly Route[], version: string): Reply {
  // Links are relative, so that they also work under a proxy's path prefix.
  const linkedRoutes = routes.filter(({ method, path }) => method === 'GET' && /^\/[^{]+$/.test(path));
  if (call.form() !== HTML_FORM) {
    const links = Object.fromEntries(linkedRoutes.map(({ id, path }) => [id, path.slice(1)]));
    return json(Index, { name: 'bramble gateway', version, links });
  }
  const rows = routes.map((route) => {
    const path = route.path.replace('+', '');
    const target = linkedRoutes.includes(route) ? `<a href="${path.slice(1)}">${path}</a>` : path;
    return `<tr><td>${route.method}<td><code>${target}</code><td>${route.summary}`;
  });
  const body = `<!doctype html>
<html lang="en"><meta name="viewport" content="width=device-width"><title>bramble gateway</title>
<h1>bramble gateway ${version}</h1>
<p>Locks, append-only logs and keys over HTTP.
<table cellpadding="4">
${rows.join('\n')}
</table>
`;
  return { status: 200, headers: { 'content-type': contentTypeOf(HTML_FORM) }, body };
}

/** Concurrent checks share one read, so that clients without an API token cannot load the servers. */
function readiness(): Route['run'] {
  let pendingRead: Promise<boolean> | null = null;
  return async ({ client, parts }) => {
    pendingRead ??= client.kv
      .get('ready')
      .then(
        () => true,
        () => false,
      )
      .finally(() => {
        pendingRead = null;
      });
    const timeout = Promise.withResolvers<boolean>();
    const timer = parts.clock.after(READY_MS_MAX, () => timeout.resolve(false));
    const ready = await Promise.race([pendingRead, timeout.promise]);
    timer.cancel();
    if (!ready) throw problem('unreachable', 'No leader responds to this gateway');
    return json(Readiness, { ready });
  };
}

const PUBLIC_GET = { method: 'GET', right: null, parameters: [] } as const;

/** `others` are the remaining routes, which the index and the description list. */
export function aboutRoutes(
  serviceRoutes: readonly Route[],
  { version, isOpen, metrics }: AboutOptions,
): readonly Route[] {
  let description: Reply | null = null;
  const routes: readonly Route[] = [
    {
      ...PUBLIC_GET,
      id: 'getIndex',
      path: '/',
      summary: 'List the routes',
      details: 'A browser gets a page.',
      forms: [
        { name: 'json', type: 'application/json', help: 'links by operation', schema: Index },
        HTML_FORM,
      ],
      hasFallbackForm: true,
      responses: { 200: { help: 'The index' } },
      run: async (call) => index(call, [...serviceRoutes, ...routes], version),
    },
    {
      ...PUBLIC_GET,
      id: 'getDescription',
      path: '/v1/openapi.json',
      summary: 'Describe the gateway in OpenAPI 3.1',
      details: 'The description derives from the schemas that validate requests.',
      responses: { 200: { help: 'The description', schema: Description } },
      run: async () =>
        (description ??= json(Description, openApi([...serviceRoutes, ...routes], { version, isOpen }))),
    },
    {
      ...PUBLIC_GET,
      id: 'getPythonClient',
      path: '/v1/bramble.py',
      summary: 'Get the Python client',
      details: 'One file without dependencies, in the version that matches this gateway.',
      responses: { 200: { help: 'The file', ...PYTHON_CONTENT, schema: Text } },
      run: async () => pythonClient(version),
    },
    {
      ...PUBLIC_GET,
      id: 'listProblems',
      path: '/v1/problems',
      summary: 'List the reasons that errors can have',
      details: 'The `type` of each problem links to this list.',
      responses: { 200: { help: 'The reasons of the gateway and of the servers', schema: ProblemTable } },
      run: async () => json(ProblemTable, problemTable()),
    },
    ...healthRoutes(version, metrics),
  ];
  return routes;
}

function healthRoutes(version: string, metrics: GatewayMetrics): readonly Route[] {
  return [
    {
      ...PUBLIC_GET,
      id: 'getStatus',
      path: '/v1/status',
      summary: 'Check that the gateway runs',
      details: 'Responds even if no server is available. The counters reset when the gateway restarts.',
      responses: { 200: { help: 'Its version and its counters', schema: Status } },
      run: async () => json(Status, { version, numbers: metrics.all() }),
    },
    {
      ...PUBLIC_GET,
      id: 'getReadiness',
      path: '/v1/ready',
      summary: 'Check that the gateway reaches a leader',
      details: 'For load balancers. 503 unless a leader with a majority responds within 1.5 seconds.',
      responses: { 200: { help: 'The gateway is ready', schema: Readiness } },
      run: readiness(),
    },
  ];
}
