// Saves a period of a log in the format of `bramble read --csv`.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { csvHeader, csvLine } from '../../../../core/base/csv.ts';
import { html } from '../../../shared/dom.ts';
import { pluralize } from '../../format.ts';
import { Button, Problem } from '../widgets.tsx';
import { openRead, periodQuery } from './api.ts';
import type { Period } from './period.ts';

/** The browser needs the file's URL until it has begun to save it. */
const URL_LIFETIME_MS = 60_000;

/** A link could not carry the API token, so the page fetches the records itself. It saves nothing unless it gets all. */
async function download(log: string, period: Period, signal: AbortSignal, onCount: (count: number) => void) {
  const { batches } = await openRead(log, { ...periodQuery(period), 'skip-gaps': 'true' }, signal);
  // Unlike strings, blobs need not stay in memory. Excel reads UTF-8 only after a byte order mark.
  const parts = [new Blob(['\ufeff', csvHeader()])];
  let count = 0;
  for await (const records of batches) {
    parts.push(new Blob([records.map((record) => csvLine(record)).join('')]));
    count += records.length;
    onCount(count);
  }
  const href = URL.createObjectURL(new Blob(parts, { type: 'text/csv' }));
  html('a', { href, download: `${log}.csv` }).click();
  setTimeout(() => URL.revokeObjectURL(href), URL_LIFETIME_MS);
}

export function CsvDownload({ log, period }: { readonly log: string; readonly period: Period }) {
  const [count, setCount] = useState<number | null>(null);
  const [error, setError] = useState<string | null>(null);
  // Signing out or leaving the log cancels the download.
  const stop = useMemo(() => new AbortController(), []);
  useEffect(() => () => stop.abort(), []);
  const start = (): void => {
    setCount(0);
    setError(null);
    download(log, period, stop.signal, setCount)
      .catch((failure: Error) => setError(`Nothing was saved. ${failure.message}`))
      .finally(() => setCount(null));
  };
  return (
    <>
      <div class="actions">
        <Button isDisabled={count !== null} onClick={start}>
          Download CSV
        </Button>
        {count !== null && <small>Fetched {pluralize(count, 'record')}</small>}
      </div>
      <Problem text={error} />
    </>
  );
}
