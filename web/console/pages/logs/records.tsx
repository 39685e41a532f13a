// Pages through a log's records, or follows its tail. It reads one page at a time, whatever the size of the log.

import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { formatBytes, formatCount, pluralize, withControlPictures } from '../../format.ts';
import { State, usePolled } from '../dated.tsx';
import { go, linkTo } from '../router.ts';
import { Badge, Button, Card, wholeNumber } from '../widgets.tsx';
import { type LogRecord, type RecordPage, readPage, readTail } from './api.ts';

export interface Log {
  readonly log: string;
  readonly guard: string | null;
  readonly start: number;
  /** The offset of the next record. */
  readonly count: number;
  readonly bytes: number;
  readonly keep?: { readonly bytes?: number; readonly ageMs?: number };
}

const POLL_INTERVAL_MS = 500;
const PAGE_RECORDS_MAX = 50;
/** The target size of a page. If the records are large, a page has fewer than PAGE_RECORDS_MAX. */
const PAGE_BYTES = 2_000_000;
const PREVIEW_LENGTH = 256;
/** In the browser's time zone. This locale writes `2027-01-31 14:05:30`, as the commands do. */
const TIME_FORMAT = new Intl.DateTimeFormat('sv-SE', { dateStyle: 'short', timeStyle: 'medium' });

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
            {TIME_FORMAT.format(new Date(record.time))} ·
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

function Navigation({ log: { start, count }, size, from, to }: NavigationProps) {
  const jump = (event: Event): void => {
    event.preventDefault();
    const at = Number(new FormData(event.currentTarget as HTMLFormElement).get('offset'));
    // `count` may be seconds old, so it cannot tell whether the log has that offset.
    show({ from: Math.max(start, at - Math.floor(size / 2)), at });
  };
  // A page of older records ends where this one begins, so that none is repeated.
  const showOlder = (first: number): void => show({ from: first, to: Math.min(from, first + size) });
  return (
    <div class="toolbar">
      <form class="jump" onSubmit={jump}>
        <input type="number" name="offset" min={0} required aria-label="Offset" placeholder="Offset" />
        <button type="submit">Go</button>
      </form>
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

export function Records({ log, parameters }: { readonly log: Log; readonly parameters: URLSearchParams }) {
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
