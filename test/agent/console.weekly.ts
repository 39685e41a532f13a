// The routes behind the console's pages with 100,000 keys and 10,000 logs. The test logs their latencies.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { connect } from 'bramble';
import { startAgent } from '../support/agents.ts';
import { startGateway } from '../support/gateways.ts';
import { eventually, startServer, temporaryFolder } from '../support/processes.ts';

const API_TOKEN = 'a-token-for-all-names';
/** Leaves room for the consumer’s position. */
const KEYS = 99_900;
const LOGS = 10_000;
const range = (length: number, from = 0): number[] => Array.from({ length }, (_, at) => from + at);

interface Page {
  readonly keys: readonly { readonly key: string }[];
  readonly folders: readonly string[];
  readonly next: string | null;
}

test('the console’s routes page, search and list a full cluster', async (t) => {
  const server = await startServer(t);
  const file = join(temporaryFolder(t), 'tokens.json');
  writeFileSync(file, JSON.stringify({ all: { token: API_TOKEN } }), { mode: 0o600 });
  const gateway = await startGateway(t, [server.address], { flags: ['--insecure', '--tokens', file] });
  const agent = await startAgent(t, server, { flags: ['--gateway', gateway.url] });
  await using client = await connect({ servers: [server.address], insecure: true });
  for (let from = 0; from < KEYS; from += 100)
    await client.write(
      range(100, from).map((at) => ({ put: `group-${at % 10}/${at}`, value: `value ${at};` })),
    );
  // A new cluster has the 100 logs file_0 to file_99.
  for (let from = 100; from < LOGS; from += 100)
    await Promise.all(range(100, from).map((at) => client.logs.create(`log-${at}`)));
  await client.consumers.seek('log-700', 'mailer', 'start');

  const read = async <T>(path: string): Promise<T> => {
    const startedAt = performance.now();
    const headers = { authorization: `Bearer ${API_TOKEN}` };
    const response = await fetch(`${agent.url}/gateway/v1/${path}`, { headers });
    const text = await response.text();
    t.is(response.status, 200, text.slice(0, 200));
    t.log(`${path}: ${text.length} bytes in ${Math.round(performance.now() - startedAt)} ms`);
    return JSON.parse(text);
  };
  t.is((await read<Page>('keys?prefix=group-&folders=true')).folders.length, 10);
  t.is((await read<Page>('keys?prefix=group-9/&after=group-9/9')).keys.length, 100);
  const found: string[] = [];
  for (let after: string | null = ''; after !== null;) {
    const page: Page = await read<Page>(`keys?contains=value%2099899;&after=${encodeURIComponent(after)}`);
    found.push(...page.keys.map(({ key }) => key));
    after = page.next;
  }
  t.deepEqual(found, ['group-9/99899']);
  t.is((await read<unknown[]>('logs')).length, LOGS);
  t.like(await read('recipes'), { consumers: [{ log: 'log-700', lag: 0 }] });
  const hasLag = async () =>
    /^bramble_consumer_lag_records\{/m.test(await (await agent.get('/metrics')).text());
  await eventually(hasLag, 'the consumer has a metric');
});
