// `bramble lock` while no server responds: a waiting client keeps waiting, and the user can still interrupt it.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import test from 'ava';
import { startBramble, startServer } from '../../support/processes.ts';

test('an outage longer than --timeout: a client keeps waiting for a lock if it is queued or if --wait allows it', async (t) => {
  const first = await startServer(t);
  const brief = ['--timeout', '300ms'];
  const job = ['--', 'echo', 'ran'];
  const holder = first.start(['lock', 'outage', '--ttl', '10m']);
  await holder.line(/\d/);
  // With BRAMBLE_LOCK set to the same lock, the client prints a warning once it knows that it is queued.
  const environment = { BRAMBLE_LOCK: 'outage' };
  const queued = [['lock'], ['elect']].map((command) =>
    first.start([...command, 'outage', '--timeout', '3s', ...job], { environment }),
  );
  for (const each of queued) await each.errorLine(/which an enclosing bramble lock holds/);
  await first.kill();
  const late = first.start(['lock', 'outage', '--wait', '10m', ...brief, ...job]);
  await late.errorLine(/the request was not executed\. .*retrying$/i);
  // When the last of these ends, the queued clients have waited for longer than their --timeout.
  for (const bound of [['--try'], ['--wait', '500ms'], ['--timeout', '4s']]) {
    t.is((await first.run(['lock', 'outage', ...brief, ...bound, ...job])).code, 5);
  }
  await startServer(t, { dataDir: first.dataDir, listen: first.address });
  holder.kill('SIGINT');
  for (const each of [...queued, late]) {
    const ended = await each.ended;
    t.is(ended.code, 0, ended.stderr);
    t.is(ended.stdout.toString(), 'ran\n');
  }
});

test('an outage at the start: without --wait, lock exits with 5, whereas elect waits for the cluster', async (t) => {
  const server = await startServer(t);
  await server.kill();
  const candidate = server.start(['elect', 'early', '--', 'true']);
  t.is((await server.run(['lock', 'early', '--', 'true'])).code, 5);
  await candidate.errorLine(/retrying$/i);
});

test('Ctrl-C while no server responds: a second Ctrl-C stops the wait for the release', async (t) => {
  const own = await startServer(t);
  // With these times, the test hangs if the command does wait.
  const patient = ['--ttl', '1h', '--timeout', '1h'];
  const open = await own.hold('open', ...patient);
  const script = 'echo ready; exec sleep 600';
  const wrapper = own.start(['lock', 'with-job', ...patient, '--', 'sh', '-c', script]);
  await wrapper.line(/^ready$/);
  await own.kill();
  for (const holder of [open, wrapper]) {
    const again = setInterval(() => holder.kill('SIGINT'), 200);
    const ended = await holder.ended;
    clearInterval(again);
    // A SIGINT that arrives after the cleanup ends the process directly.
    t.true(ended.code === 130 || ended.signal === 'SIGINT', `${ended.code} ${ended.stderr}`);
    t.regex(ended.stderr, /Cannot release lock .*: interrupted by SIGINT/);
  }
});

test('a client that is suspended for longer than --timeout before it reaches a server retries when it resumes', async (t) => {
  const silent = createSocket('udp4').bind(0, '127.0.0.1');
  await once(silent, 'listening');
  const address = `127.0.0.1:${silent.address().port}`;
  const environment = { BRAMBLE_SERVERS: address, BRAMBLE_INSECURE: '1' };
  const job = startBramble(t, ['lock', 'slept', '--timeout', '3s', '--', 'echo', 'ran'], { environment });
  await once(silent, 'message');
  job.kill('SIGSTOP');
  silent.close();
  await once(silent, 'close');
  await startServer(t, { listen: address });
  await pause(3_000);
  job.kill('SIGCONT');
  const ended = await job.ended;
  t.is(ended.stdout.toString(), 'ran\n', ended.stderr);
  t.is(ended.code, 0);
});
