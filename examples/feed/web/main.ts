/** Runs one web server: `FEED_PORT=8081 node web/main.ts`. */

import { randomBytes } from 'node:crypto';
import process from 'node:process';
import { type Client, RefusedError } from 'bramble';
import type { Accounts, Posts } from '../services/api.ts';
import { connectToCluster, fail, stopSignal } from '../services/process.ts';
import { discover } from '../services/registry.ts';
import { createStub } from '../services/rpc.ts';
import { Provider } from './provider.ts';
import { ASSET_VERSION, serveSite } from './server.ts';
import { Site } from './site.ts';
import { Tokens } from './tokens.ts';

const {
  FEED_HOST: host = '127.0.0.1',
  FEED_PORT: port = '8081',
  FEED_URL: site = `http://${host}:${port}`,
  FEED_BEHIND_PROXY,
  FEED_OIDC_ISSUER: issuer,
  FEED_OIDC_CLIENT_ID: clientId = 'feed',
  FEED_OIDC_CLIENT_SECRET: clientSecret = '',
} = process.env;

/** Returns the secret that signs tokens. The first web server generates it, and the others read it. */
async function sharedSecret(client: Client): Promise<string> {
  try {
    await client.kv.cas('feed/secret', null, randomBytes(32).toString('base64url'));
  } catch (error) {
    // Code 6: the secret already exists.
    if (!(error instanceof RefusedError && error.code === 6)) throw error;
  }
  return (await client.kv.get('feed/secret'))?.value as string;
}

const client = await connectToCluster();
const server = serveSite(
  new Site({
    accounts: createStub<Accounts>('Accounts', discover(client, 'accounts')),
    posts: createStub<Posts>('Posts', discover(client, 'posts')),
    tokens: new Tokens(await sharedSecret(client)),
    provider: issuer === undefined ? null : new Provider({ issuer, clientId, clientSecret, site }),
    version: ASSET_VERSION,
  }),
  { isBehindProxy: FEED_BEHIND_PROXY === '1', isSecure: site.startsWith('https:') },
);
server
  .on('error', fail)
  .listen(Number(port), host, () => process.stdout.write(`web listens on ${host}:${port}\n`));
stopSignal.addEventListener('abort', async () => {
  server.close();
  server.closeAllConnections();
  await client.close();
  process.exit();
});
