/**
 * Service discovery. Each process stores its address in the ephemeral key `feed/service/NAME/ADDRESS`, bound to a lock
 * that it holds. If the process is killed, the key is deleted when the lease expires, so no cleanup is needed.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'bramble';

const PREFIX = 'feed/service/';
/** Callers detect dead processes themselves, so the lease can be long enough for a busy process to keep it. */
const LEASE_MS = 10_000;

/** Keeps a service in the registry until `signal` aborts. */
export async function register(
  client: Client,
  service: { readonly name: string; readonly address: string },
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      // Shared: each process of the service holds it at the same time.
      await using lock = await client.lock(`feed-service-${service.name}`, {
        shared: true,
        ttlMs: LEASE_MS,
        signal,
      });
      const key = `${PREFIX}${service.name}/${service.address}`;
      await client.kv.put(key, service.address, { lock, bound: true });
      const isOver = AbortSignal.any([signal, lock.signal]);
      await new Promise((resolve) => isOver.addEventListener('abort', resolve, { once: true }));
    } catch (error) {
      // A cluster outage outlasted the lease, or this process stalled. Register again.
      if (signal.aborted) return;
      process.stderr.write(`${service.name} is not registered: ${error}\n`);
      await sleep(200);
    }
  }
}

/** A local cache of the registry, updated by a watch. */
export class Registry {
  readonly #addresses = new Map<string, string>();

  /** `onEnd` is called if the registry can no longer be read. */
  constructor(client: Client, onEnd: (error: unknown) => void) {
    this.#follow(client).catch(onEnd);
  }

  async #follow(client: Client): Promise<void> {
    // During a cluster outage the cache keeps its entries, so the services can still find each other.
    for await (const { key, value } of client.kv.watch(PREFIX, { initial: true, onOutage: () => {} })) {
      if (value === null) this.#addresses.delete(key);
      else this.#addresses.set(key, value);
    }
  }

  lookup(service: string): string[] {
    const all = [...this.#addresses];
    return all.filter(([key]) => key.startsWith(`${PREFIX}${service}/`)).map(([, address]) => address);
  }
}
