/** Subscribes to the event stream (cluster views and timeline events) of one of the lab's agents while the lab runs. */

import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterView, TimelineEvent } from '../../agent/api.ts';

/** Delay before connecting to the next agent. */
const RECONNECT_DELAY_MS = 500;
/** An agent sends a view every second. One that sends nothing for this long may be frozen. */
const IDLE_TIMEOUT_MS = 3_000;

export interface FollowOptions {
  /** The agents' base URLs. */
  readonly urls: readonly string[];
  readonly signal: AbortSignal;
  readonly onEvent: (event: TimelineEvent) => void;
  readonly onView: (view: ClusterView) => void;
}

/** Resolves when the signal aborts. If an agent fails, the next one takes over, and replays the missed events. */
export async function follow({ urls, signal, onEvent, onView }: FollowOptions): Promise<void> {
  let heardAtMs = Number.NEGATIVE_INFINITY;
  for (let turn = 0; !signal.aborted; turn++) {
    // Each agent numbers its events by itself, so only their ages show which are new.
    const sinceMs = heardAtMs;
    const idle = new AbortController();
    const idleTimer = setTimeout(() => idle.abort(), IDLE_TIMEOUT_MS);
    try {
      const url = new URL('/api/events', urls[turn % urls.length]);
      const response = await fetch(url, { signal: AbortSignal.any([signal, idle.signal]) });
      if (response.body === null) throw new Error('no events');
      let name = '';
      for await (const line of createInterface({ input: Readable.fromWeb(response.body) })) {
        if (line.startsWith('event: ')) name = line.slice('event: '.length);
        if (!line.startsWith('data: ')) continue;
        idleTimer.refresh();
        heardAtMs = performance.now();
        const data: unknown = JSON.parse(line.slice('data: '.length));
        if (name === 'view') onView(data as ClusterView);
        if (name === 'happening' && heardAtMs - (data as TimelineEvent).msAgo > sinceMs)
          onEvent(data as TimelineEvent);
      }
    } catch (error) {
      // Connection errors are expected while an agent restarts. A parse error is a bug.
      if (error instanceof SyntaxError) throw error;
    } finally {
      clearTimeout(idleTimer);
    }
    await sleep(RECONNECT_DELAY_MS, undefined, { signal }).catch(() => {});
  }
}
