// Which requests a gateway admits.

import test from 'ava';
import { Access, checkScope, isInScope } from '../../gateway/access/access.ts';
import { ANONYMOUS, type Principal, parseTokens } from '../../gateway/access/tokens.ts';
import { Problem } from '../../gateway/http/problem.ts';

const sensor: Principal = {
  name: 'sensor',
  isAuthenticated: true,
  may: ['write'],
  prefixes: ['home/', 'home-'],
};
const isOwnName = (host: string): boolean => host === '10.0.0.1:7780';
const open = new Access({ tokens: null, isOwnName });
const closed = new Access({ tokens: { find: (token) => (token === 'right' ? sensor : null) }, isOwnName });

function reasonOf(run: () => unknown): string {
  try {
    run();
    return 'none';
  } catch (error) {
    return error instanceof Problem ? error.body.reason : String(error);
  }
}

const refusalOf = (access: Access, ...request: Parameters<Access['admit']>): string =>
  reasonOf(() => access.admit(...request));

const head = (headers: Record<string, string>, host = '10.0.0.1:7780') => ({ headers, host });

test('Access: a web page of another origin is refused, with and without a token', (t) => {
  const foreign: Record<string, string>[] = [
    { origin: 'http://example.org' },
    { origin: 'http://10.0.0.1:8080' },
    { origin: 'null' },
    { 'sec-fetch-site': 'cross-site' },
    { 'sec-fetch-site': 'same-site' },
  ];
  for (const headers of foreign) {
    t.is(refusalOf(open, head(headers), 'read'), 'foreign-origin', JSON.stringify(headers));
    const known = { ...headers, authorization: 'Bearer right' };
    t.is(refusalOf(closed, head(known), 'write'), 'foreign-origin');
    t.is(refusalOf(closed, head(headers), null), 'foreign-origin');
  }
  t.is(
    open.admit(head({ origin: 'http://10.0.0.1:7780', 'sec-fetch-site': 'same-origin' }), 'read'),
    ANONYMOUS,
  );
  t.is(open.admit(head({ 'sec-fetch-site': 'none' }), 'read'), ANONYMOUS);
});

test('Access: a page behind a proxy that replaces Host is of the same origin', (t) => {
  const origin = 'https://home.example';
  const authorization = 'Bearer right';
  for (const proof of [{ 'sec-fetch-site': 'same-origin' }, { 'x-forwarded-host': 'home.example' }]) {
    const behindProxy = head({ origin, authorization, ...proof } as unknown as Record<string, string>);
    t.is(closed.admit(behindProxy, 'write'), sensor);
    // Without tokens, a page could make its own name lead to the proxy.
    t.is(refusalOf(open, behindProxy, 'write'), 'foreign-origin');
  }
});

test('Access: a gateway without tokens refuses a host name that is not its own', (t) => {
  t.is(refusalOf(open, head({}, 'rebound.example.org'), 'read'), 'other-host');
  t.is(closed.admit(head({ authorization: 'Bearer right' }, 'proxy.example.org'), 'write'), sensor);
});

test('Access: a token is needed, must be known, and must allow what is asked for', (t) => {
  t.is(refusalOf(closed, head({}), 'read'), 'token-missing');
  t.is(refusalOf(closed, head({ authorization: 'Bearer wrong' }), 'read'), 'token-unknown');
  t.is(refusalOf(closed, head({ authorization: 'Bearer right' }), 'read'), 'not-allowed');
  const basic = `Basic ${Buffer.from('sensor:right').toString('base64')}`;
  t.is(closed.admit(head({ authorization: basic }), 'write'), sensor);
  t.is(closed.admit(head({}), null), ANONYMOUS);
});

test('checkScope: a token reaches only the names under its prefixes', (t) => {
  t.is(
    reasonOf(() => checkScope(sensor, 'home/kitchen')),
    'none',
  );
  for (const name of ['', 'home', 'homes', 'Home/a', 'app/home/']) {
    t.is(
      reasonOf(() => checkScope(sensor, name)),
      'not-allowed',
      name,
    );
  }
  t.true(isInScope(ANONYMOUS, ''));
});

test('checkScope: a prefix covers the recipe keys of its names, and nothing else under _bramble/', (t) => {
  const app: Principal = { ...sensor, prefixes: ['app', 'db@1'] };
  const own = [
    'elections/app',
    'services/app/web@7',
    'services/app@',
    'consumers/apples@x',
    'jobs/app@running',
  ];
  for (const key of own.map((rest) => `_bramble/${rest}`)) {
    t.notThrows(() => checkScope(app, key, 'key'), key);
    t.throws(() => checkScope(app, key, 'name'), { message: /limited to the prefixes/ }, key);
  }
  const foreign = [
    '',
    'jobs/',
    'jobs/ap',
    'jobs/x/app',
    'jobs/@app',
    'consumers/x@app',
    'services/db@1',
    'other/app',
  ];
  for (const key of [...foreign.map((rest) => `_bramble/${rest}`), 'x/_bramble/jobs/app'])
    t.throws(() => checkScope(app, key, 'key'), { message: /limited to the prefixes/ }, key);
});

test('parseTokens: an error says what is wrong, and never quotes a secret', (t) => {
  const wrong: [string, RegExp][] = [
    ['[]', /one JSON object/],
    ['{', /Cannot read the tokens/],
    ['{"a":{"token":x0123456789abcdef}}', /invalid JSON: unexpected character[^0-9]*$/],
    ['{"a":{"token":"short"}}', /"a" in FILE needs a "token" of at least 16/],
    ['{"a":{"token":"0123456789abcdef","may":["all"]}}', /must be a list of read, write, administer/],
    ['{"a":{"token":"0123456789abcdef","prefix":"x"}}', /unknown field "prefix"/],
    [
      '{"a":{"token":"0123456789abcdef"},"b":{"token":"0123456789abcdef"}}',
      /"a" and "b" in FILE are the same/,
    ],
  ];
  for (const [text, message] of wrong) {
    const error = t.throws(() => parseTokens(Buffer.from(text), 'FILE'), { message });
    t.notRegex(error?.message ?? '', /0123456789abcdef/);
  }
  const [[, holder] = []] = parseTokens(Buffer.from('{"a":{"token":"0123456789abcdef"}}'), 'FILE');
  t.deepEqual(holder, { name: 'a', isAuthenticated: true, may: ['read', 'write'], prefixes: null });
});
