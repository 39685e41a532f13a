// Plots the numbers in a log's records over a chosen period, and follows new records.

import { useMemo, useState } from 'preact/hooks';
import { percent, pluralize, withControlPictures } from '../../format.ts';
import { State, usePolled } from '../dated.tsx';
import { go, linkTo } from '../router.ts';
import { Card, Facts } from '../widgets.tsx';
import type { Log } from './api.ts';
import { CsvDownload } from './csv-download.tsx';
import { formatTime, intervalOf, type Period, PRESETS, parsePeriod } from './period.ts';
import { FIELDS_MAX, PeriodReader } from './period-reader.ts';
import { type Reading, Series } from './series.ts';
import { formatValue, TimePlot } from './time-plot.tsx';

const POLL_INTERVAL_MS = 1_000;
const DRAW_INTERVAL_MS = 300;
/** Opening a larger log plots only its last day, so that a glance at it costs the servers little. */
const WHOLE_LOG_MAX = { records: 1_000_000, bytes: 100_000_000 };
const SPAN_MS_MIN = 60_000;
/** A reading's own time is a number too, but not the one that its reader came for. */
const TIME_FIELD = /^(ts|t|time|timestamp|date|epoch)$/i;

/** The URL's parameters for the plot. */
export const NO_PLOT = { period: null, field: null } as const;

/** Unmarks the record that the user has gone to, which would otherwise scroll into view again. */
const showPlot = (changes: { period?: string; field?: string }): void => go(linkTo({ ...changes, at: null }));

const showInterval = (sinceMs: number, untilMs: number): void =>
  showPlot({ period: intervalOf(sinceMs, untilMs) });

type Range = readonly [fromMs: number, toMs: number];

/** A period without a start is as long as its readings. */
function rangeOf({ sinceMs, untilMs }: Period, total: ReturnType<Series['total']>): Range {
  const lastMs = total?.last.atMs ?? Date.now();
  const toMs = untilMs ?? (sinceMs === undefined ? lastMs : Math.max(lastMs, Date.now()));
  return [sinceMs ?? Math.min(total?.first.atMs ?? toMs, toMs - SPAN_MS_MIN), toMs];
}

function PeriodFields({ text, range }: { readonly text: string; readonly range: Range }) {
  const isPreset = Object.hasOwn(PRESETS, text);
  const onSelect = (value: string): void =>
    // A period excludes its end, but the last reading belongs to what the plot has shown.
    value === ''
      ? showInterval(range[0] - (range[0] % 1_000), range[1] + 1_000)
      : showPlot({ period: value });
  return (
    <select
      aria-label="Period"
      value={isPreset ? text : ''}
      onChange={(event) => onSelect(event.currentTarget.value)}
    >
      {Object.entries(PRESETS).map(([value, { label }]) => (
        <option key={value} value={value}>
          {label}
        </option>
      ))}
      <option value="">From … to …</option>
    </select>
  );
}

function IntervalForm({ range }: { readonly range: Range }) {
  const [error, setError] = useState('');
  const submit = (event: Event): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const [sinceMs = 0, untilMs = 0] = ['From', 'To'].map((name) => Date.parse(String(form.get(name))));
    if (sinceMs < untilMs) showInterval(sinceMs, untilMs);
    else setError('The start must be before the end.');
  };
  return (
    <form class="toolbar choices" onSubmit={submit}>
      {['From', 'To'].map((name, at) => (
        <div key={name} class="jump">
          <span class="soft">{name}</span>
          <TimeInput name={name} initialMs={range[at]} />
        </div>
      ))}
      <button type="submit">Show</button>
      <span class="caution" role="status">
        {error}
      </span>
    </form>
  );
}

/** A field for a time in the browser's time zone. `Date.parse` reads its value. */
export function TimeInput({
  name,
  initialMs,
}: {
  readonly name: string;
  readonly initialMs?: number | undefined;
}) {
  const initial = initialMs === undefined ? '' : formatTime(initialMs).replace(' ', 'T');
  return (
    <input
      type="datetime-local"
      name={name}
      aria-label={name}
      defaultValue={initial}
      max="9999-12-31T23:59"
      step={initial === '' || initial.endsWith(':00') ? 60 : 1}
      required
    />
  );
}

const describeReading = ({ value, atMs }: Reading) => (
  <>
    {formatValue(value)} <small>{formatTime(atMs)}</small>
  </>
);

/** Says what the plot lacks. */
function Omissions({ reader: { isPartial, unplotted, series } }: { readonly reader: PeriodReader }) {
  const notes = [
    isPartial &&
      'The log may lack the start of this period, because older records are trimmed or have no time.',
    unplotted > 0 && `The plot omits ${pluralize(unplotted, 'record')} without a number or a time.`,
    series.size === FIELDS_MAX && `Only the first ${FIELDS_MAX} fields are offered.`,
  ].filter(Boolean);
  return notes.length === 0 ? null : <p class="note">{notes.join(' ')}</p>;
}

/** Reads the period that `periodText` names. The component renders while the records arrive. */
function useReader(log: string, periodText: string) {
  const reader = useMemo(() => new PeriodReader(log, parsePeriod(periodText, Date.now())!), [periodText]);
  const [, setDrawing] = useState(0);
  usePolled(periodText, POLL_INTERVAL_MS, (signal) =>
    reader.catchUp(signal, () => setDrawing(Math.floor(performance.now() / DRAW_INTERVAL_MS))),
  );
  return reader;
}

export function Readings({ log, parameters }: { readonly log: Log; readonly parameters: URLSearchParams }) {
  const isSmall = log.count - log.start <= WHOLE_LOG_MAX.records && log.bytes <= WHOLE_LOG_MAX.bytes;
  const [initial] = useState(isSmall ? 'all' : 'day');
  const wanted = parameters.get('period') ?? '';
  const periodText = parsePeriod(wanted, 0) === null ? initial : wanted;
  const period = parsePeriod(periodText, Date.now())!;
  const reader = useReader(log.log, periodText);
  const found = [...reader.series.keys()];
  const field = parameters.get('field') ?? found.find((name) => !TIME_FIELD.test(name)) ?? found[0];
  const fields = [...new Set([...found, ...(field === undefined ? [] : [field])])];
  const series = reader.series.get(field ?? '') ?? new Series();
  const total = series.total();
  const range = rangeOf(period, total);
  const { progress } = reader;
  const status =
    progress === null ? (
      <State tone="good" otherwise="interrupted">
        following
      </State>
    ) : (
      <label class="loading">
        <small>{percent(progress)}</small>
        <progress aria-label="Progress" value={progress} />
      </label>
    );
  return (
    <Card title="Values" actions={status}>
      <div class="toolbar choices">
        <PeriodFields text={periodText} range={range} />
        {fields.length > 1 && (
          <select
            aria-label="Field"
            value={field}
            onChange={(event) => showPlot({ field: event.currentTarget.value })}
          >
            {fields.map((name) => (
              <option key={name} value={name}>
                {withControlPictures(name)}
              </option>
            ))}
          </select>
        )}
        <CsvDownload log={log.log} period={period} />
        <small class="for-mouse">Drag across the plot to zoom.</small>
      </div>
      {period.untilMs !== undefined && <IntervalForm key={periodText} range={range} />}
      <TimePlot points={series.points()} range={range} onSelect={showInterval} />
      {total !== null && (
        <Facts
          facts={{
            Readings: formatValue(total.count),
            Lowest: describeReading(total.lowest),
            Highest: describeReading(total.highest),
            Latest: describeReading(total.last),
          }}
        />
      )}
      {total === null && progress === null && <p class="empty">This period has no values.</p>}
      <Omissions reader={reader} />
    </Card>
  );
}
