// The console's connection to its agent: receives the event stream and sends fault requests. It also reconnects where
// EventSource does not: after a response that is not a stream, and when the stream stalls.

import type {
  ApiError,
  FaultRequest,
  FaultView,
  Recording,
  TimedView,
  TimelineEvent,
} from '../../agent/api.ts';
import { type Clearing, judgeClearing } from '../../agent/faults/clearing.ts';
import { fetchAuthenticated } from '../../agent/http/proof.ts';
import { hmacOfPage } from './hmac.ts';

/** The agent sends a view every second. The page reconnects after this long without one. */
const IDLE_TIMEOUT_MS = 6_000;
const RETRY_MS = 1_500;
/**
 * Browsers allow six connections per origin across all tabs, so background tabs could block a new page from loading. A
 * page that has been hidden for this long disconnects.
 */
const HIDDEN_TIMEOUT_MS = 60_000;

export interface Listener {
  /** `isFresh`: this is the first view on a new connection, so it was not delayed in a buffer. */
  onView(view: TimedView, isFresh: boolean): void;
  onEvent(event: TimelineEvent): void;
  /** The agent belongs to a lab that `command` restarts. */
  onLab(command: string): void;
  /** The agent's address does not accept connections. */
  onUnreachable(): void;
  /** The agent has reached its limit of event streams. */
  onRefused(): void;
  /** A page that has been hidden for a long time is suspended: it receives nothing until it is visible again. */
  onSuspend(isSuspended: boolean): void;
}

/** Subscribes to the agent's events for the lifetime of the page. */
export function listen(listener: Listener): void {
  let source: EventSource | null = null;
  let reconnectTimer = 0;
  let lastId = '0';

  const open = (): void => {
    source?.close();
    source = new EventSource(`/api/events?after=${lastId}`);
    let isFresh = true;
    source.addEventListener('view', (event) => {
      resetIdleTimer();
      listener.onView(JSON.parse(event.data), isFresh);
      isFresh = false;
    });
    source.addEventListener('happening', (event) => {
      lastId = event.lastEventId;
      listener.onEvent(JSON.parse(event.data));
    });
    source.addEventListener('lab', (event) => listener.onLab(JSON.parse(event.data).again));
    source.addEventListener('error', () => {
      // After a connection error, EventSource retries by itself.
      if (source?.readyState !== EventSource.CLOSED) return listener.onUnreachable();
      listener.onRefused();
      retryIn(RETRY_MS);
    });
    resetIdleTimer();
  };
  const retryIn = (ms: number): void => {
    clearTimeout(reconnectTimer);
    reconnectTimer = setTimeout(open, ms);
  };
  const resetIdleTimer = (): void => retryIn(IDLE_TIMEOUT_MS);
  const suspend = (): void => {
    clearTimeout(reconnectTimer);
    source?.close();
    source = null;
    listener.onSuspend(true);
  };
  let hiddenTimer = 0;
  const onVisibilityChange = (): void => {
    clearTimeout(hiddenTimer);
    if (document.hidden) hiddenTimer = setTimeout(suspend, HIDDEN_TIMEOUT_MS);
    else if (source === null) {
      listener.onSuspend(false);
      open();
    }
  };
  document.addEventListener('visibilitychange', onVisibilityChange);
  open();
  // The page may have been opened in the background.
  onVisibilityChange();
}

/** The agent waits for its peers, and the response may be several megabytes. */
const RECORDING_TIMEOUT_MS = 40_000;

/** Resolves to null if the request fails. */
export async function fetchRecording(): Promise<Recording | null> {
  try {
    const response = await fetch('/api/recording', { signal: AbortSignal.timeout(RECORDING_TIMEOUT_MS) });
    return response.ok ? await response.json() : null;
  } catch {
    return null;
  }
}

/** The same timeout as `bramble fault`: the agent may have to start its fault guard and then wait for other agents. */
const REQUEST_TIMEOUT_MS = 150_000;

/** The result of a request: success, rejection with a message, or a missing or invalid token. */
export type ApiResult =
  /** `fault`: the injected fault, if any. It may differ from the requested one. `caveat` limits the success. */
  | { readonly type: 'done'; readonly fault: FaultView | null; readonly caveat?: string }
  | { readonly type: 'refused'; readonly message: string }
  | { readonly type: 'token' };

async function sendRequest(
  method: 'POST' | 'DELETE',
  path: string,
  token: string,
  body?: object,
): Promise<ApiResult> {
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT_MS);
  const init = { method, signal, ...(body && { body: JSON.stringify(body) }) };
  let response: Response;
  try {
    response = await fetchAuthenticated(new URL(path, location.href), init, token, hmacOfPage);
  } catch {
    return {
      type: 'refused',
      message: 'The agent did not respond. The request may or may not have taken effect.',
    };
  }
  // The fault had already expired, or another client healed it.
  const alreadyEnded = method === 'DELETE' && response.status === 404;
  if (response.status === 401) return { type: 'token' };
  const payload: Partial<ApiError & FaultView & Clearing> = await response.json().catch(() => ({}));
  if (payload.unreached?.length) {
    const { isCleared, message } = judgeClearing(payload as Clearing);
    return isCleared ? { type: 'done', fault: null, caveat: message } : { type: 'refused', message };
  }
  if (response.ok || alreadyEnded)
    return { type: 'done', fault: payload.kind === undefined ? null : (payload as FaultView) };
  return {
    type: 'refused',
    message: payload.error?.message ?? `The agent returned HTTP ${response.status}.`,
  };
}

export function injectFault(request: FaultRequest, token: string): Promise<ApiResult> {
  return sendRequest('POST', '/api/faults', token, request);
}

/** Damages a record of one of a lab's servers. The agent responds once the servers have checked their disks. */
export function flipBit(node: string, token: string): Promise<ApiResult> {
  return sendRequest('POST', '/api/flipped-bit', token, { node });
}

/** Pauses the holder of a lock, if it is one of the lab's own clients. The agent responds once it is paused. */
export function pauseHolder(lock: string, token: string): Promise<ApiResult> {
  return sendRequest('POST', '/api/paused-holder', token, { lock });
}

/** Heals all faults in the cluster. */
export function healAll(token: string): Promise<ApiResult> {
  return sendRequest('DELETE', '/api/faults', token);
}

export function healFault(id: string, token: string): Promise<ApiResult> {
  return sendRequest('DELETE', `/api/faults/${encodeURIComponent(id)}`, token);
}

const TOKEN_STORAGE_KEY = 'bramble-token';

/**
 * Returns the agent token from the page's URL and stores it for this tab only. The token is removed from the URL, so
 * that copying the URL does not leak it. `onNew` is called if the URL has one.
 */
export function takeTokenFromUrl(onNew: () => void): string {
  const urlToken = new URLSearchParams(location.hash.slice(1)).get('token');
  if (urlToken !== null) {
    storeToken(urlToken);
    onNew();
    history.replaceState(null, '', `${location.pathname}${location.search}${withoutToken(location.hash)}`);
  }
  return urlToken ?? sessionStorage.getItem(TOKEN_STORAGE_KEY) ?? '';
}

/** Preserves the other fragment parameters, such as `lecture`. */
function withoutToken(hash: string): string {
  const otherParameters = hash
    .replace(/^#/, '')
    .split('&')
    .filter((parameter) => !parameter.startsWith('token='));
  return otherParameters.join('') === '' ? '' : `#${otherParameters.join('&')}`;
}

export function storeToken(token: string): void {
  sessionStorage.setItem(TOKEN_STORAGE_KEY, token);
}
