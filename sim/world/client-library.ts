/** The parts of a release that make up a simulated client. The previous release's parts have today's types. */

import { Client } from '../../core/client/client.ts';
import { createEndpoint } from '../../core/transport/endpoint.ts';
import { clientKeyRing } from '../../core/wire/keys.ts';
import { simulatedCrypto } from './crypto.ts';

export const CURRENT_LIBRARY = { Client, createEndpoint, clientKeyRing, simulatedCrypto };

export type ClientLibrary = typeof CURRENT_LIBRARY;
