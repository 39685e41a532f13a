/** An API error: an HTTP status, a machine-readable code and a message. */

import type { ApiError } from '../api.ts';

export class ApiProblem extends Error {
  override readonly name = 'ApiProblem';
  readonly status: number;
  readonly code: string;
  /** Headers that the status requires, such as `allow`, `www-authenticate` or `retry-after`. */
  readonly headers: Readonly<Record<string, string>>;

  constructor(status: number, code: string, message: string, headers: Readonly<Record<string, string>> = {}) {
    super(message);
    this.status = status;
    this.code = code;
    this.headers = headers;
  }

  get body(): ApiError {
    return { error: { code: this.code, message: this.message } };
  }
}

export const badRequest = (message: string): ApiProblem => new ApiProblem(400, 'bad-request', message);
export const notFound = (message: string): ApiProblem => new ApiProblem(404, 'not-found', message);
/** RFC 9110, section 11.6.1: a 401 lists the authentication schemes. `nonce` is the challenge for proof.ts. */
export const unauthorized = (code: string, message: string, nonce: string | null = null): ApiProblem =>
  new ApiProblem(401, code, message, {
    'www-authenticate': nonce === null ? 'Bearer' : `Bearer, Bramble nonce="${nonce}"`,
  });
export const conflict = (code: string, message: string): ApiProblem => new ApiProblem(409, code, message);
