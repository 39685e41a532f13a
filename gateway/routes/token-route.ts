/** The route that describes the caller's API token. An agent also uses it to verify a token before it forwards one. */

import type { Reply } from '../http/messages.ts';
import { problem } from '../http/problem.ts';
import { TokenScope } from '../http/schemas.ts';
import type { Call } from '../routing/call.ts';
import { json, type Route } from '../routing/route.ts';

async function describe({ principal: { isAuthenticated, name, may, prefixes } }: Call): Promise<Reply> {
  if (isAuthenticated) return json(TokenScope, { name, may, prefixes });
  const challenge = { 'www-authenticate': 'Bearer realm="bramble"' };
  throw problem('token-unknown', 'This gateway does not know the API token', challenge);
}

export const TOKEN_ROUTE: Route = {
  id: 'getToken',
  method: 'GET',
  path: '/v1/token',
  summary: 'Describe the API token of this request',
  details: '401 unless the gateway knows the token, even if it is open to clients without one.',
  right: 'read',
  parameters: [],
  responses: { 200: { help: 'Its name, rights and prefixes', schema: TokenScope } },
  run: describe,
};
