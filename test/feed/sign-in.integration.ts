// Signing in to the site of examples/feed by a real OpenID Connect provider on loopback.

import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import test from 'ava';
// The package has no types, and this single call needs none.
// @ts-expect-error
import OidcProvider from 'oidc-provider';
import { AccountService } from '../../examples/feed/services/accounts.ts';
import { PostService } from '../../examples/feed/services/posts.ts';
import { MemoryAccounts, MemoryPosts } from '../../examples/feed/storage/memory.ts';
import { Provider } from '../../examples/feed/web/provider.ts';
import { serveSite } from '../../examples/feed/web/server.ts';
import { Site } from '../../examples/feed/web/site.ts';
import { Tokens } from '../../examples/feed/web/tokens.ts';
import { type Page, Visitor } from '../support/feed.ts';
import { freePort, type Teardown } from '../support/processes.ts';

const CLIENT = { client_id: 'feed', client_secret: 'a secret for tests' };

async function listen(t: Teardown, server: Server, port = 0): Promise<string> {
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  t.teardown(() => {
    server.closeAllConnections();
    server.close();
  });
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A provider that accepts every login, and asks for a name and for consent. */
async function openProvider(t: Teardown, site: string): Promise<string> {
  const server = createServer();
  const issuer = await listen(t, server);
  const redirects = {
    redirect_uris: [`${site}/sign-in/back`],
    token_endpoint_auth_method: 'client_secret_post',
  };
  const provider = new OidcProvider(issuer, {
    clients: [{ ...CLIENT, ...redirects }],
    claims: { openid: ['sub'], profile: ['preferred_username'] },
    conformIdTokenClaims: false,
    findAccount: (_: unknown, sub: string) => ({
      accountId: sub,
      claims: () => ({ sub, preferred_username: 'Ann Example' }),
    }),
  });
  server.on('request', provider.callback());
  return issuer;
}

/** Fills in the provider's two pages, as a user would. */
async function signIn(visitor: Visitor, login: string): Promise<Page> {
  const actionOn = ({ text }: Page): string => /action="([^"]+)"/.exec(text)?.[1] as string;
  const asked = await visitor.open('/sign-in');
  const consent = await visitor.send(actionOn(asked), { prompt: 'login', login, password: 'any' });
  return visitor.send(actionOn(consent), { prompt: 'consent' });
}

test('sign-in: a user returns from the provider, chooses a name, and is recognized the next time', async (t) => {
  const port = await freePort();
  const url = `http://127.0.0.1:${port}`;
  const issuer = await openProvider(t, url);
  const accounts = new AccountService(new MemoryAccounts());
  const posts = new PostService(new MemoryPosts(), accounts);
  const provider = new Provider({ issuer, clientId: 'feed', clientSecret: CLIENT.client_secret, site: url });
  const site = new Site({ accounts, posts, tokens: new Tokens('x'), provider, version: '1' });
  await listen(t, serveSite(site, { isBehindProxy: false, isSecure: false }), port);

  const first = new Visitor(url);
  const choice = await signIn(first, 'person 17');
  t.regex(choice.text, /Choose your name/);
  t.regex(choice.text, /value="Ann Example"/);
  const identity = /name="identity" value="([^"]+)"/.exec(choice.text)?.[1] as string;
  t.is((await first.send('/sign-in/name', { identity: `${identity}x`, name: 'ann' })).status, 400);
  t.is((await first.send('/sign-in/name', { identity, name: 'Ann Example' })).status, 400);
  t.regex((await first.send('/sign-in/name', { identity, name: 'ann' })).text, /What is new, ann\?/);

  t.regex((await signIn(new Visitor(url), 'person 17')).text, /What is new, ann\?/);
  t.regex((await signIn(new Visitor(url), 'person 18')).text, /Choose your name/);
  t.is((await new Visitor(url).register('ann')).status, 409, 'no password opens the account');
  t.is((await new Visitor(url).open('/sign-in/back?code=1&state=2')).status, 400);
});
