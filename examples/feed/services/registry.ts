/** Client-side service discovery. */

import type { Client } from 'bramble';
import { fail } from './process.ts';

/** Returns a function that lists a service's current addresses. While bramble is unreachable, it keeps the last list. */
export function discover(client: Client, service: string): () => readonly string[] {
  let addresses: readonly string[] = [];
  const watch = async (): Promise<void> => {
    for await (const state of client.services.watch(`feed-${service}`))
      if (state.type === 'instances') addresses = state.instances.map(({ address }) => address);
  };
  watch().catch(fail);
  return () => addresses;
}
