/**
 * Matches a request to its route, authorizes it, and runs the handler.
 *
 * Invariant: a waiting or streaming request is cancelled when its API token no longer allows it.
 */

import type { AuditLog } from '../../core/base/audit.ts';
import type { Access } from '../access/access.ts';
import { conditionalRead } from '../http/conditions.ts';
import type { Headers, Outcome, Request } from '../http/messages.ts';
import { Problem, problem } from '../http/problem.ts';
import { quoteInput } from '../http/validation.ts';
import { Call, type CallOptions, type Components } from './call.ts';
import type { Route } from './route.ts';

const AUDITED_REASONS = ['token-missing', 'token-unknown', 'not-allowed', 'over-limit', 'too-many-requests'];

interface CompiledRoute {
  readonly route: Route;
  readonly pattern: RegExp;
}

function compile(route: Route): CompiledRoute {
  const pattern = route.path
    .replaceAll('.', '\\.')
    .replace(/\{(\w+)(\+?)\}/g, (_, name, rest) => `(?<${name}>${rest === '+' ? '.+' : '[^/]+'})`);
  return { route, pattern: new RegExp(`^${pattern}$`) };
}

function methodsOf(matching: readonly CompiledRoute[]): string {
  const methods = matching.flatMap(({ route }) =>
    route.method === 'GET' ? ['GET', 'HEAD'] : [route.method],
  );
  return [...new Set(methods), 'OPTIONS'].join(', ');
}

export class Dispatcher {
  readonly #routes: readonly CompiledRoute[];
  readonly #access: Access;
  readonly #components: Components;
  readonly #audit: AuditLog;
  /** The requests in flight that have an API token. They are authorized again when the token file changes. */
  readonly #calls = new Set<Call>();

  constructor(routes: readonly Route[], access: Access, components: Components, audit: AuditLog) {
    this.#routes = routes.map(compile);
    this.#access = access;
    this.#components = components;
    this.#audit = audit;
  }

  /** The headers for every response to this request, including errors. */
  headersFor(headers: Request['headers']): Headers {
    return this.#access.origins.responseHeaders(headers);
  }

  /** Throws or rejects with a Problem. */
  run(request: Request): Outcome | Promise<Outcome> {
    // The API's base URL also serves the index. A trailing slash would break the index's relative links.
    if (request.path === '/v1/') return { status: 308, headers: { location: '../v1' } };
    const path = request.path === '/v1' ? '/' : request.path;
    const method = request.method === 'HEAD' ? 'GET' : request.method;
    for (const { route, pattern } of this.#routes) {
      const match = route.method === method ? pattern.exec(path) : null;
      if (match !== null)
        return this.#call(route, match.groups ?? {}, request).catch((error) =>
          this.#refuse(route, request, error),
        );
    }
    return this.#withoutRoute(path, request);
  }

  /** The audit line has the route's template, because the path may have the secret name of a lease. */
  #refuse({ method, path }: Route, request: Request, error: unknown): never {
    if (error instanceof Problem && AUDITED_REASONS.includes(error.body.reason)) {
      const { reason, detail } = error.body;
      this.#audit.record(
        { type: 'refused', reason, route: `${method} ${path}`, detail },
        this.#access.actorOf(request),
      );
    }
    throw error;
  }

  /** Responds to OPTIONS, and refuses any other request. */
  #withoutRoute(path: string, request: Request): Outcome {
    const { method } = request;
    const isServerWide = method === 'OPTIONS' && path === '*';
    const matching = this.#routes.filter(({ pattern }) => isServerWide || pattern.test(path));
    if (matching.length === 0) {
      throw problem(
        'no-such-route',
        `There is no route ${quoteInput(path)}; /v1/openapi.json lists the routes`,
      );
    }
    const allow = methodsOf(matching);
    if (method !== 'OPTIONS')
      throw problem('no-such-method', `${quoteInput(path)} does not take ${method}, only ${allow}`, {
        allow,
      });
    this.#access.admit(request, null);
    const preflight = this.#access.origins.preflightHeaders(request.headers, allow);
    return { status: 204, headers: { allow, ...preflight } };
  }

  /** Call this when the API tokens have changed. */
  reauthorize(): void {
    for (const call of this.#calls) {
      try {
        call.reauthorize(this.#access);
      } catch (error) {
        call.request.cancel(error as Problem);
      }
    }
  }

  async #call(
    route: Route,
    pathParameters: CallOptions['pathParameters'],
    request: Request,
  ): Promise<Outcome> {
    // A link on any web page may open the index, because it reveals no user data.
    const isLink = route.path === '/' && request.headers['sec-fetch-mode'] === 'navigate';
    const principal = this.#access.admit(isLink ? { host: request.host, headers: {} } : request, route.right);
    this.#components.limiter.admit(principal);
    const call = new Call({ route, request, pathParameters, components: this.#components, principal });
    if (principal.isAuthenticated) {
      this.#calls.add(call);
      request.onEnd(() => this.#calls.delete(call));
    }
    await call.readBody();
    if (route.isIdempotent) await call.checkFence();
    const outcome = await route.run(call);
    if (call.audited !== null) this.#audit.record(call.audited, this.#access.actorOf(request));
    if (route.method !== 'GET') return outcome;
    if (route.forms === undefined) return conditionalRead(request, outcome);
    const headers = Object.assign({}, outcome.headers, { vary: 'Accept' });
    return conditionalRead(request, Object.assign({}, outcome, { headers }));
  }
}
