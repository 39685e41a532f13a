// What `status`, `doctor` and `log list` show of a cluster that runs recipes, on a terminal and in a pipe.

import test from 'ava';
import { connect } from 'bramble';
import {
  bramble,
  ENTRY,
  startBramble,
  startProgram,
  startServer,
  type Teardown,
  type TestServer,
} from '../support/processes.ts';

/** A line of progress, which a slow command shows and then erases. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: the sequence that erases a line begins with ESC
const ERASED = /.*\r\x1b\[K/g;

/** Returns what stays on the screen. `script` gives the command a terminal. */
async function onTerminal(t: Teardown, { environment }: TestServer, words: string): Promise<string> {
  const args = ['-qec', `${process.execPath} ${ENTRY} ${words}`, '/dev/null'];
  const { stdout } = await startProgram(t, 'script', args, { environment: { ...environment, NO_COLOR: '1' } })
    .ended;
  return String(stdout).replaceAll(ERASED, '').replaceAll('\r', '');
}

test('status and doctor name what runs where and write nothing, and only a terminal gets the new layout', async (t) => {
  const server = await startServer(t);
  const { environment } = server;
  const piped = async (...args: string[]) => String((await bramble(t, args, { environment })).stdout);
  t.false('services' in JSON.parse(await piped('status', '--json')));
  const client = await connect({ servers: [server.address], insecure: true });
  t.teardown(() => client.close());
  await client.lock('vip-192.0.2.53', { holder: 'pi1', ttlMs: 600_000 });
  await client.jobs.once('backup', { everyMs: 86_400_000, node: 'pi2' }, () => {});
  await startBramble(t, ['elect', 'scheduler', '--', 'sh', '-c', 'echo leads; exec sleep 600'], {
    environment,
  }).line(/leads/);
  t.like(await client.elections.leader('scheduler'), { value: null });
  t.deepEqual(await client.elections.list(), []);
  await client.logs.create('used');
  await client.append('used', 'record');
  const lastIndex = async () => (await client.status()).members[0]?.durableIndex;
  const before = await lastIndex();

  const text = await piped('status');
  t.regex(text, /\nvalues \(bytes\) +\d+ +205000000 /);
  t.regex(
    text,
    /\naddress +192\.0\.2\.53 +no standby +n1\nelection +scheduler +ok +n1\njob +backup +ok +pi2 +last run/,
  );
  t.notRegex(text, /\n\n/);
  const screen = await onTerminal(t, server, 'status');
  t.regex(screen, /\n\nMEMBER.*\n\nTABLE.*\nvalues +[\d.]+ k?B +205 MB .*\n\nKIND/s);
  t.regex(screen, /^Needs attention: /);
  t.notRegex(text, /Needs attention/);
  t.regex((await bramble(t, ['status'], { environment })).stderr, /^Needs attention: /);
  t.like(JSON.parse(await piped('status', '--json')).services, [{ kind: 'address', level: 'warning' }]);

  const doctor = await bramble(t, ['doctor'], { environment });
  t.regex(String(doctor.stdout), /^warning +address: address 192\.0\.2\.53: no standby/m);
  t.is(doctor.code, 0);
  t.notRegex(await onTerminal(t, server, 'doctor'), /^ok .*unknown/m);

  t.is((await piped('log', 'list')).split('\n').length, 103);
  t.regex(await onTerminal(t, server, 'log list'), /LOG .*\nused .*\n100 empty logs \(/);
  t.is(await lastIndex(), before);
});
