import test from 'ava';
import { main } from '#cli/main.ts';
import { streamOutput } from '#host/io/output.ts';
import type { Command } from '#host/parsing/command.ts';
import { DEFAULT_ENVIRONMENT, memoryOutput, probe } from '../../cli/support.ts';

test('Output: colours appear on a terminal, never in a pipe or with NO_COLOR', (t) => {
  t.is(memoryOutput({}, true).output.colour('red', 'x'), '\x1b[31mx\x1b[0m');
  t.is(memoryOutput({}, false).output.colour('red', 'x'), 'x');
  t.is(memoryOutput({ NO_COLOR: '1' }, true).output.colour('red', 'x'), 'x');
  t.is(memoryOutput({ NO_COLOR: '' }, true).output.colour('red', 'x'), '\x1b[31mx\x1b[0m');
});

test('Output: user data cannot move the cursor or set the title on a terminal, and is verbatim in a pipe', async (t) => {
  const evil = 'a\x1b]0;title\x07\x1b[2J\x9b2J\rb\tc\r\nd';
  const harmless = 'a\\u001b]0;title\\u0007\\u001b[2J\\u009b2J\\u000db\tc\r\nd';
  const terminal = memoryOutput({}, true);
  await terminal.output.line(terminal.output.colour('red', evil));
  terminal.output.message(evil);
  t.is(terminal.stdout.text, `\x1b[31m${harmless}\x1b[0m\n`);
  t.is(terminal.stderr.text, `${harmless}\n`);
  terminal.stdout.text = '';
  await terminal.output.json({ evil });
  t.notRegex(terminal.stdout.text, /\x9b/);
  t.deepEqual(JSON.parse(terminal.stdout.text), { evil });
  const pipe = memoryOutput({}, false);
  await pipe.output.line(evil);
  t.is(pipe.stdout.text, `${evil}\n`);
});

test('Output: shows progress on a terminal, and the next line erases it', (t) => {
  const { output, stderr } = memoryOutput({}, true);
  output.progress('waiting');
  output.message('done');
  t.is(stderr.text, 'waiting\r\x1b[Kdone\n');
  stderr.text = '';
  output.progress('x'.repeat(100));
  t.is(stderr.text.length, 79, 'a wrapped line could not be erased');
});

test('Output: progress stays quiet in a pipe', (t) => {
  const { output, stderr } = memoryOutput({}, false);
  output.progress('waiting');
  t.is(stderr.text, '');
});

test('Output: json prints one object per line', async (t) => {
  const { output, stdout } = memoryOutput();
  await output.json({ a: 1 });
  await output.json({ b: '\n' });
  t.is(stdout.text, '{"a":1}\n{"b":"\\n"}\n');
});

test('main: a closed stdout ends a command quietly, unless the command opted to outlive it', async (t) => {
  const broken = {
    write(_data: unknown, callback: (error?: Error | null) => void): boolean {
      callback(Object.assign(new Error('write EPIPE'), { code: 'EPIPE' }));
      return true;
    },
    on() {},
  };
  const run = (command: Command): Promise<number> => {
    const output = streamOutput(broken, broken, {});
    return main(['probe'], { ...DEFAULT_ENVIRONMENT, output, commands: [command] });
  };
  const endless = new Promise<number>(() => {});
  const quiet = probe({ run: ({ output }) => output.line('x').then(() => endless) });
  t.is(await run(quiet), 0);
  const told = probe({
    async run({ output, outliveStdout }) {
      const closed = new Promise<number>((resolve) => outliveStdout(() => resolve(3)));
      await output.line('x');
      return closed;
    },
  });
  t.is(await run(told), 3);
});

test('Output: bidirectional controls and foreign colours are escaped, on stderr and in JSON also in a pipe', async (t) => {
  const [name, escaped] = ['a\u202eb\x1b[31m', 'a\\u202eb\\u001b[31m'];
  const terminal = memoryOutput({}, true);
  await terminal.output.line(name);
  terminal.output.progress(name);
  t.deepEqual([terminal.stdout.text, terminal.stderr.text], [`${escaped}\n`, escaped]);
  const pipe = memoryOutput({}, false);
  await pipe.output.json(name);
  pipe.output.message(name);
  t.deepEqual([pipe.stdout.text, pipe.stderr.text], [`"${escaped}"\n`, `${escaped}\n`]);
});
