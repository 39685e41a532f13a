// Help is generated from the command table: every command has a page with its flags, exit codes and an example.

import test from 'ava';
import { CHECK } from '#checker/command.ts';
import { COMMANDS as CORE_COMMANDS } from '#cli/table.ts';
import { runCli } from '../../cli/support.ts';

const COMMANDS = [...CORE_COMMANDS, CHECK];

for (const command of COMMANDS.filter((each) => each.hidden !== true)) {
  const words = command.words.join(' ');
  test(`help: ${words} has usage, every flag, exit codes and an example`, async (t) => {
    const page = await runCli([...command.words, '--help'], { commands: COMMANDS });
    t.is(page.exit, 0);
    t.true(page.stdout.startsWith(`Usage: bramble ${words}`));
    for (const flag of command.flags) t.true(page.stdout.includes(`  --${flag.name}`), flag.name);
    t.regex(page.stdout, /Exit codes:\n {2}0 /);
    t.true(command.examples.length > 0);
    for (const example of command.examples) t.true(example.includes(`bramble ${words}`), example);
    t.true(
      (await runCli(['help', ...command.words], { commands: COMMANDS })).stdout.startsWith(
        page.stdout.trimEnd(),
      ),
    );
  });
}

test('help: lock fits one screen, and the page that it points to explains the other flags', async (t) => {
  const lines = (await runCli(['lock', '--help'], { commands: COMMANDS })).stdout.trimEnd().split('\n');
  t.true(lines.length <= 30, `${lines.length} lines`);
  t.true(lines.every((line) => line.length <= 80));
  t.regex(
    (await runCli(['status', '--help'], { commands: COMMANDS })).stdout,
    /--key-file FILE +the client’s encryption key/,
  );
});

test('help: a command’s own meaning of an exit code replaces the general one', async (t) => {
  const { stdout } = await runCli(['check', '--help'], { commands: COMMANDS });
  t.regex(stdout, /\n {2}1 +not linearizable\n {2}2 +not a history\n {2}3 +\S.*\n {2}78 /);
});

test('help: every visible command that has a result accepts --json', (t) => {
  const without = COMMANDS.filter(({ flags }) => !flags.some(({ name }) => name === 'json'));
  t.deepEqual(
    without.filter(({ hidden }) => hidden !== true).map(({ words }) => words.join(' ')),
    ['completion'],
  );
});

test('help: bramble alone, help and --help list every command but the hidden ones', async (t) => {
  for (const words of [[], ['help'], ['--help'], ['-h']]) {
    const overview = await runCli(words, { commands: COMMANDS });
    t.is(overview.exit, 0);
    t.deepEqual(
      overview.stdout.split('\n').filter((line) => line.length > 80),
      [],
      'fits a terminal',
    );
    for (const command of COMMANDS) {
      const listed = new RegExp(`\\n  ${command.words.join(' ')}\\s`).test(overview.stdout);
      t.is(listed, command.hidden !== true, command.words.join(' '));
    }
  }
});

test('help: lists the commands that begin with a given word, and treats an unknown word as a usage error', async (t) => {
  t.regex((await runCli(['help', 'kv'], { commands: COMMANDS })).stdout, /kv get KEY[\s\S]*kv watch/);
  t.regex((await runCli(['kv', '--help'], { commands: COMMANDS })).stdout, /kv get KEY/);
  t.is((await runCli(['help', 'kvv'], { commands: COMMANDS })).exit, 2);
});

test('version: --version and -v are short for it', async (t) => {
  const setting = { commands: COMMANDS };
  const result = await runCli(['version'], setting);
  t.regex(result.stdout, /^bramble 0\.0\.0, commit /);
  for (const short of ['--version', '-v']) t.deepEqual(await runCli([short], setting), result);
});
