// The elections, log consumers and periodic jobs that the API token may see.

import { usePolled } from './dated.tsx';
import { readGateway } from './session.ts';
import type { Polled } from './state.ts';

const POLL_INTERVAL_MS = 2_000;

export interface Election {
  readonly name: string;
  readonly value: string | null;
  readonly token: number;
}

export interface Consumer {
  readonly log: string;
  readonly name: string;
  readonly offset: number;
  readonly lag: number;
  readonly state: string;
}

export interface Job {
  readonly name: string;
  readonly everyMs: number;
  readonly everyMonths?: number;
  readonly lastSuccessAt: number | null;
  readonly overdue: boolean;
  readonly lastRun: {
    readonly node: string;
    readonly startedAt: number;
    readonly status: string;
    readonly exitCode: number | null;
  };
}

interface Recipes {
  readonly elections: readonly Election[];
  readonly consumers: readonly Consumer[];
  readonly jobs: readonly Job[];
}

export const useRecipes = (): Polled<Recipes> =>
  usePolled('recipes', POLL_INTERVAL_MS, (signal) => readGateway<Recipes>('recipes', {}, signal));
