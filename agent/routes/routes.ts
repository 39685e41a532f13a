/** The agent's HTTP routes. agent/api.ts defines the request and response types. */

import { mayBeCondition } from '../../http/condition-headers.ts';
import type { TimedView } from '../api.ts';
import type { HolderPauses } from '../cluster/holder-pauses.ts';
import type { LabBitFlip } from '../cluster/lab-bit-flip.ts';
import { whyNotReady } from '../cluster/readiness.ts';
import type { Recordings } from '../cluster/recordings.ts';
import type { Watch } from '../cluster/watch.ts';
import { GATEWAY_PATH, type GatewayProxy } from '../console/gateway-proxy.ts';
import type { Inventory } from '../console/inventory.ts';
import type { SignInView } from '../console-api.ts';
import type { NodeFaults } from '../faults/node-faults.ts';
import { readPartsQuery } from '../faults/plan/parts.ts';
import type { Authenticator } from '../http/authenticator.ts';
import { MISDIRECTED } from '../http/by-address.ts';
import { sendProbe } from '../http/probe.ts';
import { ApiProblem, badRequest, notFound } from '../http/problem.ts';
import { readScenario } from '../http/read-scenario.ts';
import { type HttpResponse, json, type Request, type Route, type Stream } from '../http/server.ts';
import { EVENTS_TYPE, type Events } from './events.ts';

export interface RoutesOptions {
  readonly watch: Watch;
  readonly nodeFaults: NodeFaults;
  readonly holderPauses: HolderPauses;
  readonly bitFlip: LabBitFlip;
  readonly recordings: Recordings;
  readonly events: Events;
  readonly inventory: Inventory;
  readonly facts: { withProblems(view: TimedView): TimedView; viewWithFacts(): Promise<TimedView> };
  readonly gateway: GatewayProxy;
  readonly authenticator: Authenticator;
  /** Whether a `Host` header refers to this agent. */
  readonly isOwnName: (host: string) => boolean;
  readonly allowsHttpSignIn: boolean;
  readonly metrics: () => Promise<{ readonly contentType: string; readonly text: string }>;
  readonly console: () => Promise<HttpResponse>;
  /** `encodings` is the request's `accept-encoding` header. */
  readonly playground: (encodings: string | undefined) => Promise<HttpResponse>;
}

const READ_METHODS = ['GET', 'HEAD'];
/** One document contains all pages of the console. */
const CONSOLE_PATHS = ['/', '/services', '/keys', '/logs', '/locks', '/nodes'];
/** The routes by path and method, each with its description for the manual. HEAD works wherever GET does. */
export const AGENT_ROUTES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '/': { GET: "The console's Cluster page." },
  '/services': { GET: "The console's Services page." },
  '/keys': { GET: "The console's Keys page." },
  '/logs': { GET: "The console's Logs page." },
  '/locks': { GET: "The console's Locks page." },
  '/nodes': { GET: "The console's Nodes page." },
  '/playground': { GET: 'The playground.' },
  '/metrics': { GET: 'Metrics in the Prometheus text format.' },
  '/healthz': { GET: '200 while the agent runs.' },
  '/readyz': {
    GET: '200 if the server is a voter, knows a leader and has caught up; otherwise 503. Also 503 while its disk has stalled and the other voters are a healthy majority.',
  },
  '/api/status': {
    GET: 'The whole cluster as JSON: problems, nodes, links, locks and faults. `?facts=1` adds what the problems derive from.',
  },
  '/api/node': { GET: 'The report of this node, which the other agents poll.' },
  '/api/nodes': { GET: 'The vital signs of all nodes, the use of each limit, and the firing alerts.' },
  '/api/services': { GET: 'The units of all nodes, and the locks of virtual addresses and failover units.' },
  '/api/history': { GET: 'Throughput, latency and leader changes of the last 15 minutes.' },
  '/api/locks': { GET: 'All locks with their holders and waiters.' },
  '/api/sign-in': {
    GET: 'Whether the console may sign in over plain HTTP, and the address for an SSH tunnel.',
  },
  '/api/events': { GET: 'The cluster as server-sent events. Resume with `Last-Event-ID` or `?after=`.' },
  '/api/recording': { GET: 'The Raft traces for the election replay; with `?here=1`, of this node only.' },
  '/api/probe': { GET: 'Sends an empty datagram to the caller’s UDP port `?port=`, to test its firewall.' },
  '/api/faults': {
    GET: 'Lists the active faults; with `?here=1`, of this node only.',
    POST: 'Injects a fault, and returns it with its `id`.',
    DELETE:
      'Clears all faults; with `?here=1`, of this node only. Returns the remaining `faults`, and as `unreached` the nodes whose agents did not respond.',
  },
  '/api/faults/{id}': { DELETE: 'Clears one fault.' },
  '/api/scenario': { PUT: 'Reports the progress of `bramble lab` or `bramble chaos`.' },
  '/api/paused-holder': { POST: 'Has the lab pause the holder of a lock, and responds once it is paused.' },
  '/api/flipped-bit': {
    POST: 'In a lab only: flips a bit in a record of the server `node`, and responds once the disks are checked.',
  },
};
/** These paths reveal no client names or data, so monitoring tools may use any host name. */
const ANY_HOST_PATHS = ['/metrics', '/healthz', '/readyz'];
/** These paths of the API do not read the other agents' reports. */
const LOCAL_PATHS = ['/api/node', '/api/probe', '/api/sign-in'];
const SINGLE_FAULT_PATH = /^\/api\/faults\/([^/]+)$/;

export function routes(options: RoutesOptions): Route {
  return async (request) => {
    const { method, path, host } = request;
    const isHostAccepted = host === null || ANY_HOST_PATHS.includes(path) || options.isOwnName(host);
    if (!isHostAccepted) throw misdirected(host);
    if (request.target.startsWith(`${GATEWAY_PATH}/`)) return options.gateway.forward(request);
    const route = AGENT_ROUTES[SINGLE_FAULT_PATH.test(path) ? '/api/faults/{id}' : path];
    if (route === undefined) throw notFound(`There is no ${path}`);
    const methods = Object.keys(route).flatMap((name) => (name === 'GET' ? READ_METHODS : name));
    // Check the method first, so that an unsupported method gets 405 and not 401.
    if (!methods.includes(method)) {
      const allow = methods.join(', ');
      throw new ApiProblem(405, 'not-allowed', `${path} does not take ${method}, only ${allow}`, { allow });
    }
    if (path.startsWith('/api/') && !LOCAL_PATHS.includes(path)) await options.watch.wake();
    return READ_METHODS.includes(method) ? handleRead(options, request) : handleMutation(options, request);
  };
}

function misdirected(host: string): ApiProblem {
  const name = JSON.stringify(host.replace(/:\d*$/, '').slice(0, 200));
  const message = `This agent does not accept the host name ${name}; use its address, or start it with --host-names`;
  return new ApiProblem(MISDIRECTED, 'other-host', message);
}

async function handleRead(
  {
    watch,
    nodeFaults,
    recordings,
    events,
    inventory,
    facts,
    allowsHttpSignIn,
    metrics,
    console: page,
    playground,
  }: RoutesOptions,
  { method, path, query, headers, remoteAddress, localAddress }: Request,
): Promise<HttpResponse | Stream> {
  if (CONSOLE_PATHS.includes(path)) return page();
  switch (path) {
    case '/playground':
      return playground(String(headers['accept-encoding'] ?? ''));
    case '/metrics': {
      const { contentType, text } = await metrics();
      return { status: 200, headers: { 'content-type': contentType }, body: text };
    }
    case '/healthz':
      return json(200, { ok: true });
    case '/readyz': {
      const problem = whyNotReady(watch.report(), watch.view().nodes);
      return json(problem === null ? 200 : 503, { ready: problem === null, problem });
    }
    case '/api/status':
      return json(
        200,
        query.get('facts') === '1' ? await facts.viewWithFacts() : facts.withProblems(watch.view()),
      );
    case '/api/node':
      if (query.get('live') === '1') watch.keepLive();
      if (query.get('changed') === '1') void watch.wake();
      return json(200, watch.reportWithFacts());
    case '/api/probe':
      return sendProbe(remoteAddress, query);
    case '/api/sign-in':
      return json(200, { allowsHttp: allowsHttpSignIn, address: localAddress } satisfies SignInView);
    case '/api/nodes':
      return json(200, await inventory.nodes());
    case '/api/services':
      return json(200, await inventory.services());
    case '/api/history':
      return json(200, { samples: watch.trend.samples });
    case '/api/locks':
      return json(200, await inventory.locks(query));
    case '/api/faults':
      return json(200, { faults: isHere(query) ? await nodeFaults.list() : watch.view().faults });
    case '/api/recording':
      return { ...json(200, null), body: await recordings.json({ here: isHere(query) }) };
    case '/api/events': {
      // A HEAD request gets no stream, because its client would never read or close it.
      if (method === 'HEAD') return { status: 200, headers: { 'content-type': EVENTS_TYPE }, body: '' };
      const lastEventId = Number(headers['last-event-id'] ?? query.get('after') ?? Number.NaN);
      return events.open(
        Number.isSafeInteger(lastEventId) && lastEventId >= 0 ? lastEventId : null,
        remoteAddress,
      );
    }
    default:
      throw notFound(`There is no ${path}`);
  }
}

function isHere(query: URLSearchParams): boolean {
  const values = query.getAll('here').join();
  if (query.has('here') && values !== '0' && values !== '1') throw badRequest('here must be 0 or 1');
  return values === '1';
}

/** The query parameters of the mutating routes. */
const PARAMETERS: Readonly<Record<string, readonly string[]>> = {
  'POST /api/faults': ['parts', 'requested'],
  'DELETE /api/faults': ['here'],
};

/** Throws if a part of the request would be ignored. `DELETE /api/faults?node=n1` would clear every node's faults. */
async function refuseIgnoredParts({ method, path, query, headers, bytes }: Request): Promise<void> {
  const refusal = (part: string) => badRequest(`${method} ${path} takes no ${part}`);
  const parameter = [...query.keys()].find((name) => !PARAMETERS[`${method} ${path}`]?.includes(name));
  if (parameter !== undefined) throw refusal(`parameter ${JSON.stringify(parameter)}`);
  const header = Object.keys(headers).find(mayBeCondition);
  if (header !== undefined) throw refusal(`header ${header}`);
  if (method === 'DELETE' && !/^(\{\}|null|)$/.test(new TextDecoder().decode(await bytes()).trim()))
    throw refusal('body');
}

async function handleMutation(
  { watch, nodeFaults, holderPauses, bitFlip, authenticator }: RoutesOptions,
  request: Request,
): Promise<HttpResponse> {
  const { method, path, query } = request;
  await authenticator.authenticate(request);
  await refuseIgnoredParts(request);
  if (path === '/api/scenario') {
    watch.setScenario(readScenario(await request.json()));
    const pause = holderPauses.onReport();
    return json(200, { ...watch.scenario, ...(pause === null ? {} : { pause }) });
  }
  if (path === '/api/paused-holder') return json(202, await holderPauses.request(await request.json()));
  if (path === '/api/flipped-bit') return json(200, await bitFlip.request(await request.json()));
  if (method === 'POST') {
    const fault = await nodeFaults.add(await request.json(), readPartsQuery(query));
    await watch.faultsChanged();
    return json(201, fault);
  }
  const id = SINGLE_FAULT_PATH.exec(path)?.[1] ?? null;
  if (id !== null) await nodeFaults.clear(id);
  const clearing = id === null && { unreached: await nodeFaults.clearAll({ here: isHere(query) }) };
  await watch.faultsChanged();
  return json(200, { faults: watch.view().faults, ...clearing });
}
