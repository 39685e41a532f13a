/**
 * Decides whether a route that takes no body may ignore one. Many HTTP libraries send a placeholder such as `{}`. But a
 * body with data or an option must be refused, since the request would otherwise succeed without it.
 */

import type { RouteSpec } from './route-spec.ts';

const PLACEHOLDER = /^(\{\s*\}|\[\s*\]|null|""|)$/;
/** A JSON or form field that has the name of a condition or of a query parameter. */
const OPTION =
  /(^|["&])(if[\w-]{1,20}|keep[\w-]{0,10}|revision|expect|value|add|by|before|guard|ttl|wait|shared|slots|prefix|since|from|last|limit)("\s*:|=)/i;
/** A setting that a serializer has written as unset. A null condition, value or amount may have been meant, and stays. */
const UNSET_SETTING = /"(?!if|revision|expect|value|add|by|before)[\w-]{1,32}"\s*:\s*null\s*,?/gi;

export function mayIgnoreBody(route: RouteSpec, body: Buffer, isLegacy: boolean): boolean {
  const text = body.toString().replace(UNSET_SETTING, '').trim();
  if (PLACEHOLDER.test(text)) return true;
  if (OPTION.test(text)) return false;
  if (route.method === 'GET' || route.toleratesBody) return true;
  // A route has a hint if its body is probably data for another method. An object may be a webhook's payload.
  return isLegacy && (route.bodyHint === undefined || text.startsWith('{'));
}
