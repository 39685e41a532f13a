// Reads the monitoring page's table of failures, so that the tests check exactly what the page promises.

import { readFileSync } from 'node:fs';

export interface FailureRow {
  readonly failure: string;
  readonly dashboard: string;
  readonly panel: string;
  /** The panel's text, or `red` for any value above its last threshold. */
  readonly shows: string;
  readonly alert: string;
}

const page = readFileSync(new URL('../../docs/operations/monitoring.md', import.meta.url), 'utf8');

export const FAILURES: readonly FailureRow[] = [
  ...page.matchAll(/^\| (.+) \| (.+?)(?: \(\*(\w+)\*\))? \| (.+) \| \[(Bramble\w+)\].* \|$/gm),
].map(([, failure = '', panel = '', dashboard = 'Cluster', shows = '', alert = '']) => ({
  failure,
  dashboard: dashboard.toLowerCase(),
  panel,
  shows,
  alert,
}));
