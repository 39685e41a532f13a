// Lets promtool check what the agent exports, with a value in as many metrics as one node can have.

import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { METRICS } from '../../../agent/metrics/table.ts';
import { startAgent } from '../../support/agents.ts';
import { startServer } from '../../support/processes.ts';

const RASPBERRY_PI = fileURLToPath(new URL('../../fixtures/raspberry-pi', import.meta.url));

test('promtool check metrics: finds nothing wrong with a scrape', async (t) => {
  const server = await startServer(t, { flags: ['--allow-fault-injection'] });
  const agent = await startAgent(t, server, { flags: ['--sys-root', RASPBERRY_PI] });
  t.is((await agent.change('POST', '/api/faults', { kind: 'delay', delayMs: 5 })).status, 201);
  const scenario = {
    name: 'test',
    state: 'running',
    text: 'begins',
    violations: 0,
    recoveredAfterMs: 12,
    operations: { ok: 1, refused: 0, unknown: 0 },
  };
  t.is((await agent.change('PUT', '/api/scenario', scenario)).status, 200);
  const text = await (await agent.get('/metrics')).text();
  const judged = spawnSync('promtool', ['check', 'metrics'], { input: text, encoding: 'utf8' });
  t.is(judged.status, 0, `${judged.error ?? ''}${judged.stderr}`);
  t.is(judged.stdout + judged.stderr, '');
  const names = Object.keys(METRICS);
  const filled = names.filter((name) => new RegExp(`^${name}(_count)?\\{`, 'm').test(text));
  t.log(
    `${filled.length} of ${names.length} metrics have a value; without: ${names.filter((name) => !filled.includes(name)).join(', ')}`,
  );
});
