/** Subscribes to an agent's event stream (cluster views and timeline events) while the lab runs. */

import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterView, TimelineEvent } from '../../agent/api.ts';

/** Delay before reconnecting to the agent. */
const RECONNECT_DELAY_MS = 500;

export interface FollowOptions {
  /** The agent's base URL. */
  readonly url: string;
  readonly signal: AbortSignal;
  readonly onEvent: (event: TimelineEvent) => void;
  readonly onView: (view: ClusterView) => void;
}

/** Resolves when the signal aborts. After a reconnect, the agent replays the missed events that it still has. */
export async function follow({ url, signal, onEvent, onView }: FollowOptions): Promise<void> {
  let lastEventId = 0;
  while (!signal.aborted) {
    try {
      const response = await fetch(new URL(`/api/events?after=${lastEventId}`, url), { signal });
      if (response.body === null) throw new Error('no events');
      let event = '';
      for await (const line of createInterface({ input: Readable.fromWeb(response.body) })) {
        if (line.startsWith('event: ')) event = line.slice('event: '.length);
        if (!line.startsWith('data: ')) continue;
        const data: unknown = JSON.parse(line.slice('data: '.length));
        if (event === 'view') onView(data as ClusterView);
        if (event !== 'happening') continue;
        lastEventId = (data as TimelineEvent).id;
        onEvent(data as TimelineEvent);
      }
    } catch (error) {
      // Connection errors are expected while an agent restarts. A parse error is a bug.
      if (error instanceof SyntaxError) throw error;
    }
    await sleep(RECONNECT_DELAY_MS, undefined, { signal }).catch(() => {});
  }
}
