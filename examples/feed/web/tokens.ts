/**
 * Signed tokens. The web servers are stateless: the browser sends the visitor's state with each request, and the
 * signature proves that a web server issued it. All web servers share the secret.
 */

import { createHmac, timingSafeEqual } from 'node:crypto';

export class Tokens {
  readonly #secret: string;

  constructor(secret: string) {
    this.#secret = secret;
  }

  /** Creates a token whose content a browser can read but not modify. It is valid only for the same `kind`. */
  sign(kind: string, content: object, ttlMs: number): string {
    const body = Buffer.from(JSON.stringify({ ...content, until: Date.now() + ttlMs })).toString('base64url');
    return `${body}.${this.#signature(kind, body).toString('base64url')}`;
  }

  /** Returns the content, or null if the token is forged, corrupt or expired. */
  read<Content extends object>(kind: string, token: string | null | undefined): Content | null {
    const [body = '', signature = ''] = token?.split('.') ?? [];
    const actual = Buffer.from(signature, 'base64url');
    const expected = this.#signature(kind, body);
    if (actual.length !== expected.length || !timingSafeEqual(actual, expected)) return null;
    const content = JSON.parse(Buffer.from(body, 'base64url').toString()) as Content & { until: number };
    return content.until > Date.now() ? content : null;
  }

  #signature(kind: string, body: string): Buffer {
    return createHmac('sha256', this.#secret).update(`${kind} ${body}`).digest();
  }
}
