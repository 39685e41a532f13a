// The path selects the page, and the fragment has its state, so that names never appear in a page's request.

import { Cell } from './state.ts';

export const PAGES = ['keys', 'logs', 'locks', 'nodes'] as const;
type Changes = Readonly<Record<string, string | number | null>>;

export interface Place {
  readonly page: (typeof PAGES)[number] | 'cluster';
  readonly parameters: URLSearchParams;
}

const readPlace = (): Place => ({
  page: PAGES.find((name) => location.pathname === `/${name}`) ?? 'cluster',
  parameters: new URLSearchParams(location.hash.slice(1)),
});

export const place = new Cell(readPlace());

/** The current page's URL with changed parameters. Null removes one. */
export function linkTo(changes: Changes): string {
  const parameters = new URLSearchParams(place.value.parameters);
  for (const [name, value] of Object.entries(changes)) {
    if (value === null) parameters.delete(name);
    else parameters.set(name, String(value));
  }
  const fragment = String(parameters).replaceAll('%2F', '/');
  return `/${place.value.page}${fragment === '' ? '' : `#${fragment}`}`;
}

export function go(url: string, { replace = false } = {}): void {
  history[replace ? 'replaceState' : 'pushState'](null, '', url);
  place.set(readPlace());
}

/** Follows links between the console's pages without loading the document again. */
export function startRouter(): void {
  place.set(readPlace());
  addEventListener('popstate', () => place.set(readPlace()));
  document.addEventListener('click', (event) => {
    const href = (event.target as Element).closest('a')?.getAttribute('href');
    if (!href?.startsWith('/') || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    go(href);
  });
}
