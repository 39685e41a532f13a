// A value in the wrong place must not reach stderr, which ends up in logs and in cron's mail.

import test from 'ava';
import { COMMANDS } from '#cli/table.ts';
import { quoteInput } from '../../../gateway/http/validation.ts';
import { runCli } from '../../cli/support.ts';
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
