import process from 'node:process';
import test from 'ava';
import { START } from '../support/feed.ts';
import { eventually, freePort, startProgram } from '../support/processes.ts';

test('the launcher prints its usage for --help, and refuses any other argument', async (t) => {
  const help = await startProgram(t, process.execPath, [START, '--help']).ended;
  t.is(help.code, 0);
  t.regex(help.stdout.toString(), /^Usage: npm run feed/);
  t.is((await startProgram(t, process.execPath, [START, '--port']).ended).code, 2);
});

test('repeated signals during startup leave no process behind', async (t) => {
  // No server listens there, so the startup never completes.
  const cluster = { BRAMBLE_SERVERS: `127.0.0.1:${await freePort()}`, BRAMBLE_INSECURE: '1' };
  const environment = { ...cluster, FEED_PORT: `${await freePort()}` };
  const running = startProgram(t, process.execPath, [START], { environment });
  await running.line(/^haproxy/i);
  await eventually(() => {
    running.kill('SIGTERM');
    return running.hasEnded;
  }, 'the launcher exits');
  t.is(running.child.exitCode, 0, running.stderr);
  // Every child inherits stderr, so this resolves only after all of them have exited.
  await running.ended;
});
