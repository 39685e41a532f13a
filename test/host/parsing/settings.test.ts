// Precedence of settings: flags, then the environment, then the file, then the defaults.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { COMMANDS } from '#cli/table.ts';
import type { Flag } from '#host/parsing/command.ts';
import { probe, runCli } from '../../cli/support.ts';
import { temporaryFolder } from '../../support/processes.ts';

const FLAGS: readonly Flag[] = [
  { name: 'wait-time', type: 'duration', help: '', default: '1s' },
  { name: 'servers', type: 'list', help: '' },
  { name: 'insecure', type: 'switch', help: '' },
  { name: 'count', type: 'integer', help: '' },
  { name: 'name', type: 'text', help: '' },
  { name: 'from', type: 'integer', help: '' },
  { name: 'config', type: 'text', help: '' },
];

test('readSettings: a flag overrides the environment, which overrides the file, which overrides the default', async (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'c.json'), JSON.stringify({ waitTime: '2s' }));
  const command = probe({ flags: FLAGS });
  const waitTime = async (words: string[], environment: Record<string, string>) => {
    const result = await runCli(['probe', ...words], { commands: [command], environment, folder });
    t.is(result.exit, 0, result.stderr);
    return command.seen.context?.settings.number('wait-time');
  };
  t.is(await waitTime([], {}), 1_000);
  t.is(await waitTime(['--config', 'c.json'], {}), 2_000);
  t.is(await waitTime([], { BRAMBLE_CONFIG: 'c.json' }), 2_000);
  t.is(await waitTime(['--config', 'c.json'], { BRAMBLE_WAIT_TIME: '3s' }), 3_000);
  t.is(await waitTime(['--config', 'c.json', '--wait-time', '4s'], { BRAMBLE_WAIT_TIME: '3s' }), 4_000);
  t.is(await waitTime([], { BRAMBLE_WAIT_TIME: '' }), 1_000, 'an empty variable counts as not set');
});

test('readSettings: a flag has the same type in all commands of a family, so they can share one configuration', (t) => {
  const types = new Map<string, string>();
  for (const { family, flags } of COMMANDS) {
    for (const { name, type } of flags.filter(({ isFlagOnly }) => isFlagOnly !== true)) {
      t.is(types.get(`${family} ${name}`) ?? type, type, `--${name}`);
      types.set(`${family} ${name}`, type);
    }
  }
});

test('Settings.outranks: a flag outranks an environment variable, but not another flag', async (t) => {
  const command = probe({ flags: FLAGS });
  const outranks = async (words: string[], environment: Record<string, string>) => {
    await runCli(['probe', ...words], { commands: [command], environment });
    return command.seen.context?.settings.outranks('count', 'from');
  };
  t.true(await outranks(['--count', '1'], { BRAMBLE_FROM: '3' }));
  t.false(await outranks(['--from', '3'], { BRAMBLE_COUNT: '1' }));
  t.false(await outranks(['--from', '3', '--count', '1'], {}));
});

test('readSettings: a list is a JSON list or text with commas, and switches may be off', async (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(
    join(folder, 'c.json'),
    JSON.stringify({ servers: ['a:1', 'b:2'], insecure: false, count: 7 }),
  );
  const command = probe({ flags: FLAGS });
  await runCli(['probe', '--config', 'c.json'], { commands: [command], folder });
  t.deepEqual(command.seen.context?.settings.list('servers'), ['a:1', 'b:2']);
  t.false(command.seen.context?.settings.switch('insecure'));
  t.is(command.seen.context?.settings.number('count'), 7);
  await runCli(['probe', '--servers', 'a:1, b:2'], { commands: [command] });
  t.deepEqual(command.seen.context?.settings.list('servers'), ['a:1', 'b:2']);
});

test('readSettings: a configuration may begin with a byte order mark', async (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'c.json'), '\ufeff{"count":7}');
  const command = probe({ flags: FLAGS });
  await runCli(['probe', '--config', 'c.json'], { commands: [command], folder });
  t.is(command.seen.context?.settings.number('count'), 7);
});

test('readSettings: a file may hold keys of other commands of the same family only', async (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'c.json'), JSON.stringify({ other: 'x' }));
  const other: Flag = { name: 'other', type: 'text', help: '' };
  const command = probe({ flags: FLAGS });
  const sibling = probe({ words: ['sibling'], flags: [other] });
  const stranger = probe({ words: ['stranger'], flags: [other], family: 'server' });
  const words = ['probe', '--config', 'c.json'];
  t.is((await runCli(words, { commands: [command, sibling], folder })).exit, 0);
  t.is((await runCli(words, { commands: [command, stranger], folder })).exit, 78);
});

const badFiles: readonly (readonly [string, string, RegExp])[] = [
  ['no JSON', '{', /Cannot read the configuration c\.json/],
  ['a list', '[]', /must contain one JSON object/],
  ['null', 'null', /must contain one JSON object/],
  ['an unknown key', '{"server":"a:1"}', /unknown key "server"; did you mean "servers"\?/],
  ['a flag name with dashes', '{"wait-time":"1s"}', /unknown key "wait-time"; did you mean "waitTime"\?/],
  ['a string for a switch', '{"insecure":"1"}', /"insecure" must be true or false, not "1"/],
  ['a string for a number', '{"count":"7"}', /"count" must be a number/],
  ['a fraction', '{"count":7.5}', /"count" must be a non-negative integer/],
  ['a number for a duration', '{"waitTime":2}', /"waitTime" must be a string/],
  ['a duration without unit', '{"waitTime":"2"}', /"waitTime" must be a number with its unit/],
  ['a number for a string', '{"name":1}', /"name" must be a string/],
  ['numbers in a list', '{"servers":[1]}', /"servers" must be a list of strings/],
  ['a key given twice', '{"count":1,"count":2}', /the field "count" is given twice/],
  ['itself', '{"config":"c.json"}', /unknown key "config"/],
];
for (const [what, text, message] of badFiles) {
  test(`readSettings: a configuration with ${what} exits with 78 and names the problem`, async (t) => {
    const folder = temporaryFolder(t);
    writeFileSync(join(folder, 'c.json'), text);
    const result = await runCli(['probe', '--config', 'c.json'], {
      commands: [probe({ flags: FLAGS })],
      folder,
    });
    t.is(result.exit, 78);
    t.regex(result.stderr, message);
  });
}

test('readSettings: a missing configuration file exits with 78', async (t) => {
  const result = await runCli(['probe', '--config', 'none.json'], {
    commands: [probe({ flags: FLAGS })],
    folder: temporaryFolder(t),
  });
  t.is(result.exit, 78);
  t.regex(result.stderr, /ENOENT/);
});

for (const [name, value] of [
  ['BRAMBLE_INSECURE', 'yes'],
  ['BRAMBLE_COUNT', 'x'],
  ['BRAMBLE_WAIT_TIME', '2'],
  ['BRAMBLE_SERVERS', 'a,,b'],
] as const) {
  test(`readSettings: ${name}=${value} exits with 78 and names the variable`, async (t) => {
    const result = await runCli(['probe'], {
      commands: [probe({ flags: FLAGS })],
      environment: { [name]: value },
    });
    t.is(result.exit, 78);
    t.true(result.stderr.includes(`${name} `), result.stderr);
  });
}
