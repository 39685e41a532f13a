// Shows, edits, deletes and creates one key. Every write is a compare-and-swap on the revision that the user saw.

import { useLayoutEffect, useState } from 'preact/hooks';
import { formatBytes, formatCount, formatSpan } from '../../format.ts';
import { usePolled } from '../dated.tsx';
import { currentRoute, go, linkTo } from '../router.ts';
import { allows, isInScope, type TokenScope } from '../session.ts';
import { useCell } from '../state.ts';
import { Button, Card, Confirm, Detail, Facts, Spaced } from '../widgets.tsx';
import { type KeyEntry, readKey, writeKey } from './api.ts';
import { changeDraft, drafts, lineEndingOf, NEW_KEY, newDraft, setDraft } from './drafts.ts';
import { Editor, Value } from './editor.tsx';

const POLL_INTERVAL_MS = 1_000;

export function NewKey({ prefix, onChange }: { readonly prefix: string; readonly onChange: () => void }) {
  const draft = useCell(drafts).get(NEW_KEY);
  useLayoutEffect(() => {
    if (draft === undefined) setDraft(NEW_KEY, newDraft(prefix, { value: '', revision: 0 }));
  }, []);
  if (draft === undefined) return null;
  const onEnd = (isSaved: boolean): void => {
    onChange();
    // During the save, the user may have gone elsewhere, or typed the name of the next key.
    if (!currentRoute.value.parameters.has('new') || (isSaved && drafts.value.has(NEW_KEY))) return;
    go(linkTo({ new: null, key: isSaved ? draft.key : null }));
  };
  return (
    <Detail title="New key" closeUrl={linkTo({ new: null })}>
      <input
        type="text"
        class="literal"
        aria-label="Key"
        placeholder="Key"
        autocapitalize="off"
        spellcheck={false}
        value={draft.key}
        onInput={(event) =>
          changeDraft(NEW_KEY, { key: event.currentTarget.value, isChanged: true, unconfirmed: [] })
        }
      />
      <Editor id={NEW_KEY} draft={draft} onEnd={onEnd} />
    </Detail>
  );
}

/** Links to the drafts that are not open. */
export function OtherDrafts(props: { readonly scope: TokenScope; readonly parameters: URLSearchParams }) {
  const { scope, parameters } = props;
  const open = parameters.has('new') ? NEW_KEY : parameters.get('key');
  const ids = [...useCell(drafts)].flatMap(([id, { isChanged }]) =>
    isChanged && id !== open && (id === NEW_KEY || isInScope(scope, id)) ? [id] : [],
  );
  if (ids.length === 0) return null;
  return (
    <Card title="Unsaved drafts">
      {ids.map((id) => (
        <p key={id}>
          <a
            class="literal"
            href={linkTo(id === NEW_KEY ? { new: 'key', key: null } : { new: null, key: id })}
          >
            {id === NEW_KEY ? 'A new key' : <Spaced text={id} />}
          </a>
        </p>
      ))}
    </Card>
  );
}

const factsOf = ({ revision, bytes, owner, ttlMs, value }: KeyEntry) => ({
  Revision: formatCount(revision),
  Size: formatBytes(bytes),
  TTL: ttlMs === undefined ? 'none' : formatSpan(ttlMs),
  Owner: owner === undefined ? 'none' : `lock ${owner.lock}, token ${formatCount(owner.token)}`,
  ...(/[\r\n]/.test(value) && { 'Line endings': lineEndingOf(value) }),
});

export function KeyDetail({
  name,
  scope,
  onChange,
}: {
  readonly name: string;
  readonly scope: TokenScope;
  readonly onChange: () => void;
}) {
  // A save discards the entry, so that the next edit cannot begin with the revision before it.
  const [saves, setSaves] = useState(0);
  const { value: entry } = usePolled<KeyEntry | null>(
    `${saves} ${name}`,
    POLL_INTERVAL_MS,
    (signal, previous) => readKey(name, signal, previous),
  );
  const draft = useCell(drafts).get(name);
  const [deleting, setDeleting] = useState<KeyEntry | null>(null);
  const isDisabled = !entry || !allows(scope, 'write', name);
  const closeUrl = linkTo({ key: null });
  const onEnd = (isSaved: boolean): void => {
    if (isSaved) setSaves((count) => count + 1);
    onChange();
    const isOpen = currentRoute.value.parameters.get('key') === name;
    if (isOpen && !(isSaved && drafts.value.has(name))) document.getElementById('detail-title')?.focus();
  };
  const remove = async (): Promise<void> => {
    const { type } = await writeKey(name, null, deleting!.revision);
    if (type === 'conflict') throw new Error('Not deleted: another client has changed this key.');
    go(closeUrl);
    onChange();
  };
  return (
    <Detail title={name} closeUrl={closeUrl}>
      {draft === undefined || !isInScope(scope, name) ? (
        <>
          <div class="actions">
            <Button isDisabled={isDisabled} onClick={() => setDraft(name, newDraft(name, entry!))}>
              Edit
            </Button>
            <Button kind="danger" isDisabled={isDisabled} onClick={() => setDeleting(entry!)}>
              Delete
            </Button>
          </div>
          {entry && <Facts facts={factsOf(entry)} />}
          {entry && <Value text={entry.value} />}
          {entry === null && <p class="empty">This key does not exist.</p>}
        </>
      ) : (
        <Editor id={name} draft={draft} onEnd={onEnd} />
      )}
      {deleting !== null && (
        <Confirm title="Delete this key?" action="Delete" run={remove} onClose={() => setDeleting(null)}>
          This deletes{' '}
          <span class="literal">
            <Spaced text={name} />
          </span>{' '}
          if it is still at revision {formatCount(deleting.revision)}. It cannot be undone.
        </Confirm>
      )}
    </Detail>
  );
}
