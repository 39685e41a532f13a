// The lab's own clients begin a new history before the old one takes long to check, even during faults.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { connect } from '#core/index.ts';
import type { Audit } from '../../lab/interactive/audit.ts';
import { type StatusBoard, work } from '../../lab/interactive/work.ts';
import { clusterView, faultView } from '../support/cluster-view.ts';
import { bramble, ENTRY, eventually, startServer, temporaryFolder } from '../support/processes.ts';

const CALM = clusterView();
const HURT = clusterView({ faults: [faultView()] });

test('lab: replaces a long history with a new one as soon as no verdict on it is pending', async (t) => {
  const server = await startServer(t);
  const folder = temporaryFolder(t);
  const historyFile = join(folder, 'history.jsonl');
  const messages: string[] = [];
  const count = (event: string): number => messages.filter((each) => each === event).length;
  const lines = (): number => readFileSync(historyFile, 'utf8').split('\n').length - 1;
  const board = { audit: null as Audit | null, recordWrite: () => {}, report: async () => null };
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const ended = work({
    lab: {
      access: { servers: [server.address], keyFile: null },
      historyFile,
      entry: ENTRY,
      printer: { emit: (event) => void messages.push(event) },
    },
    board,
    stop: stop.signal,
    rotateAtLines: 100,
  });
  await eventually(() => count('workload') > 0 && lines() >= 100, 'the clients work');
  // The server is unresponsive when the lab creates the logs for the next history.
  process.kill(server.pid, 'SIGSTOP');
  await sleep(4_000);
  process.kill(server.pid, 'SIGCONT');
  await eventually(() => count('history') >= 3, 'the fourth history');

  board.audit?.observe(HURT, false, 0);
  const left = count('history');
  await eventually(() => lines() > 300, 'a history with an outstanding check keeps growing');
  t.true(count('history') <= left + 1, 'unless a rotation had already started');
  board.audit?.observe(CALM, false, 10_000);
  await eventually(() => count('verdict') === 1, 'the verdict');
  await eventually(() => count('history') > left + 1, 'it is rotated after the verdict');
  // A history without operations proves nothing, and `check` says so.
  await eventually(() => lines() > 10, 'the last history has begun');
  stop.abort();
  await ended;

  for (const file of [historyFile, join(folder, 'history-before.jsonl')]) {
    const { code, stdout } = await bramble(t, ['check', file]);
    t.is(code, 0, stdout.toString());
  }
  const logs = await server.run(['log', 'list']);
  t.notRegex(logs.stdout.toString(), /lab-[12]-file_0/, 'what old histories left is removed');
  t.regex(logs.stdout.toString(), /lab-\d+-file_0/);
});

test('lab: pauses a holder on request; its lock passes on, and its late write is refused', async (t) => {
  const server = await startServer(t);
  const historyFile = join(temporaryFolder(t), 'history.jsonl');
  const reports: Parameters<StatusBoard['report']>[0][] = [];
  const messages: string[] = [];
  const board: StatusBoard = {
    audit: null,
    recordWrite: () => {},
    report: async (work) => {
      reports.push(work);
      // Ask twice, to show that the lab pauses one holder at a time.
      return reports.length <= 2 ? (work.pausable?.[0] ?? 'lab-1-files') : null;
    },
  };
  await using client = await connect({ servers: [server.address], insecure: true });
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const ended = work({
    lab: {
      access: { servers: [server.address], keyFile: null },
      historyFile,
      entry: ENTRY,
      printer: { emit: (event, text) => void messages.push(`${event}: ${text}`) },
    },
    board,
    stop: stop.signal,
  });
  await eventually(() => reports.some(({ paused }) => paused !== undefined), 'a holder is paused');
  // On a slow machine none of the lab's other clients may want the lock in time.
  const passedOn = client.lock('lab-1-files').then((next) => next.release());
  const { paused, pausable } = reports.find((report) => report.paused !== undefined) ?? {};
  t.like(paused, { lock: 'lab-1-files', client: 'lab client 7' });
  t.deepEqual(pausable, [], 'one at a time');
  await passedOn;
  await eventually(() => reports.at(-1)?.pausable?.length === 2, 'it is awake, and has written');
  const incidents = (await client.locks.incidents()).filter(({ token }) => token === paused?.token);
  t.deepEqual(
    incidents.map(({ type, client }) => [type, client]),
    [
      ['lease-expired', 'lab client 7'],
      ['write-refused', 'lab client 7'],
    ],
  );
  board.audit?.observe(CALM, false, performance.now() + 10_000);
  await eventually(() => messages.some((line) => line.startsWith('verdict')), 'the history is checked');
  stop.abort();
  await ended;
  t.regex(messages.find((line) => line.startsWith('verdict')) ?? '', /no acknowledged write was lost/);
});
