// Runs one job of the log's benchmark through the library, or through plain HTTP: client.ts library|HTTP JOB

import { readFileSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { BATCH_RECORDS_MAX } from '#core/base/limits.ts';
import { type Client, connect } from '#core/index.ts';
import type { Job, JobResult, Query } from './job.ts';

/** Bounds the run on a disk with slow syncs. */
const SINGLY_MS_MAX = 5_000;

const job = JSON.parse(process.argv[3] as string) as Job;
const { log, since, until, batch } = job;

function* linesOf(file: string): Generator<Uint8Array> {
  const bytes = readFileSync(file);
  for (let start = 0; start < bytes.length;) {
    const end = bytes.indexOf('\n', start) + 1;
    yield bytes.subarray(start, end);
    start = end;
  }
}

async function runQuery(client: Client | null, { logs, ...query }: Query): Promise<number> {
  if (client === null)
    return countRecords(
      Object.entries(query)
        .map((entry) => entry.join('='))
        .join('&'),
    );
  const [since, until] = [query.since, query.until].map((time) =>
    time === undefined ? time : new Date(time),
  );
  let count = 0;
  for await (const _record of client.tail(logs, { ...query, since, until })) count += 1;
  return count;
}

async function withLibrary(client: Client): Promise<number> {
  if (job.type === 'import') return (await client.appendAll(log, linesOf(job.file))).appended;
  let count = 0;
  if (job.type === 'read') {
    for await (const _record of client.tail(log, { since: new Date(since), until: new Date(until) }))
      count += 1;
  } else if (job.type === 'consume') {
    const handle = (records: readonly unknown[]): void => void (count += records.length);
    await client.consumers.consume(log, job.consumer, handle, { batch, follow: false });
  } else {
    const stop = new AbortController();
    const endsAt = performance.now() + SINGLY_MS_MAX;
    const handle = (): void => void ((++count === batch || performance.now() > endsAt) && stop.abort());
    await client.consumers
      .consume(log, job.consumer, handle, { follow: false, signal: stop.signal })
      .catch((error: unknown) => (stop.signal.aborted ? null : Promise.reject(error)));
  }
  return count;
}

const agent = new Agent({ keepAlive: true });

function send(method: string, path: string, body?: string): Promise<string> {
  const headers = path === 'writes' ? { 'content-type': 'application/json' } : {};
  return new Promise((resolve, reject) => {
    request(`http://${job.gateway}/v1/${path}`, { method, agent, headers }, (response) =>
      text(response).then(
        (content) => (response.statusCode === 200 ? resolve(content) : reject(new Error(content))),
        reject,
      ),
    )
      .on('error', reject)
      .end(body);
  });
}

async function countRecords(query: string): Promise<number> {
  const lines = (await send('GET', `logs/${log}?as=jsonl&${query}`)).split('\n').slice(0, -1);
  return lines.map((line) => JSON.parse(line) as unknown).length;
}

async function withHttp(): Promise<number> {
  if (job.type === 'read') return countRecords(`since=${since}&until=${until}`);
  let count = 0;
  if (job.type === 'import') {
    const lines = readFileSync(job.file, 'utf8').split(/(?<=\n)/);
    while (count < lines.length) {
      const writes = lines.slice(count, count + BATCH_RECORDS_MAX).map((data) => ({ append: log, data }));
      await send('POST', 'writes', JSON.stringify(writes));
      count += writes.length;
    }
  } else {
    while (count < job.lines) {
      count += await countRecords(`from=${count}&limit=${batch}`);
      await send('POST', 'writes', JSON.stringify([{ put: job.consumer, value: String(count) }]));
    }
  }
  return count;
}

const client =
  process.argv[2] === 'library'
    ? await connect({ servers: job.servers, keyFile: job.keyFile as string })
    : null;
// A short query would otherwise measure the handshake.
if (job.query !== undefined) await runQuery(client, { logs: job.query.logs, limit: 1 });
const startedAt = performance.now();
const records = await (job.query
  ? runQuery(client, job.query)
  : client === null
    ? withHttp()
    : withLibrary(client));
const result: JobResult = { records, seconds: (performance.now() - startedAt) / 1_000 };
process.stdout.write(`${JSON.stringify(result)}\n`);
await client?.close();
agent.destroy();
