/** Keeps the verdicts of `bramble status` on the services, for the metrics, the problems and the console. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from 'bramble';
import { compactDuration } from '../../host/parsing/durations.ts';
import type { Facts as ProblemFacts, ServiceFacts } from '../../problems/facts.ts';
import type { Facts } from '../../service-manager/status/facts.ts';
import { type ServiceRow, serviceRows } from '../../service-manager/status/rows.ts';
import { type PublicFacts, type Verdict, verdicts } from '../../service-manager/status/verdicts.ts';

/** A scrape must not wait for a leader that has just died. The next one gets the result. */
const WAIT_MS_MAX = 500;
/** Without the locks, the last verdicts stand for this long, so that a leader election resolves no alert. */
const AGE_MS_MAX = 15_000;

export interface VerdictSource {
  /** `locks` has at least those of the units and the addresses, and those with these names. */
  services(names: readonly string[]): Promise<Pick<Facts, 'nodes' | 'locks'>>;
}

const keyOf = ({ kind, name }: Pick<Verdict, 'kind' | 'name'>): string => `${kind} ${name}`;

export class Verdicts {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #source: VerdictSource;
  #latest = { verdicts: [] as readonly Verdict[], atMs: 0 };
  #unsavedFolders: readonly string[] = [];
  /** The rows that follow from the units and locks alone. Their texts are public. */
  #rows: readonly ServiceRow[] = [];
  #startingSinceMs = new Map<string, number>();

  constructor(clock: Pick<Clock, 'now'>, source: VerdictSource) {
    this.#clock = clock;
    this.#source = source;
  }

  /** A cluster without units or elections needs no listing of its locks. */
  async collect(known: PublicFacts | null, hasUnits: boolean): Promise<readonly Verdict[]> {
    const names = known === null ? [] : [...known.elections, ...known.lifeCycles].map(({ name }) => name);
    this.#unsavedFolders = known?.unsavedFolders ?? [];
    if (!hasUnits && names.length === 0) this.#update({ nodes: [], locks: [] }, known);
    else
      await Promise.race([
        this.#source.services(names).then((facts) => this.#update(facts, known)),
        sleep(WAIT_MS_MAX),
      ]);
    return this.#isCurrent ? this.#latest.verdicts : [];
  }

  get #isCurrent(): boolean {
    return this.#clock.now() - this.#latest.atMs <= AGE_MS_MAX;
  }

  #update(facts: Pick<Facts, 'nodes' | 'locks'>, known: PublicFacts | null): void {
    const atMs = this.#clock.now();
    const isLeaderless = facts.locks === null;
    if (!isLeaderless) this.#latest = { verdicts: verdicts(facts, known), atMs };
    const { verdicts: latest } = this.#latest;
    const starting = latest.filter(({ state }) => state === 'starting').map(keyOf);
    this.#startingSinceMs = new Map(starting.map((key) => [key, this.#startingSinceMs.get(key) ?? atMs]));
    const needsTexts = isLeaderless || latest.some(({ level }) => level !== 'ok');
    this.#rows = needsTexts
      ? serviceRows({ ...facts, recipes: null, isLeaderless, formatSpan: compactDuration })
      : [];
  }

  /** Without a leader, the addresses and elections of old verdicts are `unknown`, so that they show as down. */
  facts(isLeaderless: boolean): Pick<ProblemFacts, 'services' | 'unsavedFolders'> {
    const { verdicts: latest } = this.#latest;
    const contests = new Map(
      [...this.#rows, ...latest.filter(({ holder }) => holder !== undefined)].map(
        (each): [string, Verdict] => [keyOf(each), each],
      ),
    );
    const unknown = [...contests.values()]
      .filter(({ kind }) => kind === 'address' || kind === 'election')
      .map(
        ({ kind, name, alias, stoppedMsAgo }): Verdict => ({
          kind,
          name,
          alias,
          level: 'warning',
          state: 'unknown',
          ...(stoppedMsAgo !== undefined && { stoppedMsAgo }),
        }),
      );
    const services = (this.#isCurrent ? latest : isLeaderless ? unknown : []).map((verdict): ServiceFacts => {
      const row = this.#rows.find((each) => keyOf(each) === keyOf(verdict) && each.state === verdict.state);
      const sinceMs = this.#startingSinceMs.get(keyOf(verdict));
      const startingMs = sinceMs === undefined ? undefined : this.#clock.now() - sinceMs;
      return { ...verdict, problems: row?.problems, remedy: row?.remedy, startingMs };
    });
    return { services, unsavedFolders: this.#unsavedFolders };
  }
}
