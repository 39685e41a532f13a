// Authentication and rate limiting of mutating requests.

import test from 'ava';
import { Authenticator } from '../../../agent/http/authenticator.ts';
import { ApiProblem } from '../../../agent/http/problem.ts';
import { signedHead } from '../../../agent/http/proof.ts';
import type { Request } from '../../../agent/http/server.ts';
import { hmac } from '../../../agent/token.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const TOKEN = 'sixteen-letters-';
const ask = (authorization?: string, remoteAddress = '10.0.0.9') =>
  ({ headers: { authorization }, remoteAddress }) as unknown as Request;

async function codeOf(gate: Authenticator, request: Request): Promise<string> {
  try {
    await gate.authenticate(request);
    return 'passed';
  } catch (error) {
    return error instanceof ApiProblem ? `${error.status} ${error.code}` : String(error);
  }
}

async function nonceOf(gate: Authenticator): Promise<string> {
  const error = await gate.authenticate(ask()).catch((refusal: ApiProblem) => refusal);
  return /nonce="(.*)"/.exec(error?.headers['www-authenticate'] ?? '')?.[1] ?? '';
}

/** A request that a client has signed with `token`. `changed` alters it after signing. */
function signed(nonce: string, token = TOKEN, changed: Partial<Request> = {}): Request {
  const [method, target, body] = ['POST', '/api/faults', '{"kind":"pause"}'];
  const proof = hmac(token, `${signedHead(nonce, method, target)}${body}`);
  const { headers, remoteAddress } = ask(`Bramble nonce="${nonce}", proof="${proof}"`);
  return {
    headers,
    remoteAddress,
    method,
    target,
    bytes: async () => Buffer.from(body),
    ...changed,
  } as Request;
}

test('Authenticator: a retiring token passes for as long as its file exists', async (t) => {
  const old = 'the-token-of-a-lost-card';
  let retiring: string | null = old;
  const gate = new Authenticator(TOKEN, new ManualClock(), () => retiring);
  const codes = async (token: string) => [
    await codeOf(gate, ask(`Bearer ${token}`)),
    await codeOf(gate, signed(await nonceOf(gate), token)),
  ];
  t.deepEqual([...(await codes(old)), ...(await codes(TOKEN))], Array(4).fill('passed'));
  retiring = null;
  t.deepEqual(await codes(old), Array(2).fill('401 wrong-token'));
});

test('Authenticator: the right token passes, and a missing or wrong token gets its own error', async (t) => {
  const gate = new Authenticator(TOKEN, new ManualClock());
  t.is(await codeOf(gate, ask(`Bearer ${TOKEN}`)), 'passed');
  t.is(await codeOf(gate, ask()), '401 token-required');
  t.is(await codeOf(gate, ask(`Basic ${TOKEN}`)), '401 token-required');
  t.is(await codeOf(gate, ask(`Bearer ${TOKEN}x`)), '401 wrong-token');
  t.is(await codeOf(new Authenticator(null, new ManualClock()), ask(`Bearer ${TOKEN}`)), '401 no-token');
});

test('Authenticator: after too many tries it refuses an address for a while, even with the right token', async (t) => {
  const clock = new ManualClock();
  const gate = new Authenticator(TOKEN, clock);
  const tries = async (): Promise<number> => {
    let count = 0;
    while ((await codeOf(gate, ask('Bearer wrong'))) === '401 wrong-token') count++;
    return count;
  };
  t.is(await tries(), 60);
  t.is(await codeOf(gate, ask(`Bearer ${TOKEN}`)), '429 too-many-requests');
  t.is(await codeOf(gate, ask(`Bearer ${TOKEN}`, '10.0.0.1')), 'passed', 'other addresses are not affected');
  clock.advance(1_000);
  t.is(await tries(), 20);
  clock.advance(3_600_000);
  t.is(await tries(), 60);
});

test('Authenticator: a proof of the token passes once, and for the request that it was made for', async (t) => {
  const clock = new ManualClock();
  const gate = new Authenticator(TOKEN, clock);
  const request = signed(await nonceOf(gate));
  t.is(await codeOf(gate, request), 'passed');
  t.is(await codeOf(gate, request), '401 stale-proof', 'an eavesdropper replays it');
  for (const changed of [
    { method: 'DELETE' },
    { target: '/api/faults?here=1' },
    { bytes: async () => Buffer.from('{"kind":"kill"}') },
  ]) {
    t.is(await codeOf(gate, signed(await nonceOf(gate), TOKEN, changed)), '401 wrong-token');
  }
  t.is(await codeOf(gate, signed(await nonceOf(gate), 'another-sixteen-letters')), '401 wrong-token');
  t.is(
    await codeOf(gate, signed(await nonceOf(new Authenticator(TOKEN, clock)))),
    '401 stale-proof',
    'of another agent',
  );
  const old = signed(await nonceOf(gate));
  clock.advance(60_000);
  t.is(await codeOf(gate, old), '401 stale-proof');
});

test('Authenticator: requesting nonces does not count towards the rate limit', async (t) => {
  const gate = new Authenticator(TOKEN, new ManualClock());
  for (let count = 0; count < 100; count++) await nonceOf(gate);
  t.is(await codeOf(gate, signed(await nonceOf(gate))), 'passed');
});
