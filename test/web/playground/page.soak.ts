// The playground as served by an agent, and as linked from the simulator's report of a failing seed.

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { playgroundUrl } from '#sim/cli/playground.ts';
import { startAgent } from '../../support/agents.ts';
import { startServer } from '../../support/processes.ts';

test('playground: every agent serves the page, which runs nothing but its own script and worker', async (t) => {
  const agent = await startAgent(t, await startServer(t));
  const answer = await agent.get('/playground');
  const html = await answer.text();
  t.is(answer.status, 200);
  t.is(answer.headers.get('content-encoding'), 'gzip');
  t.regex(html, /<title>bramble playground<\/title>/);
  t.notRegex(html.replace(/<script[\s\S]*?<\/script>/g, ''), /(?:src|href)="(?!data:)|\sstyle="/);
  const policy = answer.headers.get('content-security-policy') ?? '';
  t.regex(policy, /^default-src 'none'; script-src 'sha256-[^ ]+';/);
  t.regex(policy, /worker-src blob:/);
});

test('playgroundUrl: the address for a failing seed leads to a page that exists', (t) => {
  const address = new URL(playgroundUrl(7, '2,5') ?? 'nothing:');
  t.is(address.hash, '#seed=7&faults=2.5');
  address.hash = '';
  t.regex(readFileSync(fileURLToPath(address), 'utf8'), /^<!doctype html>/);
});
