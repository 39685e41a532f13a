/**
 * A validated request, as passed to a route's handler.
 *
 * Invariant: the whole request is validated before the handler runs. A parameter that the route does not declare is
 * refused, because a misspelt one would silently change the request's meaning.
 */

import type { Client, Clock } from 'bramble';
import type { AuditedAction } from '../../core/base/audit.ts';
import { type Access, checkScope, type NameKind } from '../access/access.ts';
import type { Limiter } from '../access/limiter.ts';
import type { Table } from '../access/limits-file.ts';
import type { Principal, Right } from '../access/tokens.ts';
import type { Request } from '../http/messages.ts';
import { badRequest, problem } from '../http/problem.ts';
import { quoteInput, validate } from '../http/validation.ts';
import type { Feeds } from '../state/feed.ts';
import type { LeaseAcquires } from '../state/lease-acquires.ts';
import type { LeaseStreams } from '../state/lease-streams.ts';
import type { Listings } from '../state/listings.ts';
import type { WorkerRenewals } from '../state/worker-renewals.ts';
import { checkFence, type Fence, fencesInBody, fencesInPayload, parseFence } from './fencing.ts';
import { checkDigests, checkHeaders } from './headers.ts';
import { negotiate } from './negotiation.ts';
import type { Form, Parameter, RouteSpec } from './route-spec.ts';

/** The gateway components that handlers use. */
export interface Components {
  readonly client: Client;
  readonly clock: Clock;
  readonly feeds: Feeds;
  readonly listings: Listings;
  readonly leaseAcquires: LeaseAcquires;
  readonly leaseStreams: LeaseStreams;
  readonly workerRenewals: WorkerRenewals;
  readonly limiter: Limiter;
  /** Whether ambiguous requests mean what they did before release 0.9.0 (`--legacy-requests`). */
  readonly isLegacy: boolean;
  /** Whether acquires and requests for a client id check `Bramble-Token` (`--fence-acquires`). */
  readonly fencesAcquires: boolean;
  /** Aborts when the gateway shuts down. */
  readonly stopping: AbortSignal;
}

const PLACEHOLDER = /^(\{\s*\}|\[\s*\]|null|""|)$/;
/** A JSON or form field that has the name of a condition or of a query parameter. */
const OPTION =
  /(^|["&])(if[\w-]{1,20}|keep[\w-]{0,10}|revision|expect|value|add|by|before|guard|ttl|wait|shared|slots|prefix|since|from|last|limit)("\s*:|=)/i;
/** A field with a fencing token, `17` or `LOCK:17`. A webhook's own token is usually other text. */
const FENCE = /(^|["&])([\w-]{0,10}token|fence)("\s*:\s*"?|=)([^"&:]{1,255}:)?\d+\s*($|["&,}])/i;
const EXPECTED_STATE = /(^|["&])(expected[\w-]{0,10}|(prev|mod)[_-]?revision)("\s*:|=)/i;
/** A setting that a serializer has written as unset. A null condition, value or amount may have been meant, and stays. */
const UNSET_SETTING = /"(?!if|revision|expect|value|add|by|before)[\w-]{1,32}"\s*:\s*null\s*,?/gi;

/**
 * Decides whether a route that takes no body may ignore one. Many HTTP libraries send a placeholder such as `{}`. But a
 * body with data or an option must be refused, since the request would otherwise succeed without it.
 */
function mayIgnoreBody(route: RouteSpec, body: Buffer, isLegacy: boolean): boolean {
  const text = body.toString().replace(UNSET_SETTING, '').trim();
  if (PLACEHOLDER.test(text)) return true;
  if (OPTION.test(text)) return false;
  if (route.method === 'GET' || route.toleratesBody) return true;
  if (!isLegacy || EXPECTED_STATE.test(text)) return false;
  // A route has a hint if its body is probably data for another method. An object may be a webhook's payload.
  if (route.bodyHint !== undefined && !text.startsWith('{')) return false;
  if (route.bodyIgnoredWith !== undefined) return fencesInPayload(body, isLegacy).length === 0;
  return !FENCE.test(text) && fencesInBody(body).length === 0;
}

export interface CallOptions {
  readonly route: RouteSpec;
  readonly request: Request;
  /** The path's parameters, percent-encoded. */
  readonly pathParameters: Readonly<Record<string, string>>;
  readonly components: Components;
  readonly principal: Principal;
}

/** The size limit of a body that a route ignores. Some clients cannot send a POST without a body. */
const IGNORED_BODY_BYTES_MAX = 262_144;
/** Each fencing token in an ignored body may cost a read. */
const BODY_FENCES_MAX = 8;
const NO_BODY = Buffer.alloc(0);
const NO_QUERY: ReadonlyMap<string, string> = new Map();

function limited(fences: Fence[]): Fence[] {
  if (fences.length > BODY_FENCES_MAX)
    throw badRequest(`The body has more than ${BODY_FENCES_MAX} fencing tokens`);
  return fences;
}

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
    this.parts = route.isAlwaysStrict ? { ...components, isLegacy: false } : components;
    this.client = components.client;
    this.principal = principal;
    this.#query = parseQuery(route, request.query);
    checkHeaders(route, request, this.parts.isLegacy);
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
    const isIgnored = bodyIgnoredWith !== undefined && this.get(bodyIgnoredWith) !== undefined;
    const bytesMax = body?.bytesMax ?? IGNORED_BODY_BYTES_MAX;
    const takesBody = body !== undefined || isIgnored;
    const received = await this.request.body(bytesMax);
    if (received === null && takesBody)
      throw problem('too-large', `The body has more than ${bytesMax} bytes`);
    if (received === null || !(takesBody || mayIgnoreBody(this.#route, received, this.parts.isLegacy)))
      throw badRequest(`${method} ${path.replace('+', '')} takes no body${bodyHint ? `; ${bodyHint}` : ''}`);
    const fences = isIgnored ? limited(fencesInPayload(received, this.parts.isLegacy)) : [];
    for (const fence of fences) await checkFence(this.client, fence);
    checkDigests(this.request.headers, received);
    this.#body = received;
  }

  /**
   * Throws if the request has a stale fencing token that its route does not declare. A route with `toleratesBody`
   * belongs to a lease, and compares `leaseTokens` itself.
   */
  async checkFences(): Promise<void> {
    const { toleratesBody = false } = this.#route;
    // A program may send the header with every request, even with the one that replaces a lost lock.
    if (!toleratesBody && !this.parts.fencesAcquires) return;
    for (const fence of this.#undeclaredFences()) {
      // A lease's name is enough to renew or release it, whatever the API token's scope.
      if (fence.lock !== null && !toleratesBody) this.checkScope(fence.lock);
      if (fence.lock !== null || !toleratesBody) await checkFence(this.client, fence);
    }
  }

  /** The undeclared fencing tokens that name no lock. */
  get leaseTokens(): number[] {
    return this.#undeclaredFences().flatMap(({ lock, token }) => (lock === null ? token : []));
  }

  #undeclaredFences(): Fence[] {
    const inBody = this.#route.toleratesBody ? limited(fencesInBody(this.#body)) : [];
    return [...parseFence(this.request.headers['bramble-token']), ...inBody];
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
    const choose = (offered: readonly Form[]): Form | undefined =>
      negotiate(offered, this.request.headers.accept) ?? (hasFallbackForm ? offered[0] : undefined);
    const legacyForm = this.parts.isLegacy ? choose(forms.filter((form) => !form.losesTies)) : undefined;
    const found =
      formName === undefined ? (legacyForm ?? choose(forms)) : forms.find((form) => form.name === formName);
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
