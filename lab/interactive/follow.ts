/** Follows an agent's events for as long as the lab runs: what happens in the cluster, and its present state. */

import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterView, Happening } from '../../agent/api.ts';

/** Time until the lab asks again after the connection to the agent has ended. */
const AGAIN_MS = 500;

export interface FollowOptions {
  /** The agent's base URL. */
  readonly url: string;
  readonly signal: AbortSignal;
  readonly onHappening: (happening: Happening) => void;
  readonly onView: (view: ClusterView) => void;
}

/** Resolves when the signal aborts. If the agent was away, it later sends what was missed, as far as it has kept it. */
export async function follow({ url, signal, onHappening, onView }: FollowOptions): Promise<void> {
  let last = 0;
  while (!signal.aborted) {
    try {
      const response = await fetch(new URL(`/api/events?after=${last}`, url), { signal });
      if (response.body === null) throw new Error('no events');
      let event = '';
      for await (const line of createInterface({ input: Readable.fromWeb(response.body) })) {
        if (line.startsWith('event: ')) event = line.slice('event: '.length);
        if (!line.startsWith('data: ')) continue;
        const data: unknown = JSON.parse(line.slice('data: '.length));
        if (event === 'view') onView(data as ClusterView);
        if (event !== 'happening') continue;
        last = (data as Happening).id;
        onHappening(data as Happening);
      }
    } catch (error) {
      // An agent that was killed or started again comes back. An error that is not about the connection is a bug
      // here.
      if (error instanceof SyntaxError) throw error;
    }
    await sleep(AGAIN_MS, undefined, { signal }).catch(() => {});
  }
}
