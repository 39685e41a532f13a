// The page's connection to its agent: it receives events and sends faults. It reconnects by itself, even where the
// browser's own EventSource gives up (the answer is not a stream) or does not notice that no more events come.

import type { ApiError, FaultRequest, FaultView, Happening, Recording, ToldView } from '../../agent/api.ts';
import { askForChange } from '../../agent/http/proof.ts';
import { hmacOfPage } from './hmac.ts';

/** A view comes every second. After this long without one, the page reconnects. */
const SILENCE_MS = 6_000;
const RETRY_MS = 1_500;
/**
 * A browser opens at most six connections to one address, over all tabs. Pages forgotten in the background would
 * keep the next page from loading, so a page that has been hidden for this long closes its connection.
 */
const UNSEEN_MS = 60_000;

export interface Listener {
  /** `isFresh`: this is the first view on a new connection, which was not held up on its way. */
  onView(view: ToldView, isFresh: boolean): void;
  onHappening(happening: Happening): void;
  /** The agent is part of a lab, which this command starts again. */
  onLab(again: string): void;
  /** No program takes connections at the agent's address. */
  onGone(): void;
  /** The agent answers, but takes no more readers now. */
  onRefused(): void;
  /** The page has been hidden for long. It receives nothing until it is visible again. */
  onRest(isResting: boolean): void;
}

/** Listens for as long as the page is open. */
export function listen(listener: Listener): void {
  let source: EventSource | null = null;
  let silence = 0;
  let lastId = '0';

  const open = (): void => {
    source?.close();
    source = new EventSource(`/api/events?after=${lastId}`);
    let isFresh = true;
    source.addEventListener('view', (event) => {
      heard();
      listener.onView(JSON.parse(event.data), isFresh);
      isFresh = false;
    });
    source.addEventListener('happening', (event) => {
      lastId = event.lastEventId;
      listener.onHappening(JSON.parse(event.data));
    });
    source.addEventListener('lab', (event) => listener.onLab(JSON.parse(event.data).again));
    source.addEventListener('error', () => {
      // If the agent does not answer, the browser itself keeps trying.
      if (source?.readyState !== EventSource.CLOSED) return listener.onGone();
      listener.onRefused();
      retryIn(RETRY_MS);
    });
    heard();
  };
  const retryIn = (ms: number): void => {
    clearTimeout(silence);
    silence = setTimeout(open, ms);
  };
  const heard = (): void => retryIn(SILENCE_MS);
  const rest = (): void => {
    clearTimeout(silence);
    source?.close();
    source = null;
    listener.onRest(true);
  };
  let unseen = 0;
  const attend = (): void => {
    clearTimeout(unseen);
    if (document.hidden) unseen = setTimeout(rest, UNSEEN_MS);
    else if (source === null) {
      listener.onRest(false);
      open();
    }
  };
  document.addEventListener('visibilitychange', attend);
  open();
  // The page may have been opened in the background.
  attend();
}

/** The agent waits for the other agents, and its answer may have megabytes. */
const RECORDING_MS_MAX = 40_000;

/** Null if the agent does not answer. */
export async function fetchRecording(): Promise<Recording | null> {
  try {
    const response = await fetch('/api/recording', { signal: AbortSignal.timeout(RECORDING_MS_MAX) });
    return response.ok ? await response.json() : null;
  } catch {
    return null;
  }
}

/** As long as `bramble fault` waits: the agent may have to start its guard, and then wait for other agents. */
const CHANGE_MS_MAX = 150_000;

/** The result of a request: done, refused with a message, or the token is missing or wrong. */
export type Answer =
  /** `fault`: what has begun, if anything has. It may differ from the requested fault. */
  | { readonly type: 'done'; readonly fault: FaultView | null }
  | { readonly type: 'refused'; readonly message: string }
  | { readonly type: 'token' };

async function ask(method: 'POST' | 'DELETE', path: string, token: string, body?: object): Promise<Answer> {
  const signal = AbortSignal.timeout(CHANGE_MS_MAX);
  const change = { method, signal, ...(body && { body: JSON.stringify(body) }) };
  let response: Response;
  try {
    const secret = { token, mayBeSent: false };
    response = await askForChange(new URL(path, location.href), change, secret, hmacOfPage);
  } catch {
    return { type: 'refused', message: 'The agent did not answer. It may or may not have done it.' };
  }
  // The fault was already over: its time was up, or another client ended it.
  const isOver = method === 'DELETE' && response.status === 404;
  if (response.status === 401) return { type: 'token' };
  const answer: Partial<ApiError & FaultView> = await response.json().catch(() => ({}));
  if (response.ok || isOver)
    return { type: 'done', fault: answer.kind === undefined ? null : (answer as FaultView) };
  return { type: 'refused', message: answer.error?.message ?? `The agent answered ${response.status}.` };
}

export function causeFault(request: FaultRequest, token: string): Promise<Answer> {
  return ask('POST', '/api/faults', token, request);
}

/** Pauses the holder of a lock, if it is one of the lab's own clients. */
export function pauseHolder(lock: string, token: string): Promise<Answer> {
  return ask('POST', '/api/paused-holder', token, { lock });
}

/** Ends all faults in the cluster. */
export function healAll(token: string): Promise<Answer> {
  return ask('DELETE', '/api/faults', token);
}

export function healFault(id: string, token: string): Promise<Answer> {
  return ask('DELETE', `/api/faults/${encodeURIComponent(id)}`, token);
}

const KEPT_AS = 'bramble-token';

/**
 * The token from the link that opened the page, kept for this tab only. It is removed from the address, so that a
 * copied address does not contain it.
 */
export function tokenFromAddress(): string {
  const given = new URLSearchParams(location.hash.slice(1)).get('token');
  if (given !== null) {
    keepToken(given);
    history.replaceState(null, '', `${location.pathname}${location.search}${withoutToken(location.hash)}`);
  }
  return given ?? sessionStorage.getItem(KEPT_AS) ?? '';
}

/** The other words behind the `#` stay, such as the one that opens the lecture view. */
export function withoutToken(hash: string): string {
  const others = hash
    .replace(/^#/, '')
    .split('&')
    .filter((word) => !word.startsWith('token='));
  return others.join('') === '' ? '' : `#${others.join('&')}`;
}

export function keepToken(token: string): void {
  sessionStorage.setItem(KEPT_AS, token);
}
