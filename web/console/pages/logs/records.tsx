// Pages through a log's records, or follows its tail. It reads one page at a time, whatever the size of the log.

import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { formatBytes, formatCount, pluralize, withControlPictures } from '../../format.ts';
import { State, usePolled } from '../dated.tsx';
import { currentRoute, go, linkTo } from '../router.ts';
import { Badge, Button, Card, wholeNumber } from '../widgets.tsx';
import { findByTime, type Log, type LogRecord, type RecordPage, readPage, readTail } from './api.ts';
import { formatTime } from './period.ts';
import { Readings, TimeInput } from './readings.tsx';
import { hasValues } from './values.ts';

const POLL_INTERVAL_MS = 500;
const PAGE_RECORDS_MAX = 50;
/** The target size of a page. If the records are large, a page has fewer than PAGE_RECORDS_MAX. */
const PAGE_BYTES = 2_000_000;
const PREVIEW_LENGTH = 256;
const SEARCH_TIMEOUT_MS = 30_000;

export interface RecordText {
  readonly text: string;
  readonly isBinary: boolean;
  readonly bytes: number;
  readonly isTruncated: boolean;
}

/** Control characters that do not occur in a program's text output. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: bell, backspace, form feed and ESC are such output
const CONTROL = /[^\P{Cc}\t\n\r\x07\x08\f\x1b]/u;

/**
 * Formats a record as text, or as a hex dump if it is binary.
 *
 * Shows at most `lengthMax` characters, or bytes of a hex dump.
 */
function recordText({ data, encoding }: LogRecord, lengthMax: number): RecordText {
  const binary = encoding === 'base64' ? atob(data) : null;
  const utf8 = new TextEncoder().encode(binary === null ? data : '');
  if (binary === null && !CONTROL.test(data))
    return {
      text: withControlPictures(data.slice(0, lengthMax).replace(/\r?\n$/, '')),
      isBinary: false,
      bytes: utf8.length,
      isTruncated: data.length > lengthMax,
    };
  const bytes = binary?.length ?? utf8.length;
  const shown = Array.from(
    { length: Math.min(bytes, lengthMax) },
    (_, at) => binary?.charCodeAt(at) ?? utf8[at]!,
  );
  const text = shown.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
  return { text, isBinary: true, bytes, isTruncated: bytes > lengthMax };
}

/** `mark` is set for the record that the user has gone to. The row scrolls into view whenever `mark` changes. */
function RecordRow({ record, mark }: { readonly record: LogRecord; readonly mark: object | null }) {
  const row = useRef<HTMLLIElement>(null);
  useEffect(() => {
    if (mark !== null) row.current?.scrollIntoView({ block: 'center' });
  }, [mark]);
  const [isExpanded, setExpanded] = useState(false);
  const { text, isBinary, bytes, isTruncated } = useMemo(
    () => recordText(record, isExpanded ? Number.POSITIVE_INFINITY : PREVIEW_LENGTH),
    [record.data, isExpanded],
  );
  return (
    <li ref={row} aria-current={mark !== null}>
      <span class="soft">{formatCount(record.offset)}</span>
      <pre>
        {text}
        {isTruncated && ' …'}
      </pre>
      <small>
        {record.time !== undefined && (
          <time dateTime={record.time} title={record.time}>
            {formatTime(Date.parse(record.time))} ·
          </time>
        )}
        {isBinary && <Badge>hex</Badge>} {formatBytes(bytes)}
        {(isTruncated || isExpanded) && (
          <Button onClick={() => setExpanded(!isExpanded)}>{isExpanded ? 'Show less' : 'Show all'}</Button>
        )}
      </small>
    </li>
  );
}

/**
 * The URL's parameters for the position in a log. The page has the offsets from `from` up to `to`, and follows the tail
 * without `from`. `at` is the offset that the user has gone to.
 */
export const NO_POSITION = { from: null, to: null, at: null } as const;

const show = (position: { from?: number; to?: number; at?: number }): void =>
  go(linkTo({ ...NO_POSITION, ...position }));

interface NavigationProps {
  readonly log: Log;
  readonly size: number;
  /** The offsets that are shown. `to` is null while the page follows the tail. */
  readonly from: number;
  readonly to: number | null;
}

/** Goes to an offset, or to the record of a time. */
function Jumps({ log: { log, start }, size }: Pick<NavigationProps, 'log' | 'size'>) {
  const [notice, setNotice] = useState('');
  // The log's `count` may be seconds old, so it cannot tell whether the log has that offset.
  const jump = (at: number): void => show({ from: Math.max(start, at - Math.floor(size / 2)), at });
  const jumpToTime = async (timeMs: number): Promise<void> => {
    const record = await findByTime(log, timeMs, AbortSignal.timeout(SEARCH_TIMEOUT_MS));
    if (record === undefined) setNotice(`The log has no record from ${formatTime(timeMs)} or later.`);
    // The user may have left the log meanwhile.
    else if (currentRoute.value.parameters.get('log') === log) jump(record.offset);
  };
  const onSubmit = (act: (text: string) => void) => (event: Event) => {
    event.preventDefault();
    setNotice('');
    act((event.currentTarget as HTMLFormElement).querySelector('input')!.value);
  };
  const toTime = (text: string): void =>
    void jumpToTime(Date.parse(text)).catch((error: Error) => setNotice(error.message));
  return (
    <div class="toolbar choices">
      <form class="jump" onSubmit={onSubmit(toTime)}>
        <TimeInput name="Time" />
        <button type="submit">Go to time</button>
      </form>
      <form class="jump" onSubmit={onSubmit((text) => jump(Number(text)))}>
        <input type="number" min={0} required aria-label="Offset" placeholder="Offset" />
        <button type="submit">Go</button>
      </form>
      {notice !== '' && (
        <p class="caution" role="status">
          {notice}
        </p>
      )}
    </div>
  );
}

function Navigation({ log: { start, count }, size, from, to }: NavigationProps) {
  // A page of older records ends where this one begins, so that none is repeated.
  const showOlder = (first: number): void => show({ from: first, to: Math.min(from, first + size) });
  return (
    <div class="toolbar">
      <div class="pager">
        <Button isDisabled={from <= start} onClick={() => showOlder(start)}>
          Oldest
        </Button>
        <Button isDisabled={from <= start} onClick={() => showOlder(Math.max(start, from - size))}>
          Older
        </Button>
        <Button isDisabled={to === null || to >= count} onClick={() => show({ from: to! })}>
          Newer
        </Button>
        <Button kind="primary" onClick={() => show(to === null ? { from } : {})}>
          {to === null ? 'Pause' : 'Follow'}
        </Button>
      </div>
    </div>
  );
}

function Skipped({ from, count }: NonNullable<RecordPage['skipped']>) {
  return (
    <p class="caution" role="status">
      Skipped {pluralize(count, 'record')} to keep up, beginning at{' '}
      <a href={linkTo({ ...NO_POSITION, from, at: from })}>offset {formatCount(from)}</a>.
    </p>
  );
}

interface RecordsProps {
  readonly log: Log;
  readonly parameters: URLSearchParams;
}

/** Whether at least half of the records can be plotted. */
const areReadings = (records: readonly LogRecord[]): boolean =>
  records.filter(({ time, data, encoding }) => time && !encoding && hasValues(data)).length >=
  Math.max(1, records.length / 2);

/** The plot appears with the first page that has readings, and then stays. */
export function LogContent(props: RecordsProps) {
  const [hasReadings, setHasReadings] = useState(props.parameters.has('period'));
  return (
    <div class="column">
      {hasReadings && <Readings {...props} />}
      <Records {...props} onPage={(records) => setHasReadings((had) => had || areReadings(records))} />
    </div>
  );
}

function Records({
  log,
  parameters,
  onPage,
}: RecordsProps & { onPage(records: readonly LogRecord[]): void }) {
  const { log: name, start, count, bytes } = log;
  const offset = (part: string) => (parameters.has(part) ? wholeNumber(parameters.get(part)) : null);
  const [from, to, at] = [offset('from'), offset('to'), offset('at')];
  const size = Math.max(
    1,
    Math.min(PAGE_RECORDS_MAX, Math.floor((PAGE_BYTES * (count - start)) / bytes) || PAGE_RECORDS_MAX),
  );
  const first = from === null ? null : Math.max(from, start);
  const limit = first === null || to === null || to <= first ? size : Math.min(size, to - first);
  const { value } = usePolled<RecordPage>(`${first} ${to}`, POLL_INTERVAL_MS, (signal, previous) =>
    first === null
      ? readTail(name, size, signal, previous)
      : readPage(name, { from: first, limit }, signal, previous),
  );
  useEffect(() => onPage(value?.records ?? []), [value]);
  // The tail is frozen while the pointer is over it, because new records would move the rows' buttons.
  const [hovered, setHovered] = useState<RecordPage | undefined>();
  const isFrozen =
    first === null &&
    hovered !== value &&
    hovered?.identity === value?.identity &&
    hovered?.records.some(({ data }) => data.length > PREVIEW_LENGTH);
  const { records = [], skipped } = (isFrozen ? hovered : value) ?? {};
  const status = first === null && value !== undefined && (
    <State tone="good" otherwise="interrupted">
      {isFrozen ? 'paused under the pointer' : 'following'}
    </State>
  );
  const isMissing = at !== null && value !== undefined && !records.some((record) => record.offset === at);
  return (
    <Card title="Records, newest first" actions={status}>
      <Jumps log={log} size={size} />
      <Navigation
        log={log}
        size={size}
        from={records[0]?.offset ?? Math.min(first ?? count, count)}
        to={first === null ? null : first + limit}
      />
      {skipped && <Skipped {...skipped} />}
      {isMissing && (
        <p class="caution" role="status">
          {at < start ? 'The log no longer has' : 'The log does not yet have'} offset {formatCount(at)}.
        </p>
      )}
      <ol
        class="records"
        aria-label="Records"
        onPointerEnter={() => setHovered(value)}
        onPointerLeave={() => setHovered(undefined)}
      >
        {records.toReversed().map((record) => (
          <RecordRow key={record.offset} record={record} mark={record.offset === at ? parameters : null} />
        ))}
      </ol>
      {records.length === 0 && (
        <p class="empty">{value === undefined ? 'Loading …' : 'There are no records here yet.'}</p>
      )}
    </Card>
  );
}
