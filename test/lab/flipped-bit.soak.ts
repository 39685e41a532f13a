// The lab's agent flips a bit on request, and reports the repair.

import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import test from 'ava';
import { eventually, startBramble, temporaryFolder } from '../support/processes.ts';

test('lab: a flipped bit is repaired, which becomes an event and a problem', async (t) => {
  const folder = temporaryFolder(t);
  const lab = startBramble(t, ['lab', '--dir', 'lab', '--json'], { folder });
  await lab.line(/^\{"servers"/);
  const { agents, tokenFile } = JSON.parse(readFileSync(join(folder, 'lab/lab.json'), 'utf8'));
  const token = readFileSync(resolve(folder, tokenFile), 'utf8').trim();
  const flip = () =>
    fetch(`${agents[0].url}/api/flipped-bit`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
      body: '{"node":"n2"}',
    });
  let status = 0;
  await eventually(async () => {
    ({ status } = await flip());
    return status !== 409;
  }, 'the workload has appended a record');
  t.is(status, 200);
  const events = await fetch(`${agents[0].url}/api/events?after=0`);
  let text = '';
  for await (const part of (events.body as ReadableStream).pipeThrough(new TextDecoderStream())) {
    text += part;
    if (text.includes('"disk-repaired"') && text.includes('n2 repaired')) break;
  }
  t.regex(text, /n2 repaired 1 record or file/);
  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0);
});
