/**
 * Server-sent events (HTML standard, section 9.2).
 *
 * An EventSource stops reconnecting after any status other than 200, so an event stream opens, and stays open, even
 * while no server is available.
 */

import { type Clock, UnavailableError } from 'bramble';
import { jsonText, type Stream } from '../http/messages.ts';
import type { StreamWriter } from '../http/stream-writer.ts';
import { contentTypeOf } from '../routing/negotiation.ts';
import { EVENTS } from './parameters.ts';

/** The interval of keep-alive comments. Proxies close a connection that is idle for half a minute or more. */
const KEEP_ALIVE_INTERVAL_MS = 10_000;
const KEEP_ALIVE_COMMENT = ':\n\n';
const RETRY_MS = 1_000;

export interface ServerEvent {
  /** The event type. The default is `message`. */
  readonly name?: string;
  readonly id?: string | undefined;
  /** Without data the client dispatches nothing, but remembers the id. */
  readonly data?: unknown;
}

export function eventText({ name, id, data }: ServerEvent): string {
  const fields = { event: name, id, data: data === undefined ? undefined : jsonText(data) };
  const lines = Object.entries(fields).filter(([, value]) => value !== undefined);
  return `${lines.map(([field, value]) => `${field}: ${value}\n`).join('')}\n`;
}

/** A stream of the events that `send` writes. Comments keep it alive. */
export function eventStream(clock: Clock, send: (writer: StreamWriter) => Promise<void>): Stream {
  return {
    headers: { 'content-type': contentTypeOf(EVENTS) },
    filler: KEEP_ALIVE_COMMENT,
    async stream(writer) {
      await writer.write(`retry: ${RETRY_MS}\n\n`);
      let timer = clock.after(KEEP_ALIVE_INTERVAL_MS, sendKeepAlive);
      function sendKeepAlive(): void {
        writer.pushIfDrained(KEEP_ALIVE_COMMENT);
        timer = clock.after(KEEP_ALIVE_INTERVAL_MS, sendKeepAlive);
      }
      try {
        await send(writer);
      } finally {
        timer.cancel();
      }
    },
  };
}

/** Retries `attempt` while the servers are unavailable, until the signal aborts. */
export async function retryDuringOutage<T>(
  clock: Clock,
  signal: AbortSignal,
  attempt: () => Promise<T>,
): Promise<T> {
  for (;;) {
    signal.throwIfAborted();
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof UnavailableError)) throw error;
    }
    await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve));
  }
}
