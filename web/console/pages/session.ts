// Requests to the agent, and through it to the gateway with the user's API token.
//
// Invariant: the API token is stored for this tab only, and leaves it only in the Authorization header of a request to
// the page's own origin. Outside a secure context it is sent only if the agent allows that.

import type { SignInView } from '../../../agent/console-api.ts';
import { Cell } from './state.ts';

const STORAGE_KEY = 'bramble-api-token';

export interface TokenScope {
  readonly name: string;
  readonly may: readonly string[];
  readonly prefixes: readonly string[] | null;
}

/** Null until the user or the lab signs in, and empty after the user has signed out. */
export const apiToken = new Cell(sessionStorage.getItem(STORAGE_KEY));

export function setApiToken(token: string | null): void {
  if (token === null) sessionStorage.removeItem(STORAGE_KEY);
  else sessionStorage.setItem(STORAGE_KEY, token);
  apiToken.set(token);
}

export const isInScope = ({ prefixes }: TokenScope, name: string): boolean =>
  prefixes?.some((prefix) => name.startsWith(prefix)) ?? true;

export const allows = (scope: TokenScope | null, right: string, name: string): boolean =>
  scope?.may.includes(right) === true && isInScope(scope, name);

/** The text for an empty list. A token with prefixes sees only a part of it, and must not be told that there is `none`. */
export const describeEmpty = ({ prefixes }: TokenScope, subject: string, none: string): string =>
  prefixes === null ? none : `This API token sees no ${subject} under its prefixes.`;

export class RequestError extends Error {
  /** 0 if there was no response. */
  readonly status: number;
  readonly reason: string | undefined;
  /** Whether the request was a write that may have taken effect. */
  readonly mayHaveHappened: boolean;

  constructor(status: number, message: string, reason?: string, mayHaveHappened = false) {
    super(mayHaveHappened ? `${message} The change may or may not have taken effect.` : message);
    this.mayHaveHappened = mayHaveHappened;
    this.status = status;
    this.reason = reason;
  }
}

export const hasStatus = (error: unknown, ...statuses: number[]): error is RequestError =>
  error instanceof RequestError && statuses.includes(error.status);

export async function request(path: string, init: RequestInit): Promise<Response> {
  const isWrite = init.method !== undefined;
  const response = await fetch(path, { ...init, redirect: 'error' }).catch(() => {
    throw new RequestError(0, 'The agent did not respond.', undefined, isWrite);
  });
  if (response.ok) return response;
  const { detail, reason, error, mayHaveHappened } = await response.json().catch(() => ({}));
  const message = detail ?? error?.message ?? `The agent returned HTTP ${response.status}`;
  // A proxy in front of the agent may have lost the response.
  const isUnknown = mayHaveHappened ?? (response.status >= 500 && (detail ?? error) === undefined);
  throw new RequestError(response.status, `${message}.`, reason, isWrite && isUnknown);
}

type Query = Readonly<Record<string, string | number>>;

const withQuery = (path: string, query: Query): string =>
  `${path}?${new URLSearchParams(Object.entries(query).map(([name, value]) => [name, String(value)]))}`;

let maySendToken = isSecureContext;

/** Resolves to null if this page may send an API token, and otherwise to the address for an SSH tunnel. */
export async function findRequiredTunnel(signal: AbortSignal): Promise<string | null> {
  if (isSecureContext) return null;
  const { allowsHttp, address } = await readAgent<SignInView>('sign-in', {}, signal);
  maySendToken = allowsHttp;
  return allowsHttp ? null : address;
}

export function gateway(path: string, query: Query, init: RequestInit): Promise<Response> {
  const authorization =
    maySendToken && apiToken.value ? { authorization: `Bearer ${apiToken.value}` } : undefined;
  return request(withQuery(`/gateway/v1/${path}`, query), {
    ...init,
    headers: { ...init.headers, ...authorization },
  });
}

export const readGateway = async <T>(path: string, query: Query, signal: AbortSignal): Promise<T> =>
  (await gateway(path, query, { signal })).json();

export const readAgent = async <T>(path: string, query: Query, signal: AbortSignal): Promise<T> =>
  (await request(withQuery(`/api/${path}`, query), { signal })).json();

/** Yields the lines of a response, as many at a time as have arrived. Leaving the loop closes the connection. */
export async function* lineBatchesOf({ body }: Response): AsyncGenerator<string[]> {
  const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let rest = '', part = await reader.read(); !part.done; part = await reader.read()) {
      const lines = (rest + part.value).split('\n');
      rest = lines.pop()!;
      yield lines;
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

export async function* linesOf(response: Response): AsyncGenerator<string> {
  for await (const lines of lineBatchesOf(response)) yield* lines;
}
