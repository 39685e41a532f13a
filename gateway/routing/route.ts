/** A route: its specification and its handler. */

import type * as z from 'zod';
import { type Headers, jsonText, type Outcome, type Reply } from '../http/messages.ts';
import type { Call } from './call.ts';
import type { RouteSpec } from './route-spec.ts';

export interface Route extends RouteSpec {
  run(call: Call): Promise<Outcome>;
}

/** A JSON response. The schema gives the value its type. */
export function json<Schema extends z.ZodType>(
  _schema: Schema,
  value: z.output<Schema>,
  { status = 200, headers = {} }: { readonly status?: number; readonly headers?: Headers } = {},
): Reply {
  return {
    status,
    headers: { 'content-type': 'application/json', ...headers },
    body: `${jsonText(value)}\n`,
  };
}
