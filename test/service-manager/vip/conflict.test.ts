// How a holder of a virtual address interprets the replies to its probes, and a tool that cannot start.

import { networkInterfaces } from 'node:os';
import test from 'ava';
import { runTool, tryTool } from '#host/process/system-tool.ts';
import { watchForConflict } from '#service-manager/vip/conflict.ts';

const [A, B] = ['02:00:00:00:00:0a', '02:00:00:00:00:0b'];
const OWN = Object.values(networkInterfaces()).flat()[0]!.mac;

async function changes(replies: (string | null | Error)[]): Promise<(string | null)[]> {
  const end = new AbortController();
  const seen: (string | null)[] = [];
  const probe = async (): Promise<string | null> => {
    if (replies.length === 0) end.abort();
    const reply = replies.shift() ?? null;
    if (reply instanceof Error) throw reply;
    return reply;
  };
  // The watcher's timers do not keep a process alive.
  const keepAlive = setInterval(() => {}, 1_000);
  await watchForConflict({ probe }, end.signal, (mac) => seen.push(mac), 0);
  clearInterval(keepAlive);
  return seen;
}

test('watchForConflict: ignores a single reply, this machine’s other interfaces, and a failed probe', async (t) => {
  t.deepEqual(await changes([A, null, null, null, null, B, OWN, OWN, new Error('no arping')]), []);
});

test('watchForConflict: reports a machine once although replies are lost, and then its end', async (t) => {
  t.deepEqual(await changes([A, null, A, null, null, null, A, B, A]), [A]);
  t.deepEqual(await changes([A, A, null, null, null, null, B, B]), [A, null, B]);
});

test('tryTool: a program that cannot be started is a problem, not an exception', async (t) => {
  // Like ENOMEM and EIO, ENOTDIR makes Node throw instead of calling back.
  const program = `${import.meta.filename}/arping`;
  t.not((await tryTool(program, [])).problem, null);
  await t.throwsAsync(runTool(program), { name: 'CommandError' });
});
