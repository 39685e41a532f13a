// A monitored cluster for tests: `bramble lab --monitoring`, started as a user starts it. Beside it runs a cluster of
// one server whose agent and node_exporter read the files of a Raspberry Pi.

import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from 'bramble';
import type { FaultRequest, FaultView } from '../../agent/api.ts';
import { rulesFile } from '../../dashboards/build.ts';
import { acquireMutex, startBramble, type Teardown, temporaryFolder } from '../support/processes.ts';
import { startPi } from './pi-node.ts';
import { Prometheus } from './prometheus.ts';

export interface LabJson {
  readonly servers: readonly { readonly id: string; readonly address: string }[];
  readonly agents: readonly { readonly id: string; readonly url: string }[];
  readonly keyFile: string;
  readonly tokenFile: string;
}

export class Testbed {
  readonly prometheus: Prometheus;
  readonly nodes: readonly string[];
  /** The lab's folder. */
  readonly folder: string;
  readonly #agent: string;
  readonly #token: string;

  constructor(prometheus: Prometheus, folder: string, { servers, agents, tokenFile }: LabJson) {
    this.prometheus = prometheus;
    this.folder = folder;
    this.nodes = servers.map(({ id }) => id);
    this.#agent = agents[0]!.url;
    this.#token = readFileSync(tokenFile, 'utf8').trim();
  }

  async #request<T>(method: string, path: string, body?: object): Promise<T> {
    const response = await fetch(`${this.#agent}${path}`, {
      method,
      headers: { authorization: `Bearer ${this.#token}`, 'content-type': 'application/json' },
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return text === '' ? (null as T) : JSON.parse(text);
  }

  inject(fault: FaultRequest): Promise<FaultView> {
    return this.#request('POST', '/api/faults', fault);
  }

  async heal(): Promise<void> {
    await this.#request('DELETE', '/api/faults');
  }

  async leader(): Promise<string | null> {
    return (await this.#request<{ leader: string | null }>('GET', '/api/status')).leader;
  }
}

/** No alert waits longer than `forSecondsMax` before it fires. Apart from that, the rules are the deployed ones. */
export async function startTestbed(
  t: Teardown,
  { forSecondsMax, hasRecipes = true }: { forSecondsMax: number; hasRecipes?: boolean },
): Promise<Testbed> {
  const folder = join(temporaryFolder(t), 'lab');
  // Prometheus and the other monitoring programs get the first free ports, so only one lab may start at a time.
  const leave = await acquireMutex(t, 'monitoring');
  const lab = startBramble(t, ['lab', '--monitoring', '--json', '--dir', folder]);
  const description = JSON.parse(await lab.line(/^\{"servers"/)) as LabJson;
  const { url } = JSON.parse(await lab.line(/"event":"monitoring".*"program":"Prometheus"/)) as {
    url: string;
  };
  const configuration = join(folder, 'monitoring', 'prometheus');
  await writeFile(join(configuration, 'rules', 'bramble.yml'), rulesFile({ forSecondsMax }));
  await startPi(t, join(configuration, 'targets'));
  await lab.line(/"program":"Grafana"/);
  await leave();
  if (hasRecipes) await startRecipes(t, description);
  const reloaded = await fetch(`${url}/-/reload`, { method: 'POST' });
  if (!reloaded.ok) throw new Error(`Prometheus does not take the rules: ${await reloaded.text()}`);
  return new Testbed(new Prometheus(url), folder, description);
}

/** Runs a periodic job and a queue's worker once, and starts a consumer that processes its log in batches. */
async function startRecipes(t: Teardown, { servers, keyFile }: LabJson): Promise<void> {
  const client = await connect({ servers: servers.map(({ address }) => address), keyFile });
  await client.jobs.once('report', { everyMs: 86_400_000 }, () => {});
  const head = { format: 1, token: 1, number: 1, firstToken: 1, side: 0, from: 0, digest: '' };
  await client.kv.put('_bramble/folders/notes', JSON.stringify({ ...head, savedAt: Date.now() }));
  await client.elections.proclaim(await client.lock('scheduler', { ttlMs: 600_000 }), 'n1');
  await client.logs.create('orders');
  await client.queues.work('orders', 'packer', () => {}, { follow: false });
  let ticks = 0;
  const timer = setInterval(() => {
    const step =
      ticks++ % 30 === 0
        ? client.consumers.seek('orders', 'mailer', 'end')
        : client.append('orders', 'order');
    // Injected faults make some steps fail.
    step.catch(() => {});
  }, 1_000);
  t.teardown(async () => {
    clearInterval(timer);
    await client.close();
  });
}
