// A value in the wrong place must not reach stderr, which ends up in logs and in cron's mail.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import test from 'ava';
import { COMMANDS } from '#cli/table.ts';
import { connect } from '#core/index.ts';
import { findMisplacedSecret } from '#core/node/misplaced-secret.ts';
import { encodeInvitation } from '#node-manager/setup/invitation.ts';
import { ALL_COMMANDS } from '../../../bin/commands.ts';
import { quoteInput } from '../../../gateway/http/validation.ts';
import { runCli } from '../../cli/support.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { inCluster } from '../../support/simulated.ts';

const SECRET = 'MC4CAQAwBQYDK2VwBCIEIExampleExampleExampleExampleExampleExample0';
const PEM = `-----BEGIN PRIVATE KEY-----\n${SECRET}\n-----END PRIVATE KEY-----`;

test('a value that begins with dashes is not printed, and the error suggests --', async (t) => {
  for (const value of [PEM, `--${SECRET}`, `--${SECRET}==`]) {
    const { exit, stderr } = await runCli(['kv', 'put', 'key', value], { commands: COMMANDS });
    t.is(exit, 2);
    t.regex(stderr, /unknown flag --.{8}…; if it is a value, write -- before it\n$/);
  }
});

test('no usage or configuration error repeats a value', async (t) => {
  const lines = [PEM, SECRET].flatMap((value) => [
    [value],
    ['kv', value],
    ['kv', 'put', 'key', 'a', value],
    ['kv', 'put', 'key', 'a', `--json=${value}`],
    ['kv', 'put', 'key', 'a', '--timeout', value],
    ['kv', 'put', 'key', 'a', `--ttl=${value}`],
    ['kv', 'add', '--', 'key', value],
  ]);
  for (const args of [
    ...lines,
    ['kv', 'put', '--', PEM, 'key'],
    ['status', `--key-file=${PEM}`],
    ['status', `--config=${PEM}`],
    ['status', `--key-file=${PEM.replaceAll('\n', ' ')}`],
    ['status', `--key-file=bramble-key 1 client ${SECRET}`],
    ['gateway', 'token', 'list', `--tokens={"a":{"token":"${SECRET}"}}`],
  ])
    for (const json of ['', '1']) {
      const { exit, stderr } = await runCli(args, {
        commands: COMMANDS,
        environment: { BRAMBLE_JSON: json },
      });
      t.not(exit, 0);
      t.false(stderr.includes(SECRET.slice(0, 20)), stderr);
    }
  const { stderr } = await runCli(['status'], { commands: COMMANDS, environment: { BRAMBLE_KEY_FILE: PEM } });
  t.notRegex(stderr, /Example/);
});

test('the library and the gateway do not repeat a value that was given as a name', async (t) => {
  t.notRegex(quoteInput(PEM), /Example/);
  await inCluster(async ({ a }) => {
    await a.kv.put('key', PEM);
    for (const call of [
      () => a.kv.put(PEM, 'key'),
      () => a.append(PEM, 'log'),
      () => a.lock(PEM),
      () => a.write([{ put: PEM, value: 'key' }]),
      () => a.write([{ cas: 'key', expect: SECRET, value: SECRET }]),
      () => a.kv.add('key', 1),
      () => a.kv.add('key', SECRET as never),
      () => a.kv.put('key', 'name', SECRET as never),
    ])
      t.notRegex((await t.throwsAsync(async () => call())).message, /Example/);
  });
});

const HEX = '9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08';
const KEY = `bramble-key 1 client ${HEX}`;
const INVITATION = encodeInvitation({ type: 'client', servers: ['127.0.0.1:7700'], key: KEY });
const SECRETS = [
  KEY,
  `# bramble. Client key. Keep it secret. ${KEY}`,
  Buffer.from(KEY).toString('base64'),
  INVITATION,
  PEM,
  `${HEX}\n`,
  HEX.slice(0, 16),
  'q-7Vx_0aLkP3mZt9-RwYb2NcE8uHs5Jd',
  '/n4bQgYhMfWWaL+qgxVrQFaO/Txs',
  'correct-horse-battery-staple',
  'my-own-very-secret-agent-token',
  `key-${HEX.slice(0, 32)}`,
  'q-7Vx_key-kP3mZt9-RwYb2NcE8uHs5J',
];

test('a secret is told apart from a mistyped path, and from the name of a file that exists', (t) => {
  const folder = temporaryFolder(t);
  for (const secret of SECRETS) t.not(findMisplacedSecret(secret, folder), null, secret);
  writeFileSync(join(folder, HEX), '');
  for (const path of [
    HEX,
    `./${HEX}0`,
    `${HEX}.key`,
    `/no/such/${HEX}/token`,
    '/run/secrets/bramble_production_agent_token',
    'Secrets/Production2/AgentToken',
    join(folder, 'MyApp/AgentToken'),
    'C:\\Users\\Alice\\bramble\\agent-token',
    'bramble-agent-token-2',
    'bramble-key',
    'my-very-long-production-cluster-key-file-name',
    'k8s_Production2_agent_token_file',
    'bramble-invitation-2.txt',
  ])
    t.is(findMisplacedSecret(path, folder), null, path);
});

test('no flag, variable or field repeats a secret that it gets in place of a file', async (t) => {
  const folder = temporaryFolder(t);
  const others = ['backup', 'restore', 'history', 'members-file', 'config'];
  for (const { name, placeholder, isSecretFile } of ALL_COMMANDS.flatMap(({ flags }) => flags))
    if (placeholder === 'FILE' && !others.includes(name)) t.true(isSecretFile, name);
  for (const secret of SECRETS) {
    writeFileSync(join(folder, 'client.json'), JSON.stringify({ keyFile: secret }));
    for (const [args, environment] of [
      [['status', `--key-file=${secret}`], {}],
      [['status', `--config=${secret}`], {}],
      [['status', '--config', 'client.json'], {}],
      [['status'], { BRAMBLE_KEY_FILE: secret }],
      [['gateway', 'token', 'list'], { BRAMBLE_GATEWAY_TOKENS: secret }],
      [['key', 'derive', '--role', 'client', '--', secret, 'out.key'], {}],
      [['convert-files', '--', secret], {}],
      [['doctor', '--', secret], {}],
    ] as const) {
      const { exit, stderr } = await runCli(args, { commands: ALL_COMMANDS, environment, folder });
      t.is(exit, 78, stderr);
      t.regex(stderr, /^.{4,32} must name a file, but its value looks like a secret[^\d]+$/);
    }
    const error = await t.throwsAsync(connect({ servers: ['127.0.0.1:7700'], keyFile: secret }));
    t.regex(error.message, /looks like a secret/);
    t.false(inspect(error).includes(secret.trim().slice(-16)));
  }
  const { stderr } = await runCli(['status', '--key-file', '/no/such/client.key'], { commands: COMMANDS });
  t.regex(stderr, /\/no\/such\/client\.key: there is no such file/);
});

test('an API token that is given in place of its name is not repeated', async (t) => {
  const folder = temporaryFolder(t);
  const run = (...args: string[]) =>
    runCli(['gateway', ...args, '--tokens', 'tokens.json'], { commands: ALL_COMMANDS, folder });
  t.is((await run('token', 'thermostat')).exit, 0);
  for (const args of [
    ['token', 'revoke', SECRET],
    ['limit', SECRET, '--keys', '1'],
  ]) {
    const { exit, stderr } = await run(...args);
    t.is(exit, 1, stderr);
    t.notRegex(stderr, /Example/);
  }
  t.regex((await run('token', 'revoke', 'thermostats')).stderr, /"thermostats": .* has no such token/);
});
