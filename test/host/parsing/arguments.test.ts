// Parsing a command line into a command, flags and arguments.

import test from 'ava';
import { closestMatch, findCommand } from '#host/parsing/arguments.ts';
import type { Flag } from '#host/parsing/command.ts';
import { probe, runCli } from '../../cli/support.ts';

const FLAGS: readonly Flag[] = [
  { name: 'limit', type: 'integer', placeholder: 'N', help: 'how many' },
  { name: 'wait', type: 'duration', placeholder: 'TIME', help: 'how long' },
  { name: 'json', type: 'switch', help: 'as JSON' },
  { name: 'name', type: 'text', placeholder: 'NAME', help: 'which' },
];

test('main: accepts flags before and after arguments, with a space or an equals sign', async (t) => {
  const command = probe({ flags: FLAGS });
  const result = await runCli(['probe', '--limit', '3', 'x', '--json', '--wait=250ms'], {
    commands: [command],
  });
  t.is(result.exit, 0);
  t.deepEqual(command.seen.context?.positionals, ['x']);
  t.is(command.seen.context?.settings.number('limit'), 3);
  t.is(command.seen.context?.settings.number('wait'), 250);
  t.true(command.seen.context?.settings.switch('json'));
});

test('main: accepts flags before and within a command’s name', async (t) => {
  for (const words of [
    ['--json', '--name', 'kv', 'kv', 'get', 'x'],
    ['kv', '--name=kv', '--json', 'get', 'x'],
  ]) {
    const get = probe({ words: ['kv', 'get'], flags: FLAGS });
    t.is((await runCli(words, { commands: [get] })).exit, 0);
    t.deepEqual(get.seen.context?.positionals, ['x']);
    t.is(get.seen.context?.settings.text('name'), 'kv');
    t.true(get.seen.context?.settings.switch('json'));
  }
  const lock = probe({ words: ['lock'], flags: FLAGS });
  const commands = [lock, probe({ words: ['lock', 'list'] }), probe({ words: ['kv', 'get'], flags: FLAGS })];
  await runCli(['lock', '--json', 'list'], { commands });
  t.deepEqual(lock.seen.context?.positionals, ['list']);
  t.regex(JSON.parse((await runCli(['--json'], { commands })).stderr).error, /unknown command "--json"/);
  t.regex((await runCli(['kv', '--json'], { commands })).stderr, /missing subcommand; expected one of get/);
});

const wrong: readonly (readonly [string, readonly string[], RegExp])[] = [
  ['an unknown flag', ['probe', '--limt', '3'], /unknown flag --limt; did you mean --limit\?/],
  [
    'an unknown flag with no close match',
    ['probe', '--zzzzzz'],
    /unknown flag --zzzzzz; valid flags are --limit/,
  ],
  ['a prefix of a flag', ['probe', '--lim', '3'], /unknown flag --lim/],
  ['an unknown short flag', ['probe', '-x'], /unknown flag -x/],
  ['a value like a flag', ['probe', '-nothing'], /unknown flag -n; .*if it is a value, write -- before it/],
  ['a flag without its value', ['probe', '--limit'], /--limit needs a value: --limit N/],
  [
    'a flag whose value is a flag',
    ['probe', '--name', '--json'],
    /--name needs a value, but "--json" follows/,
  ],
  ['a switch with a value', ['probe', '--json=yes'], /--json takes no value/],
  [
    'a bare number for a duration',
    ['probe', '--wait', '10'],
    /--wait must be a number with its unit.*not "10"/,
  ],
  ['a fraction for an integer', ['probe', '--limit', '1.5'], /--limit must be a non-negative integer/],
  ['a negative integer', ['probe', '--limit=-1'], /--limit must be a non-negative integer/],
  ['an empty string', ['probe', '--name='], /--name must not be empty/],
  ['an extra argument', ['probe', 'a', 'b'], /unexpected argument "b"; quote a value that has spaces/],
  ['an unknown command', ['prob'], /unknown command "prob"; did you mean probe\?/],
  ['an unknown command with no close match', ['zzzzzz'], /bramble help lists the commands/],
];
for (const [what, words, message] of wrong) {
  test(`main: ${what} is a usage error that names the problem`, async (t) => {
    const result = await runCli(words, { commands: [probe({ flags: FLAGS })] });
    t.is(result.exit, 2);
    t.is(result.stdout, '');
    t.regex(result.stderr.startsWith('{') ? JSON.parse(result.stderr).error : result.stderr, message);
  });
}

test('main: a dash before anything but a letter begins a value, not a flag', async (t) => {
  for (const value of ['-', '-5', '-5.2--3', '- milk -- and eggs']) {
    const command = probe({ flags: FLAGS });
    t.is((await runCli(['probe', value, '--json'], { commands: [command] })).exit, 0);
    t.deepEqual(command.seen.context?.positionals, [value]);
    t.true(command.seen.context?.settings.switch('json'));
    await runCli(['probe', '--name', value], { commands: [command] });
    t.is(command.seen.context?.settings.text('name'), value);
  }
  const wrapper = probe({ child: 'required' });
  await runCli(['probe', '--', 'nice', '-5', 'ls'], { commands: [wrapper] });
  t.deepEqual(wrapper.seen.context?.child, ['nice', '-5', 'ls']);
});

test('main: if an argument and CMD may both be left out, the first -- belongs to the argument', async (t) => {
  const command = probe({ child: 'optional' });
  const given = async (...words: string[]) => {
    await runCli(['probe', ...words], { commands: [command] });
    return [command.seen.context?.positionals, command.seen.context?.child];
  };
  t.deepEqual(await given('--', 'app/'), [['app/'], null]);
  t.deepEqual(await given('--', 'app/', '--', 'ls'), [['app/'], ['ls']]);
  t.deepEqual(await given('', '--', 'ls', '--', '-l'), [[''], ['ls', '--', '-l']]);
});

test('main: a missing argument is named', async (t) => {
  const result = await runCli(['probe'], { commands: [probe({ positionals: [{ name: 'LOG' }] })] });
  t.is(result.exit, 2);
  t.regex(result.stderr, /LOG is missing; usage: bramble probe LOG/);
});

test('main: if a command takes no CMD, everything after -- is an argument', async (t) => {
  const command = probe({ flags: FLAGS });
  await runCli(['probe', '--', '--limit'], { commands: [command] });
  t.deepEqual(command.seen.context?.positionals, ['--limit']);
  t.is(command.seen.context?.child, null);
});

test('main: if a command takes a CMD, everything after -- is that CMD, unchanged', async (t) => {
  const command = probe({ flags: FLAGS, child: 'optional' });
  await runCli(['probe', 'x', '--', 'ls', '--json', '--', '-h'], { commands: [command] });
  t.deepEqual(command.seen.context?.positionals, ['x']);
  t.deepEqual(command.seen.context?.child, ['ls', '--json', '--', '-h']);
  t.false(command.seen.context?.settings.switch('json'));
});

test('main: a name that begins with a dash needs its own --, before the -- of CMD', async (t) => {
  const read = async (...words: string[]) => {
    const command = probe({ positionals: [{ name: 'NAME' }], child: 'optional', flags: FLAGS });
    const { exit } = await runCli(['probe', ...words], { commands: [command] });
    return exit === 0 ? [command.seen.context?.positionals, command.seen.context?.child] : exit;
  };
  t.deepEqual(await read('--json', '--', '-x', '--', 'sh', '--', '-c'), [['-x'], ['sh', '--', '-c']]);
  t.deepEqual(await read('--', '--name'), [['--name'], null]);
  // If the user forgets the lock's name, the CMD must not be taken for it.
  t.is(await read('--', 'sh'), 2);
  t.is(await read('--', 'a', '--', 'sh'), 2);
  t.is(await read('--', '--', 'sh'), 2);
});

test('main: CMD without --, nothing after --, and a required CMD left out are usage errors', async (t) => {
  const optional = probe({ child: 'optional' });
  t.regex((await runCli(['probe', 'x', 'ls'], { commands: [optional] })).stderr, /put -- before the command/);
  t.regex((await runCli(['probe', 'x', '--'], { commands: [optional] })).stderr, /nothing follows --/);
  const required = await runCli(['probe', 'x'], { commands: [probe({ child: 'required' })] });
  t.is(required.exit, 2);
  t.regex(required.stderr, /the command to run is missing/);
});

test('findCommand: the longest match wins, and a CMD goes to the command that takes one', (t) => {
  const lock = probe({ words: ['lock'], child: 'optional' });
  const list = probe({ words: ['lock', 'list'] });
  const commands = [lock, list];
  t.is(findCommand(commands, ['lock', 'list']), list);
  t.is(findCommand(commands, ['lock', 'files']), lock);
  t.is(findCommand(commands, ['lock', 'list', '--', 'ls']), lock);
  t.is(findCommand(commands, ['lok']), null);
});

test('main: a command that needs a subcommand lists its subcommands', async (t) => {
  const commands = [probe({ words: ['kv', 'get'] }), probe({ words: ['kv', 'put'] })];
  const { stdout: help } = await runCli(['kv', '--help'], { commands });
  t.regex(help, /kv get.*\n.*kv put/);
  t.like(await runCli(['kv'], { commands }), { exit: 2, stdout: help, stderr: '' });
  t.regex(
    (await runCli(['kv', 'set'], { commands })).stderr,
    /unknown subcommand "set"; expected one of get, put/,
  );
  t.regex((await runCli(['get', 'x'], { commands })).stderr, /unknown command "get"; did you mean kv get\?/);
});

test('nearest: a swap of neighbouring letters counts as one edit, and very different words are not suggested', (t) => {
  t.is(closestMatch('staus', ['status', 'server']), 'status');
  t.is(closestMatch('sevrer', ['status', 'server']), 'server');
  t.is(closestMatch('x', ['status', 'server']), null);
});
