// API tokens over their life: what they reveal, and what their revocation ends.

import { chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { jsonOf, Reading, startGateway } from '../support/gateways.ts';
import { bramble, eventually, startServer, temporaryFolder } from '../support/processes.ts';

async function withTokens(t: ExecutionContext, made: readonly (readonly string[])[], flags: string[] = []) {
  const file = join(temporaryFolder(t), 'tokens.json');
  const command = (...args: string[]) => bramble(t, ['gateway', 'token', ...args, '--tokens', file]);
  const [server, ...printed] = await Promise.all([startServer(t), ...made.map((args) => command(...args))]);
  const gateway = await startGateway(t, [server.address], {
    flags: ['--insecure', '--tokens', file, ...flags],
  });
  const secrets = printed.map(({ stdout }) => stdout.toString().trim());
  const as =
    (at: number) =>
    (method: string, path: string, body: string | null = null, headers = {}) =>
      gateway.ask(path, { method, body, headers: { authorization: `Bearer ${secrets[at]}`, ...headers } });
  return { file, command, gateway, secrets, as };
}

test('revoking a token ends its streams and renewals, also if it is the last one', async (t) => {
  const { file, command, secrets, as } = await withTokens(t, [['guest', '--prefixes', 'g'], ['owner']]);
  const [guest, owner] = [as(0), as(1)];
  const listed = (await command('list')).stdout.toString();
  t.regex(listed, /^guest +read,write +g$/m);
  t.false(secrets.some((secret) => listed.includes(secret)));
  const lease = 'a'.repeat(32);
  const open = async (response: Promise<Response>, pattern: RegExp): Promise<Reading> => {
    const reading = new Reading(await response);
    await reading.until(pattern);
    return reading;
  };
  const watcher = await open(guest('GET', '/kv?prefix=g&as=events'), /reset/);
  const held = await open(guest('POST', '/locks/g1'), /token/);
  const leased = await open(guest('POST', `/locks/g2?lease=${lease}&ttl=3s`), /token/);
  const others = await open(owner('GET', '/kv?as=events'), /reset/);

  chmodSync(file, 0o640);
  t.is((await command('revoke', 'guest')).code, 0);
  t.is(statSync(file).mode & 0o777, 0o640);
  await t.throwsAsync(watcher.until(/never/));
  t.regex(await held.until(/"problem".*\n/), /"state":"lost".*"token-unknown"/);
  t.regex(await leased.until(/"problem".*\n/), /"state":"refused".*"token-unknown"/);
  t.is((await guest('POST', `/leases/${lease}`)).status, 401);
  await eventually(
    async () => (await jsonOf<[]>(owner('GET', '/locks'))).length === 0,
    'both locks are free',
  );
  await owner('PUT', '/kv/later', '1');
  await others.until(/later/);

  t.is((await command('revoke', 'guest')).code, 1);
  await command('revoke', 'owner');
  await t.throwsAsync(others.until(/never/));
  t.is((await owner('GET', '/kv')).status, 401);
});

test('a token that may only write reads no values, and an allowed origin sees every response', async (t) => {
  const origin = 'https://app.example';
  const { gateway, as } = await withTokens(
    t,
    [['sensor', '--may', 'write']],
    ['--allow-origin', `${origin}/`],
  );
  const sensor = as(0);
  await sensor('PUT', '/kv/pin', '4711');
  t.like(await jsonOf(sensor('POST', '/kv/pin?add=0')), { value: null });
  t.deepEqual(await jsonOf(sensor('POST', '/writes', '[{"add":"pin","by":0}]')), { results: [null] });
  t.is((await sensor('POST', '/writes', '[{"cas":"pin","expect":"4711","value":"4711"}]')).status, 403);
  t.is((await sensor('POST', `/kv/pin?add=${2 ** 52}`)).status, 403);
  t.is((await sensor('PUT', '/kv/a', '1', { 'idempotency-key': 'k'.repeat(255) })).status, 200);

  const asked = {
    origin,
    'access-control-request-method': 'PUT',
    'access-control-request-headers': 'if-match',
  };
  const preflight = await gateway.ask('/kv/a', { method: 'OPTIONS', headers: asked });
  t.deepEqual([preflight.status, preflight.headers.get('access-control-allow-headers')], [204, 'if-match']);
  const refused = await gateway.ask('/kv/a', { headers: { origin } });
  t.regex(refused.headers.get('www-authenticate') ?? '', /^Basic realm=.*Bearer/);
  for (const { headers } of [preflight, refused, await sensor('PUT', '/kv/a', '1', { origin })])
    t.is(headers.get('access-control-allow-origin'), origin);
  const foreign = await sensor('PUT', '/kv/a', '1', { origin: `${origin}.org` });
  t.deepEqual([foreign.status, foreign.headers.get('access-control-allow-origin')], [403, null]);
});

test('a renewed token keeps the rights and prefixes that its command does not name', async (t) => {
  const folder = temporaryFolder(t);
  const old = { token: 'the-leaked-secret-0123', may: ['read'], prefixes: ['home/'] };
  writeFileSync(join(folder, 'tokens.json'), JSON.stringify({ display: old }));
  const run = (...args: string[]) => bramble(t, ['gateway', 'token', ...args], { folder });
  const steps = [
    [[], { may: ['read'], prefixes: ['home/'] }, /the rights read for the prefixes home\/\./],
    [['--prefixes', 'shed/'], { may: ['read'], prefixes: ['shed/'] }, /read for the prefixes shed\//],
    [['--may', 'write'], { may: ['write'], prefixes: ['shed/'] }, /write for the prefixes shed\//],
    [['--all-names'], { may: ['write'] }, /write for all names/],
  ] as const;
  for (const [flags, scope, message] of steps) {
    const { stdout, stderr } = await run('display', ...flags);
    const { display } = JSON.parse(readFileSync(join(folder, 'tokens.json'), 'utf8'));
    t.deepEqual(display, { token: stdout.toString().trim(), ...scope });
    t.not(display.token, old.token);
    t.regex(stderr, message);
  }
  t.is((await run('display', '--all-names', '--prefixes', 'a')).code, 2);
  const { token: _, ...fresh } = JSON.parse((await run('new', '--json')).stdout.toString());
  t.deepEqual(fresh, { name: 'new', may: ['read', 'write'] });
});

test('a repeated name gets a warning with its line, and an edit keeps both entries', async (t) => {
  const folder = temporaryFolder(t);
  const path = join(folder, 'tokens.json');
  const entries = [
    '  "sensor": {"token": "first-secret-0123456789", "prefixes": ["küche/"]}',
    '  "sensor": {"token": "second-secret-0123456789", "prefixes": ["shed/"]}',
  ].join(',\n');
  writeFileSync(path, `{\n${entries}\n}\n`);
  const run = (...args: string[]) => bramble(t, ['gateway', 'token', ...args], { folder });
  const { stdout, stderr } = await run('list', '--json');
  t.like(JSON.parse(stdout.toString()), { name: 'sensor', prefixes: ['shed/'] });
  t.regex(stderr, /line 3: the field \\"sensor\\" is given twice/);
  t.is((await run('display')).code, 0);
  t.true(readFileSync(path, 'utf8').includes(entries));
  await run('revoke', 'sensor');
  t.deepEqual(Object.keys(JSON.parse(readFileSync(path, 'utf8'))), ['display']);
});
