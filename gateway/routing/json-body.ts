/** Request bodies in JSON. */

import type * as z from 'zod';
import { parseJson } from '../../core/base/json.ts';
import { badRequest } from '../http/problem.ts';
import { validate } from '../http/validation.ts';
import { type Call, isEmptyBody } from './call.ts';
import { checkCharset } from './headers.ts';
import type { RouteSpec } from './route-spec.ts';

const OPTIONS_BYTES_MAX = 262_144;

export function parseJsonBody({ request, body }: Call): unknown {
  checkCharset(request.headers, body);
  try {
    return parseJson(new TextDecoder('utf-8', { fatal: true }).decode(body));
  } catch (error) {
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
