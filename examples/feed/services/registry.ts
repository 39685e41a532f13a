/**
 * The address of each service, in the keys `feed/service/NAME/ADDRESS`. Each key ends with a lock that its service
 * holds. So the key of a service that was killed goes with its lease, and no one has to tidy up.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from 'bramble';

const PREFIX = 'feed/service/';
/** Callers notice a dead process by themselves. So the lease may be long, and a process that is only busy keeps it. */
const LEASE_MS = 10_000;

/** Keeps a service in the registry until `signal` aborts. */
export async function announce(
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
      // The cluster was away for longer than the lease, or this process stood still: it enters itself again.
      if (signal.aborted) return;
      process.stderr.write(`${service.name} is out of the registry: ${error}\n`);
      await sleep(200);
    }
  }
}

/** A copy of the registry that follows its changes. */
export class Registry {
  readonly #addresses = new Map<string, string>();

  /** `onEnd` is called if the registry can no longer be read. */
  constructor(client: Client, onEnd: (error: unknown) => void) {
    this.#follow(client).catch(onEnd);
  }

  async #follow(client: Client): Promise<void> {
    // While no server of bramble answers, the copy stays as it is, and the services go on to find each other.
    for await (const { key, value } of client.kv.watch(PREFIX, { initial: true, onOutage: () => {} })) {
      if (value === null) this.#addresses.delete(key);
      else this.#addresses.set(key, value);
    }
  }

  addressesOf(service: string): string[] {
    const all = [...this.#addresses];
    return all.filter(([key]) => key.startsWith(`${PREFIX}${service}/`)).map(([, address]) => address);
  }
}
