import test from 'ava';
import { LOCK } from '#cli/commands/lock.ts';
import { runCli } from './support.ts';

test('lock: shows a progress line on a terminal, even with --try and while no server responds', async (t) => {
  const words = ['lock', 'a', '--try', '--servers', '127.0.0.1:1', '--insecure', '--timeout', '1500ms'];
  const { exit, stderr } = await runCli(words, { commands: [LOCK], isTerminal: true });
  t.is(exit, 5);
  t.regex(stderr, /^Waiting for lock "a" for \d/);
});
