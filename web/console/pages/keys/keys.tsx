// The Keys page: browses keys by prefix and folder, and searches names and values.

import { formatBytes, formatCount, formatSpan, withControlPictures } from '../../format.ts';
import { usePolled } from '../dated.tsx';
import { go, linkTo } from '../router.ts';
import { isInScope, type TokenScope } from '../session.ts';
import { type Column, Table } from '../table.tsx';
import { Button, Filter, Spaced } from '../widgets.tsx';
import { type KeyPage, type KeySummary, readKeys } from './api.ts';
import { Changes } from './changes.tsx';
import { KeyDetail, NewKey, OtherDrafts } from './key-detail.tsx';

const POLL_INTERVAL_MS = 1_000;

/** A folder is a row without a summary. */
type Row = Partial<KeySummary> & { readonly key: string };

const isFolder = ({ revision }: Row): boolean => revision === undefined;
const folderLink = (prefix: string): string => linkTo({ prefix, after: null, search: null });

const rowsOf = ({ folders, keys }: Pick<KeyPage, 'folders' | 'keys'>): Row[] => [
  ...folders.map((key) => ({ key })),
  ...keys,
];

/** `directory` is the part of each key that the breadcrumbs show. */
const columns = (directory: string): Column<Row>[] => [
  {
    title: 'Key',
    cell: (row) => (
      <a
        class={isFolder(row) ? 'literal folder' : 'literal'}
        href={isFolder(row) ? folderLink(row.key) : linkTo({ key: row.key, new: null })}
      >
        <Spaced text={row.key.slice(directory.length) || row.key} />
      </a>
    ),
  },
  {
    title: 'Value',
    kind: 'preview',
    cell: ({ preview = '' }) => <span class="literal soft">{withControlPictures(preview)}</span>,
  },
  { title: 'Owner', kind: 'medium extra', cell: ({ owner }) => owner?.lock },
  { title: 'TTL', kind: 'small number extra', cell: ({ ttlMs }) => ttlMs !== undefined && formatSpan(ttlMs) },
  {
    title: 'Size',
    kind: 'small number extra',
    cell: ({ bytes }) => bytes !== undefined && formatBytes(bytes),
  },
  {
    title: 'Revision',
    kind: 'small number extra',
    cell: ({ revision }) => revision !== undefined && formatCount(revision),
  },
];

function Breadcrumbs({ directory }: { readonly directory: string }) {
  const parts = directory.match(/[^/]*\//g) ?? [];
  return (
    <nav class="crumbs" aria-label="Prefix folders">
      <a href={folderLink('')}>All keys</a>
      {parts.map((part, at) => (
        <a key={at} class="literal" href={folderLink(parts.slice(0, at + 1).join(''))}>
          <Spaced text={part} />
        </a>
      ))}
    </nav>
  );
}

/** No key contains it. */
const CURSOR_SEPARATOR = '\n';

/** The gateway pages forwards only, so the URL keeps the cursors of all pages up to this one. */
function CursorPager({
  cursors,
  next,
}: {
  readonly cursors: readonly string[];
  readonly next: string | null;
}) {
  const show = (trail: readonly string[]): void =>
    go(linkTo({ after: trail.join(CURSOR_SEPARATOR) || null }));
  return (
    <div class="pager">
      <Button isDisabled={cursors.length === 0} onClick={() => show(cursors.slice(0, -1))}>
        Previous
      </Button>
      <Button isDisabled={next === null} onClick={() => show([...cursors, next!])}>
        Next
      </Button>
    </div>
  );
}

export function KeysPage({
  scope,
  parameters,
}: {
  readonly scope: TokenScope;
  readonly parameters: URLSearchParams;
}) {
  const { prefixes } = scope;
  const prefix = parameters.get('prefix') ?? (prefixes?.length === 1 ? prefixes[0]! : '');
  const cursors = parameters.get('after')?.split(CURSOR_SEPARATOR) ?? [];
  const query = { prefix, contains: parameters.get('search') ?? '', after: cursors.at(-1) ?? '' };
  const selected = parameters.get('key');
  const isAllowed = isInScope(scope, prefix);
  const id = JSON.stringify([query, prefixes]);
  // If the prefix is outside the token's scope, show the token's own prefixes as the only folders.
  const scopeFolders = {
    keys: [],
    folders: prefixes?.filter((item) => item.startsWith(prefix)) ?? [],
    next: null,
  };
  const page = usePolled<Omit<KeyPage, 'revision' | 'cursor'>>(id, POLL_INTERVAL_MS, async (signal) =>
    isAllowed ? readKeys(query, signal) : scopeFolders,
  );
  const directory = prefix.slice(0, prefix.lastIndexOf('/') + 1);
  const empty = query.contains === '' ? 'No key has this prefix.' : 'No key or value contains this.';
  return (
    <div class="split">
      <section aria-label="Key list">
        <div class="toolbar">
          <Filter label="Prefix" name="prefix" value={prefix} />
          <Filter label="Search keys and values" name="search" value={query.contains} />
          <Button
            kind="primary"
            isDisabled={!scope.may.includes('write')}
            onClick={() => go(linkTo({ new: 'key', key: null }))}
          >
            New key
          </Button>
        </div>
        <div class="toolbar">
          <Breadcrumbs directory={directory} />
          <CursorPager cursors={cursors} next={page.value?.next ?? null} />
        </div>
        <Table
          key={id}
          label="Keys"
          columns={columns(directory)}
          rows={page.value && rowsOf(page.value)}
          keyOf={({ key }) => key}
          selected={selected}
          empty={isAllowed ? empty : 'This API token cannot read keys with this prefix.'}
        />
      </section>
      <div class="column">
        {parameters.has('new') && <NewKey prefix={prefix} scope={scope} onChange={page.refresh} />}
        {selected !== null && (
          <KeyDetail key={selected} name={selected} scope={scope} onChange={page.refresh} />
        )}
        <OtherDrafts scope={scope} parameters={parameters} />
        {isAllowed && <Changes key={prefix} prefix={prefix} />}
      </div>
    </div>
  );
}
