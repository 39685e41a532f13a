// Hooks for shared state and for data that the pages poll.

import { useEffect, useState } from 'preact/hooks';
import type { ClusterView } from '../../../agent/api.ts';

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

export const latestView = new Cell<ClusterView | null>(null);

/** Hidden tabs stop their requests, because a browser allows only six connections to the agent. */
export const isVisible = new Cell(!document.hidden);
document.addEventListener('visibilitychange', () => isVisible.set(!document.hidden));

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * The pause after a request is at least this many times its duration, so that an open page puts a bounded load on the
 * cluster.
 */
const PAUSE_FACTOR = 4;
const INTERVAL_MS_MAX = 30_000;

export interface Polled<T> {
  /** The latest result. It remains after an error. */
  readonly value: T | undefined;
  readonly error: string | null;
  refresh(): void;
}

/** Calls `load` repeatedly. `id` names what it loads: a new id discards the result and starts at once. */
export function usePolled<T>(
  id: string,
  intervalMs: number,
  load: (signal: AbortSignal, previous?: T) => Promise<T>,
): Polled<T> {
  const [state, setState] = useState<{ id: string; value?: T | undefined; error?: string }>({ id });
  const [round, setRound] = useState(0);
  const isActive = useCell(isVisible);
  const current = state.id === id ? state : { id };
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    void (async () => {
      let { value } = current;
      while (isActive && !signal.aborted) {
        const startedAt = performance.now();
        try {
          value = await load(signal, value);
          if (!signal.aborted) setState({ id, value });
          await sleep(
            Math.max(intervalMs, Math.min(INTERVAL_MS_MAX, PAUSE_FACTOR * (performance.now() - startedAt))),
          );
        } catch (error) {
          if (!signal.aborted) setState({ id, value, error: (error as Error).message });
          await sleep(intervalMs);
        }
      }
    })();
    return () => stop.abort();
  }, [id, round, isActive]);
  return {
    value: current.value,
    error: current.error ?? null,
    refresh: () => setRound((count) => count + 1),
  };
}
