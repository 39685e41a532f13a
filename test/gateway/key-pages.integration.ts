// Browsing keys by page, and the description of an API token.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { connect } from 'bramble';
import { jsonOf, startGateway } from '../support/gateways.ts';
import { startServer, temporaryFolder } from '../support/processes.ts';

interface Page {
  readonly keys: readonly { readonly key: string }[];
  readonly folders: readonly string[];
  readonly next: string | null;
}

test('GET /v1/keys pages through folders, searches, names owners and obeys a token’s prefixes', async (t) => {
  const server = await startServer(t);
  const file = join(temporaryFolder(t), 'tokens.json');
  const token = 'a-token-for-the-app';
  writeFileSync(file, JSON.stringify({ app: { token, may: ['read'], prefixes: ['a/'] } }), { mode: 0o600 });
  const flags = ['--insecure', '--optional-tokens', file];
  const { ask } = await startGateway(t, [server.address], { flags });
  await using client = await connect({ servers: [server.address], insecure: true });
  await client.write(Array.from({ length: 100 }, (_, at) => ({ put: `a/${at}`, value: `value ${at}` })));
  await client.write(['a', 'b/\uffffx', 'b/\uffffy', 'c'].map((put) => ({ put, value: 'é'.repeat(300) })));
  const lock = await client.lock('owner');
  const { revision } = await client.kv.put('d', 'Needle', { lock, bound: true });

  const names = async (query: string): Promise<string[]> => {
    const all: string[] = [];
    for (let after: string | null = ''; after !== null;) {
      const page: Page = await jsonOf<Page>(ask(`/keys?${query}&after=${encodeURIComponent(after)}`));
      all.push(...page.folders, ...page.keys.map(({ key }) => key));
      after = page.next;
    }
    return all;
  };
  t.deepEqual(await names('folders&limit=1'), ['a', 'a/', 'b/', 'c', 'd']);
  t.is(new Set(await names('prefix=a/&limit=7')).size, 100);
  t.deepEqual(await names('contains=VALUE%2042'), ['a/42']);
  t.deepEqual((await jsonOf<Page>(ask('/keys?contains=needle'))).keys as unknown, [
    { key: 'd', revision, bytes: 6, preview: 'Needle', owner: { lock: 'owner', token: lock.token } },
  ]);
  t.like(await jsonOf(ask('/keys?prefix=c')), { keys: [{ bytes: 600, preview: 'é'.repeat(200) }] });

  const headers = { authorization: `Bearer ${token}` };
  t.deepEqual(await jsonOf(ask('/token', { headers })), { name: 'app', may: ['read'], prefixes: ['a/'] });
  t.is((await ask('/keys', { headers })).status, 403);
  t.is(((await jsonOf<Page>(ask('/keys?prefix=a/&after=a/99', { headers }))) as Page).keys.length, 0);
  t.is((await ask('/token')).status, 401);
  t.is((await ask('/token', { headers: { authorization: 'Bearer another' } })).status, 401);
});
