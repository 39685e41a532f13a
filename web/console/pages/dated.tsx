// Keeps old data from looking current. Every page is inside a `Dated`, to which each `usePolled` below it reports. While
// any of them cannot refresh its data, the `Dated` shows the age and the cause, and each `State` in it shows none.

import { type ComponentChildren, createContext } from 'preact';
import { useContext, useId, useLayoutEffect, useMemo, useState } from 'preact/hooks';
import { formatCoarseDuration } from '../format.ts';
import { isLeaderless } from '../problems.ts';
import { type Freshness, type Load, type Polled, usePolling, useView } from './state.ts';
import { Badge, Problem } from './widgets.tsx';

const Report = createContext((_id: string, _freshness: Freshness | null): void => {});
const IsOutdated = createContext(false);
const IsLeaderless = createContext(false);

export const useIsOutdated = (): boolean => useContext(IsOutdated);

/** Polls data that the page displays. */
export function usePolled<T>(id: string, intervalMs: number, load: Load<T>): Polled<T> {
  const polled = usePolling(id, intervalMs, load);
  const [report, source] = [useContext(Report), useId()];
  const { ageMs, error } = polled;
  // The age grows with each render, so only a new second is reported.
  const seconds = ageMs === null ? null : Math.round(ageMs / 1_000);
  useLayoutEffect(() => {
    if (ageMs === null && error === null) return;
    report(source, { ageMs, error });
    return () => report(source, null);
  }, [seconds, error]);
  return polled;
}

/** Says how old the data is and why, or only why there is none. */
export function AgeNotice({ ageMs, error }: Freshness) {
  const { view, ageMs: viewAgeMs } = useView();
  if (ageMs === null) return <Problem text={error} />;
  const cause =
    viewAgeMs === null && isLeaderless(view)
      ? 'The cluster has no leader.'
      : (error ?? 'The response is slow.');
  return (
    <p class="problem">
      {/* A screen reader announces the alert once, and not each second. */}
      <span role="alert">Cannot refresh. {cause}</span> This is the state from {formatCoarseDuration(ageMs)}{' '}
      ago.
    </p>
  );
}

/** Nest one around a part whose data can fail while the rest of the page stays current. */
export function Dated({ children }: { readonly children: ComponentChildren }) {
  const [reports, setReports] = useState<Readonly<Record<string, Freshness>>>({});
  const report = useMemo(
    () => (id: string, freshness: Freshness | null) =>
      setReports(({ [id]: _, ...others }) => (freshness === null ? others : { ...others, [id]: freshness })),
    [],
  );
  const cluster = useView();
  const sources = [cluster, ...Object.values(reports)];
  const ages = sources.flatMap(({ ageMs }) => ageMs ?? []);
  const error = sources.find((source) => source.error !== null)?.error ?? null;
  const isParentOutdated = useIsOutdated();
  const isOutdated = isParentOutdated || ages.length > 0;
  return (
    <div class={`dated${isOutdated ? ' outdated' : ''}${error === null ? '' : ' failed'}`}>
      <Report.Provider value={report}>
        <IsOutdated.Provider value={isOutdated}>
          <IsLeaderless.Provider value={isLeaderless(cluster.view)}>{children}</IsLeaderless.Provider>
        </IsOutdated.Provider>
      </Report.Provider>
      {!isParentOutdated && <AgeNotice ageMs={ages.length === 0 ? null : Math.max(...ages)} error={error} />}
    </div>
  );
}

/**
 * A badge that says how something is now. Outdated data cannot say that, so it then shows `otherwise`. So does good news
 * without a leader, which the next refresh could not confirm.
 */
export function State(props: {
  readonly tone: string;
  readonly otherwise?: string;
  readonly children: ComponentChildren;
}) {
  const { tone, otherwise = 'unknown', children } = props;
  const [isOutdated, hasNoLeader] = [useIsOutdated(), useContext(IsLeaderless)];
  return isOutdated || (hasNoLeader && tone === 'good') ? (
    <Badge>{otherwise}</Badge>
  ) : (
    <Badge tone={tone}>{children}</Badge>
  );
}
