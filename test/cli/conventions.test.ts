// The conventions that all commands share: groups in help, --quiet, and errors as JSON.

import test from 'ava';
import { UnknownOutcomeError } from '#core/base/errors.ts';
import { notice } from '#host/io/report.ts';
import { CLIENT_FLAGS } from '#host/parsing/flags.ts';
import { groupCommands } from '#host/parsing/groups.ts';
import { settingSourcesNote } from '#host/parsing/help.ts';
import { ALL_COMMANDS as commands } from '../../bin/commands.ts';
import { probe, runCli } from './support.ts';

const failing = probe({
  flags: CLIENT_FLAGS,
  async run(context) {
    context.output.progress('progress');
    notice(context, 'notice');
    context.output.message('warning');
    throw new UnknownOutcomeError('timed "out"');
  },
});

test('help: every command except completion and version has a named group', (t) => {
  const last = groupCommands(commands).at(-1);
  t.deepEqual(
    last?.commands.map(({ words }) => words.join(' ')),
    ['completion', 'version'],
  );
});

test('help: the example of a variable is never a flag that only the command line can set', (t) => {
  for (const command of commands.filter(({ flags }) => flags.some(({ isFlagOnly }) => !isFlagOnly))) {
    const [, name] = /--(\S+) is /.exec(settingSourcesNote(command))!;
    t.falsy(command.flags.find((flag) => flag.name === name)?.isFlagOnly, command.words.join(' '));
  }
});

test('--quiet: omits progress and notices, but not warnings or errors', async (t) => {
  for (const args of [
    ['probe', '--quiet'],
    ['-q', 'probe'],
  ]) {
    const result = await runCli(args, { commands: [failing], isTerminal: true });
    t.deepEqual(result, { exit: 3, stdout: '', stderr: 'warning\ntimed "out"\n' });
  }
});

test('--json: every line on stderr is JSON, and stdout stays empty on an error', async (t) => {
  const { stdout, stderr } = await runCli(['probe', '--json'], { commands: [failing] });
  t.is(stdout, '');
  t.deepEqual(
    stderr
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line)),
    [
      { message: 'notice' },
      { message: 'warning' },
      { error: 'timed "out"', exit: 3, code: null, reason: 'none', definite: false },
    ],
  );
});

test('--json: applies to usage errors, but not as an argument after --', async (t) => {
  t.like(JSON.parse((await runCli(['kv', 'get', '--json'], { commands })).stderr), { exit: 2 });
  t.like(JSON.parse((await runCli(['kvv'], { commands, environment: { BRAMBLE_JSON: '1' } })).stderr), {
    exit: 2,
  });
  t.regex((await runCli(['kv', 'get', '--', 'a', '--json'], { commands })).stderr, /^bramble kv get: /);
});

test('contradictory or dangerous flags are refused before connecting', async (t) => {
  for (const [args, problem] of [
    [['kv', 'get', 'a', '--raw', '--json'], /mutually exclusive/],
    [['append', 'a', 'text', '--from-json'], /mutually exclusive/],
    [['kv', 'delete', '--prefix', 'a', '--if-revision', '1'], /mutually exclusive/],
    [['kv', 'delete', '--prefix', ''], /matches every key/],
    [['kv', 'import', 'no-such-file'], /Cannot read no-such-file: ENOENT/],
    [['completion', 'fish'], /must be bash or zsh/],
  ] as const) {
    const { exit, stderr } = await runCli(args, { commands, environment: { BRAMBLE_FORCE: '1' } });
    t.is(exit, 2);
    t.regex(stderr, problem);
  }
});
