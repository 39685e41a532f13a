// How a client authenticates without sending the token.

import test, { type ExecutionContext } from 'ava';
import { fetchAuthenticated } from '../../../agent/http/proof.ts';
import { hmac } from '../../../agent/token.ts';
import { hmacOfPage } from '../../../web/console/hmac.ts';
import { serve } from '../serve.ts';

const TOKEN = 'sixteen-letters-';

/** Returns the Authorization headers that reach an agent whose WWW-Authenticate header is `ways`. */
async function sentTo(t: ExecutionContext, ways: string): Promise<string[]> {
  const sent: string[] = [];
  const server = await serve(t, (request, response) => {
    const { authorization = 'nothing' } = request.headers;
    sent.push(authorization);
    response.writeHead(authorization === 'nothing' ? 401 : 200, { 'www-authenticate': ways });
    response.end('{"error":{"code":"token-required"}}');
  });
  const url = new URL(`http://${server}/api/faults?here=1`);
  const change = { method: 'DELETE', signal: AbortSignal.timeout(60_000) };
  await fetchAuthenticated(url, change, TOKEN, hmac);
  return sent;
}

test('fetchAuthenticated: shows a proof, and never the token, to an agent that takes one', async (t) => {
  const proof = hmac(TOKEN, 'bramble-agent-1\nonce\nDELETE\n/api/faults?here=1\n');
  const sent = await sentTo(t, 'Bearer, Bramble nonce="once"');
  t.deepEqual(sent, ['nothing', `Bramble nonce="once", proof="${proof}"`]);
});

test('fetchAuthenticated: a server that offers no nonce never gets the token', async (t) => {
  t.deepEqual(await sentTo(t, 'Bearer'), ['nothing']);
});

test('hmacOfPage: is the HMAC that agents compute', (t) => {
  // RFC 4231, test case 2.
  const known = '5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843';
  t.is(hmacOfPage('Jefe', 'what do ya want for nothing?'), known);
  for (const [key, text] of [
    ['k'.repeat(200), ''],
    [TOKEN, 'n1 ↔ n2 “ü”'.repeat(50)],
  ] as const) {
    t.is(hmacOfPage(key, text), hmac(key, text));
  }
});
