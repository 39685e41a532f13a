// One recipe in its library form. site.ts describes the settings and the output.

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type WorkHandler } from '#core/index.ts';
import type { Recipe, Settings } from './site.ts';

const [recipe, name, json] = process.argv.slice(2) as [Recipe, string, string];
const { everyMs, everyMonths, timeZone, timeLimitMs, timeoutMs, from, slots, ttlMs } = JSON.parse(
  json,
) as Settings;
const stopping = new AbortController();
const { signal } = stopping;
for (const each of ['SIGTERM', 'SIGINT']) process.on(each, () => stopping.abort());
const client = await connect({ timeoutMs });
const onOutage = ({ message }: Error): void => console.error(`${message}; retrying`);

async function work(detail: string | null, lost?: AbortSignal): Promise<void> {
  console.log(`start ${detail}`);
  while (existsSync('hold') && !signal.aborted && !lost?.aborted) await sleep(100);
  if (signal.aborted) await drain();
}

async function drain(): Promise<void> {
  console.log('stopping');
  while (existsSync('drain')) await sleep(100);
}

const recipes: Record<Recipe, () => Promise<void>> = {
  async once() {
    const options = { everyMs, everyMonths, timeZone, timeLimitMs, ttlMs, onOutage, stop: signal };
    const result = await client.jobs.once(name, options, ({ period }) => work(period));
    if (result.type === 'skipped' && result.warning) console.error(result.warning);
  },
  async elect() {
    await using leadership = await client.elections.campaign(name, 'a', { ttlMs, signal, onOutage });
    await work('a', leadership.signal);
  },
  async semaphore() {
    await using slot = await client.lock(name, { slots, ttlMs, signal });
    await work('a', slot.signal);
  },
  async service() {
    const registration = await client.services.register(name, 'a', { ttlMs, signal, onOutage });
    console.log('start a');
    await once(signal, 'abort');
    await registration.deregister();
    await drain();
  },
  async consume() {
    const handle = ({ text }: { text: string | null }) => work(text).then(() => signal.throwIfAborted());
    await client.consumers.consume(name, 'c', handle, { from, timeLimitMs, ttlMs, signal, onOutage });
  },
  async work() {
    const handle: WorkHandler = ({ text }, job) => work(text, job.signal).then(() => signal.throwIfAborted());
    await client.queues.work(name, 'q', handle, { from, timeLimitMs, ttlMs, signal, onOutage });
  },
  async watch() {
    for await (const { value } of client.kv.watch(name, { initial: true, latest: true, signal, onOutage }))
      await work(value);
  },
};

try {
  await recipes[recipe]();
} catch (error) {
  console.error(String(error));
  process.exitCode = 1;
}
await client.close();
process.exit();
