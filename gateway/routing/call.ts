/**
 * A validated request, as passed to a route's handler.
 *
 * Invariant: the whole request is validated before the handler runs. A parameter that the route does not declare is
 * refused, because a misspelt one would silently change the request's meaning. So is a body, which may hold a condition.
 */

import type { Client, Clock } from 'bramble';
import type { AuditedAction } from '../../core/base/audit.ts';
import { type Access, checkScope, type NameKind } from '../access/access.ts';
import type { Limiter } from '../access/limiter.ts';
import type { Table } from '../access/limits-file.ts';
import type { Principal, Right } from '../access/tokens.ts';
import type { Request } from '../http/messages.ts';
import { badRequest, problem } from '../http/problem.ts';
import { Fence } from '../http/schemas.ts';
import { quoteInput, validate } from '../http/validation.ts';
import type { Feeds } from '../state/feed.ts';
import type { KeyEventIds } from '../state/key-event-ids.ts';
import type { LeaseAcquires } from '../state/lease-acquires.ts';
import type { LeaseStreams } from '../state/lease-streams.ts';
import type { Listings } from '../state/listings.ts';
import type { WorkerRenewals } from '../state/worker-renewals.ts';
import { checkFence, parseFence } from './fencing.ts';
import { checkDigests, checkHeaders } from './headers.ts';
import { negotiate } from './negotiation.ts';
import type { Form, Parameter, RouteSpec } from './route-spec.ts';

/** The gateway components that handlers use. */
export interface Components {
  readonly client: Client;
  readonly clock: Clock;
  readonly feeds: Feeds;
  readonly keyEventIds: KeyEventIds;
  readonly listings: Listings;
  readonly leaseAcquires: LeaseAcquires;
  readonly leaseStreams: LeaseStreams;
  readonly workerRenewals: WorkerRenewals;
  readonly limiter: Limiter;
  /** Whether acquires and requests for a client id check `Bramble-Token` (`--fence-acquires`). */
  readonly fencesAcquires: boolean;
  /** Aborts when the gateway shuts down. */
  readonly stopping: AbortSignal;
}

/** What HTTP libraries send in place of no body. */
const PLACEHOLDER = /^\s*(\{\s*\}\s*|\[\s*\]\s*|null\s*|""\s*)?$/;

export const isEmptyBody = (body: Buffer): boolean => body.length === 0 || PLACEHOLDER.test(body.toString());

export interface CallOptions {
  readonly route: RouteSpec;
  readonly request: Request;
  /** The path's parameters, percent-encoded. */
  readonly pathParameters: Readonly<Record<string, string>>;
  readonly components: Components;
  readonly principal: Principal;
}

/** The size limit of a body that a route ignores. */
const IGNORED_BODY_BYTES_MAX = 262_144;
const NO_BODY = Buffer.alloc(0);
const NO_QUERY: ReadonlyMap<string, string> = new Map();

export class Call {
  readonly #route: RouteSpec;
  readonly #query: ReadonlyMap<string, string>;
  readonly #values = new Map<string, unknown>();
  readonly #checkedNames: [string, NameKind][] = [];
  #body: Buffer = NO_BODY;
  readonly request: Request;
  readonly parts: Components;
  readonly client: Client;
  readonly principal: Principal;
  /** What the handler has done, if it needs an audit line. */
  audited: AuditedAction | null = null;

  /** Throws a Problem if the request does not match the route, or names something outside the principal's scope. */
  constructor({ route, request, pathParameters, components, principal }: CallOptions) {
    this.#route = route;
    this.request = request;
    this.parts = components;
    this.client = components.client;
    this.principal = principal;
    this.#query = parseQuery(route, request.query);
    checkHeaders(route, request);
    for (const parameter of route.parameters) {
      const { name, in: location, schema } = parameter;
      const text =
        location === 'header'
          ? request.headers[name.toLowerCase()]?.toString()
          : location === 'query'
            ? this.#query.get(name)
            : percentDecode(pathParameters[name] as string);
      const scopedName = text ?? (parameter.scopeKind === 'prefix' ? '' : undefined);
      if (parameter.scopeKind !== undefined && scopedName !== undefined)
        this.checkScope(scopedName, parameter.scopeKind === 'name' ? 'name' : 'key');
      if (text !== undefined || parameter.isRequired) this.#values.set(name, validate(schema, text, name));
    }
  }

  /** Undefined if the request does not have the parameter. */
  get<T>(parameter: Parameter<T>): T | undefined {
    return this.#values.get(parameter.name) as T | undefined;
  }

  /** The value of a required parameter. */
  required<T>(parameter: Parameter<T>): T {
    return this.get(parameter) as T;
  }

  get body(): Buffer {
    return this.#body;
  }

  async readBody(): Promise<void> {
    const { body, bodyHint, bodyIgnoredWith, method, path } = this.#route;
    const isIgnored = bodyIgnoredWith !== undefined && this.get(bodyIgnoredWith) === true;
    const bytesMax = body?.bytesMax ?? IGNORED_BODY_BYTES_MAX;
    const takesBody = body !== undefined || isIgnored;
    const received = await this.request.body(bytesMax);
    if (received === null && takesBody)
      throw problem('too-large', `The body has more than ${bytesMax} bytes`);
    if (received === null || !(takesBody || isEmptyBody(received)))
      throw badRequest(`${method} ${path.replace('+', '')} takes no body${bodyHint ? `; ${bodyHint}` : ''}`);
    checkDigests(this.request.headers, received);
    this.#body = received;
  }

  /** Throws if `Bramble-Token` is stale. For the routes that do not pass it to the servers with a write. */
  async checkFence(): Promise<void> {
    const header = this.request.headers['bramble-token'];
    const { isAcquire = false } = this.#route;
    if (!header || (isAcquire && !this.parts.fencesAcquires)) return;
    const fence = parseFence(validate(Fence, header, 'Bramble-Token'));
    // The other routes belong to a lease, whose name is enough to use it, whatever the API token's scope.
    if (isAcquire) this.checkScope(fence.lock);
    await checkFence(this.client, fence);
  }

  may(right: Right): boolean {
    return this.principal.may.includes(right);
  }

  /** Throws unless the name is in the API token's scope. */
  checkScope(name: string, kind: NameKind = 'name'): void {
    checkScope(this.principal, name, kind);
    this.#checkedNames.push([name, kind]);
  }

  /** Runs a step that may create `names`, unless the new ones among them exceed the API token's limit. */
  withinLimit<T>(table: Table, names: readonly string[] | null, create: () => Promise<T>): Promise<T> {
    return this.parts.limiter.within(this.principal, table, names, create);
  }

  /** Throws unless the API token still allows this request after a reload. */
  reauthorize(access: Access): void {
    const principal = access.admit(this.request, this.#route.right);
    // An open gateway would otherwise continue the request as anonymous.
    if (!principal.isAuthenticated) throw problem('token-unknown', 'The API token was revoked');
    for (const [name, kind] of this.#checkedNames) checkScope(principal, name, kind);
  }

  /** Returns the response format selected by the `as` parameter, or else by the `Accept` header. */
  form(): Form {
    const { forms = [], hasFallbackForm } = this.#route;
    const formName = this.#query.get('as');
    const found =
      formName === undefined
        ? (negotiate(forms, this.request.headers.accept) ?? (hasFallbackForm ? forms[0] : undefined))
        : forms.find((form) => form.name === formName);
    if (found !== undefined) return found;
    const declared = forms.map((form) => `${form.name} (${form.type})`).join(', ');
    const wanted = formName === undefined ? 'Accept matches no form' : `as is ${quoteInput(formName)}`;
    throw problem('not-acceptable', `${wanted}; the forms are ${declared}`);
  }
}

function percentDecode(text: string): string {
  if (!text.includes('%')) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    throw badRequest(`The URL has ${quoteInput(text)}, which is not percent-encoded UTF-8; write % as %25`);
  }
}

/** URLSearchParams would replace invalid UTF-8, and so select different keys than the client named. */
function parseQuery({ parameters, forms }: RouteSpec, query: string): ReadonlyMap<string, string> {
  if (query === '') return NO_QUERY;
  const declared = parameters.filter((item) => item.in === 'query').map((item) => item.name);
  if (forms !== undefined) declared.push('as');
  const values = new Map<string, string>();
  for (const pair of query.replaceAll('+', ' ').split('&')) {
    if (pair === '') continue;
    const [head = '', ...rest] = pair.split('=');
    const name = percentDecode(head);
    if (!declared.includes(name)) {
      const hint = declared.length === 0 ? 'it takes none' : `known are ${declared.join(', ')}`;
      throw badRequest(`The parameter ${quoteInput(name)} is unknown here; ${hint}`);
    }
    // A percent sign that begins no escape stands for itself, as in the URL standard.
    const value = percentDecode(rest.join('=').replace(/%(?![0-9a-f]{2})/gi, '%25'));
    if ((values.get(name) ?? value) !== value)
      throw badRequest(`The parameter ${name} is given more than once`);
    values.set(name, value);
  }
  return values;
}
