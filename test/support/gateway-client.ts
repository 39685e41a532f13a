// The subset of the client API that recorded workloads need, over HTTP. Requests rotate among the gateways, and one
// without a response is retried with its idempotency key.

import { randomUUID } from 'node:crypto';
import { request as requestNode } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Client,
  type Code,
  type KvEntry,
  type Reason,
  RefusedError,
  UnknownOutcomeError,
} from '#core/index.ts';
import { nodeClock } from '#core/node/clock.ts';

const PATIENCE_MS = 20_000;
const PAUSE_MS = 50;

interface Answer {
  readonly status: number;
  readonly etag: string | null;
  readonly text: string;
}

interface Lock {
  readonly name: string;
  readonly token: number;
}

class GatewayClient {
  readonly #urls: readonly string[];
  #at: number;
  /** The revision of each key as this client read it last. */
  readonly #revisions = new Map<string, number>();

  constructor(urls: readonly string[], first: number) {
    this.#urls = urls;
    this.#at = first;
  }

  get #url(): string {
    return `${this.#urls[this.#at++ % this.#urls.length]}/v1`;
  }

  async #ask(
    method: string,
    path: string,
    body?: string,
    more: Record<string, string> = {},
  ): Promise<Answer> {
    const headers = method === 'GET' ? more : { 'idempotency-key': randomUUID(), ...more };
    const deadline = nodeClock.now() + PATIENCE_MS;
    for (;;) {
      try {
        const answer = await fetch(`${this.#url}${path}`, { method, headers, body: body ?? null });
        const text = await answer.text();
        if (answer.ok) return { status: answer.status, etag: answer.headers.get('etag'), text };
        const { code, reason, detail, status } = JSON.parse(text);
        if (status < 500) throw new RefusedError(detail, code as Code, reason as Reason);
      } catch (error) {
        if (error instanceof RefusedError) throw error;
      }
      if (nodeClock.now() > deadline) throw new UnknownOutcomeError(`${method} ${path}: no answer`);
      await sleep(PAUSE_MS);
    }
  }

  readonly logs = {
    create: async (log: string): Promise<void> => void (await this.#ask('PUT', `/logs/${log}`)),
  };

  async append(log: string, data: string, { lock }: { lock?: Lock } = {}): Promise<{ offset: number }> {
    const headers: Record<string, string> =
      lock === undefined ? {} : { 'bramble-token': `${lock.name}:${lock.token}` };
    return JSON.parse((await this.#ask('POST', `/logs/${log}`, data, headers)).text);
  }

  readonly kv = {
    get: async (key: string): Promise<Pick<KvEntry, 'value'> | null> => {
      try {
        const { text, etag } = await this.#ask('GET', `/kv/${key}`);
        this.#revisions.set(key, Number(etag?.slice(1, -1)));
        return { value: text };
      } catch (error) {
        if (error instanceof RefusedError && error.reason === 'no-such-key') return null;
        throw error;
      }
    },
    put: async (key: string, value: string): Promise<void> =>
      void (await this.#ask('PUT', `/kv/${key}`, value)),
    delete: async (key: string): Promise<void> => void (await this.#ask('DELETE', `/kv/${key}`)),
    /** Compares the revision of the last `get` instead of the value. Each value is written once, so the two agree. */
    cas: async (key: string, expect: string | null, value: string): Promise<void> => {
      const headers: Record<string, string> =
        expect === null ? { 'if-none-match': '*' } : { 'if-match': `"${this.#revisions.get(key)}"` };
      await this.#ask('PUT', `/kv/${key}`, value, headers);
    },
  };

  /** Waits for a lock. If the gateway dies meanwhile, the client retries at the next one. */
  async lock(name: string): Promise<object> {
    const deadline = nodeClock.now() + PATIENCE_MS;
    for (;;) {
      const held = await hold(`${this.#url}/locks/${name}`, name);
      if (held !== null) return held;
      if (nodeClock.now() > deadline) throw new UnknownOutcomeError(`no gateway gave the lock ${name}`);
      await sleep(PAUSE_MS);
    }
  }
}

/** Resolves to a handle as the library's, or to null if the connection ends before the lock is granted. */
function hold(url: string, name: string): Promise<object | null> {
  return new Promise((resolve) => {
    const over = new AbortController();
    let heardAt = 0;
    const request = requestNode(url, { method: 'POST', agent: false }, (answer) => {
      let text = '';
      answer.setEncoding('utf8').on('data', (part: string) => {
        text += part;
        const token = Number(/"token":(\d+)/.exec(text)?.[1] ?? 0);
        if (/"state":"(lost|refused)"/.test(text)) return void request.destroy();
        heardAt = nodeClock.now();
        if (token === 0) return;
        text = `"token":${token}`;
        const release = async (): Promise<void> => {
          answer.removeAllListeners('close');
          request.destroy();
        };
        // The client is sure of the lock up to the last line that it got.
        resolve({
          name,
          token,
          signal: over.signal,
          release,
          get deadline() {
            return heardAt;
          },
        });
      });
      answer.on('close', () => {
        over.abort();
        resolve(null);
      });
      answer.on('error', () => {});
    });
    request.on('error', () => resolve(null)).end();
  });
}

/** Creates any number of clients, spread over the gateways. */
export function gatewayClients(urls: readonly string[], count: number): [Client, ...Client[]] {
  const clients = Array.from({ length: count }, (_, first) => new GatewayClient(urls, first));
  return clients as unknown as [Client, ...Client[]];
}
