/**
 * The API token with which the lab's console is signed in. The lab registers it at its gateway, and the page derives it
 * from the agent token in its URL. No deployed gateway knows such a token.
 */

import type { Hmac } from '../http/proof.ts';

export const labApiToken = (agentToken: string, hmac: Hmac): string => hmac(agentToken, 'lab console');
