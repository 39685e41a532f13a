/** Request bodies in JSON. */

import { CODES } from 'bramble';
import type * as z from 'zod';
import { parseJson, TooManyValuesError } from '../../core/base/json.ts';
import { BATCH_WRITES_MAX } from '../../core/base/limits.ts';
import { badRequest, refused } from '../http/problem.ts';
import { validate } from '../http/validation.ts';
import { type Call, isEmptyBody } from './call.ts';
import { checkCharset } from './headers.ts';
import type { RouteSpec } from './route-spec.ts';

const OPTIONS_BYTES_MAX = 262_144;
/** More than any request needs. */
const VALUES_MAX = 65_536;

export function parseJsonBody({ request, body }: Call): unknown {
  checkCharset(request.headers, body);
  try {
    return parseJson(new TextDecoder('utf-8', { fatal: true }).decode(body), undefined, VALUES_MAX);
  } catch (error) {
    if (error instanceof TooManyValuesError) {
      const limits = `${VALUES_MAX} JSON values; a transaction, for example, has at most ${BATCH_WRITES_MAX} writes`;
      throw refused(CODES.badRequest, 'bad-size', `The body has more than ${limits}`, 400);
    }
    throw badRequest(`The body is not valid JSON in UTF-8: ${(error as Error).message}`);
  }
}

/** Declares a body that `readOptions` reads. */
export const optionsBody = (schema: z.ZodType, bytesMax = OPTIONS_BYTES_MAX): RouteSpec['body'] & object => ({
  help: 'An object; an empty body counts as `{}`',
  bytesMax,
  isOptional: true,
  content: { 'application/json': schema },
});

export function readOptions<T>(call: Call, schema: z.ZodType<T>): T {
  return validate(schema, isEmptyBody(call.body) ? {} : parseJsonBody(call), 'The body');
}
