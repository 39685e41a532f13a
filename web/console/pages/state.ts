// Hooks for shared state and for data that the pages poll.

import { useEffect, useRef, useState } from 'preact/hooks';
import type { ClusterView } from '../../../agent/api.ts';
import { PageClock } from '../page-clock.ts';
import { pauseAfter, STALE_AFTER_MS } from './pacing.ts';

/** A value outside the component tree that components can subscribe to. */
export class Cell<T> {
  #value: T;
  readonly #listeners = new Set<() => void>();

  constructor(value: T) {
    this.#value = value;
  }

  get value(): T {
    return this.#value;
  }

  set(value: T): void {
    this.#value = value;
    for (const listener of this.#listeners) listener();
  }

  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}

export function useCell<T>(cell: Cell<T>): T {
  const [, setValue] = useState(cell.value);
  useEffect(() => {
    const update = (): void => setValue(() => cell.value);
    update();
    return cell.subscribe(update);
  }, [cell]);
  return cell.value;
}

export const clock = new PageClock(() => performance.now());

/** The agent's latest view, and when it arrived. */
export const latestView = new Cell<{ readonly view: ClusterView; readonly atMs: number } | null>(null);

/** The command that restarts the agent's lab; null outside a lab. */
export const labCommand = new Cell<string | null>(null);

/** Hidden tabs stop their requests, because a browser allows only six connections to the agent. */
export const isVisible = new Cell(!document.hidden);
document.addEventListener('visibilitychange', () => isVisible.set(!document.hidden));

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** How current some data is. */
export interface Freshness {
  /** The data's age if it is outdated. Null while it is current, and before it has loaded. */
  readonly ageMs: number | null;
  /** Why the last request failed. */
  readonly error: string | null;
}

/** The time since `atMs` once it exceeds `limitMs`, and otherwise null. Renders the component as that changes. */
function useAge(atMs: number | undefined, limitMs: number): number | null {
  const [, setTicks] = useState(0);
  const ageMs = atMs === undefined ? null : clock.now() - atMs;
  useEffect(() => {
    if (ageMs === null) return;
    const timer = setTimeout(() => setTicks((count) => count + 1), ageMs < limitMs ? limitMs - ageMs : 1_000);
    return () => clearTimeout(timer);
  });
  return ageMs !== null && ageMs >= limitMs ? ageMs : null;
}

export function useView(): Freshness & { readonly view: ClusterView | null } {
  const { view = null, atMs } = useCell(latestView) ?? {};
  const ageMs = useAge(atMs, STALE_AFTER_MS);
  return { view, ageMs, error: ageMs === null ? null : 'The agent did not respond.' };
}

export interface Polled<T> extends Freshness {
  /** The latest result. It remains after an error. */
  readonly value: T | undefined;
  refresh(): void;
}

export type Load<T> = (signal: AbortSignal, previous?: T) => Promise<T>;

/**
 * Calls `load` repeatedly. `id` names what it loads: a new id discards the result and starts at once. The caller must
 * handle an outdated result; `usePolled` in dated.tsx does that for whatever a page displays.
 */
export function usePolling<T>(id: string, intervalMs: number, load: Load<T>): Polled<T> {
  const [state, setState] = useState<{ id: string; value?: T; atMs?: number; error?: string }>({ id });
  const [round, setRound] = useState(0);
  const isActive = useCell(isVisible);
  const current = state.id === id ? state : { id };
  const latestLoad = useRef(load);
  latestLoad.current = load;
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    void (async () => {
      let result = current;
      for (let previousMs = 0; isActive && !signal.aborted;) {
        const startedAtMs = clock.now();
        try {
          result = { id, value: await latestLoad.current(signal, result.value), atMs: clock.now() };
        } catch (error) {
          result = { ...result, error: (error as Error).message };
        }
        if (!signal.aborted) setState(result);
        const durationMs = result.error === undefined ? clock.now() - startedAtMs : 0;
        await sleep(pauseAfter(intervalMs, durationMs, previousMs));
        previousMs = durationMs;
      }
    })();
    return () => stop.abort();
  }, [id, round, isActive]);
  const { value, atMs, error = null } = current;
  return {
    value,
    error,
    ageMs: useAge(atMs, error === null ? intervalMs + STALE_AFTER_MS : 0),
    refresh: () => setRound((count) => count + 1),
  };
}
