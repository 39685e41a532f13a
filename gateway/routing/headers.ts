/**
 * Refuses the request headers that would change a result and that a route cannot honour. Ignoring one of them would turn
 * a conditional, partial or fenced write into a plain one.
 */

import { createHash } from 'node:crypto';
import { mayBeCondition } from '../../http/condition-headers.ts';
import type { Request } from '../http/messages.ts';
import { badRequest, problem } from '../http/problem.ts';
import { quoteInput } from '../http/validation.ts';
import type { RouteSpec } from './route-spec.ts';

/** Headers that change a request's semantics, keyed by lowercase name. */
const SEMANTIC_HEADERS = new Map(
  [
    'If-Match',
    'If-None-Match',
    'If-Unmodified-Since',
    'If-Range',
    'Range',
    'Content-Range',
    'Idempotency-Key',
    'X-Idempotency-Key',
    'X-HTTP-Method-Override',
    'X-HTTP-Method',
    'X-Method-Override',
    'Bramble-Token',
    'Bramble-Client-Id',
    'Bramble-Sequence',
  ].map((name) => [name.toLowerCase(), name]),
);

/** Single-valued headers. If one has several values, Node would keep the first or join them. */
const SINGLE_VALUED =
  /^(host|authorization|idempotency-key|last-event-id|bramble-(token|client-id|sequence))$/;
/** Content codings that leave the body as it is. Some clients name the charset there. */
const NO_CODING = /^(identity|none|utf-?8|binary|)$/i;

export function checkHeaders(
  route: RouteSpec,
  { headers, repeatedHeaders }: Pick<Request, 'headers' | 'repeatedHeaders'>,
): void {
  const duplicate = repeatedHeaders.find((name) => SINGLE_VALUED.test(name));
  if (duplicate !== undefined) throw badRequest(`The header ${duplicate} is given more than once`);
  // A read has no effect, so it tolerates headers meant for writes. conditions.ts evaluates its conditions.
  if (route.method === 'GET') return;
  const coding = headers['content-encoding'];
  if (coding !== undefined && !NO_CODING.test(coding) && route.body !== undefined) {
    const detail = `Content-Encoding is ${quoteInput(coding)}; send the body uncompressed`;
    throw problem('unsupported-content', detail, { 'accept-encoding': 'identity' });
  }
  if (route.body !== undefined && /^multipart\/form-data/i.test(headers['content-type'] ?? '')) {
    throw problem(
      'unsupported-content',
      'Content-Type is multipart/form-data; send the content itself as the body',
    );
  }
  for (const name of Object.keys(headers)) {
    if (!SEMANTIC_HEADERS.has(name.replaceAll('_', '-')) && !mayBeCondition(name)) continue;
    if (isHonoured(route, name, headers)) continue;
    const supported = route.parameters.filter((item) => item.in === 'header').map((item) => item.name);
    const hint = supported.length === 0 ? '' : `; it takes ${supported.join(', ')}`;
    const refusal = `cannot honour the header ${SEMANTIC_HEADERS.get(name) ?? quoteInput(name)}${hint}`;
    throw badRequest(`${route.method} ${route.path.replace('+', '')} ${refusal}`);
  }
}

function isHonoured(route: RouteSpec, name: string, headers: Request['headers']): boolean {
  // Bramble-Client only names the client in lock listings, so ignoring it changes no result.
  if (name === 'bramble-client') return true;
  if (headers[name] === '') return true;
  // These routes write no data. `Call.checkFence` checks their fencing token.
  if (route.isIdempotent && /^((x-)?idempotency-key|bramble-token)$/.test(name)) return true;
  if (name === 'x-idempotency-key') return headers['idempotency-key'] !== undefined;
  if (/^x-.*method/.test(name)) return String(headers[name]).toUpperCase() === route.method;
  // RFC 9110, section 13.1.4: If-Unmodified-Since is ignored if the request has If-Match.
  if (name === 'if-unmodified-since') return headers['if-match'] !== undefined;
  return route.parameters.some((item) => item.in === 'header' && item.name.toLowerCase() === name);
}

/** Throws if the body declares a charset other than UTF-8, unless it is plain ASCII in an ASCII-compatible charset. */
export function checkCharset(headers: Request['headers'], body: Uint8Array): void {
  const charset = /;\s*charset="?([^";\s]*)/i.exec(headers['content-type'] ?? '')?.[1];
  if (charset === undefined || /^('?utf[-_]?8|$)/i.test(charset)) return;
  const extendsAscii = !/^(utf|ucs|unicode|ibm|ebcdic)/i.test(charset);
  if (extendsAscii && body.every((byte) => byte < 0x80)) return;
  throw problem('unsupported-content', `Content-Type has the charset ${quoteInput(charset)}; send UTF-8`);
}

/** Throws if the body does not match a digest in the request (RFC 9530, and the older Content-MD5). */
export function checkDigests(headers: Request['headers'], body: Uint8Array): void {
  const check = (header: string, algorithm: string, digest: string): void => {
    if (createHash(algorithm).update(body).digest().equals(Buffer.from(digest, 'base64'))) return;
    throw badRequest(`The body does not match the digest in ${header}`);
  };
  const { 'content-md5': md5, 'content-digest': digests } = headers;
  if (md5 !== undefined) check('Content-MD5', 'md5', String(md5));
  if (digests === undefined) return;
  for (const [, bits, digest = ''] of String(digests).matchAll(/sha-(256|512)=:([^:]*):/g)) {
    check('Content-Digest', `sha${bits}`, digest);
  }
}
