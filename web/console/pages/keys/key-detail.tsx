// Shows, edits, deletes and creates one key. Every write is a compare-and-swap on the revision that the user saw.

import { useLayoutEffect, useState } from 'preact/hooks';
import { formatBytes, formatCount, formatSpan } from '../../format.ts';
import { usePolled } from '../dated.tsx';
import { currentRoute, go, linkTo } from '../router.ts';
import { allows, type TokenScope } from '../session.ts';
import { useCell } from '../state.ts';
import { Button, Card, Confirm, Detail, Facts, Spaced } from '../widgets.tsx';
import { type KeyEntry, KeyWriter, readKey } from './api.ts';
import { draftsOf, lineEndingOf, NEW_KEY, newDraft } from './drafts.ts';
import { describeConflict, Editor, Value } from './editor.tsx';

const POLL_INTERVAL_MS = 1_000;

/** A token that may not save a draft does not see it either. */
const mayEdit = (scope: TokenScope, id: string): boolean =>
  id === NEW_KEY ? scope.may.includes('write') : allows(scope, 'write', id);

interface PanelProps {
  readonly scope: TokenScope;
  readonly onChange: () => void;
}

export function NewKey({ prefix, scope, onChange }: PanelProps & { readonly prefix: string }) {
  const drafts = draftsOf(scope);
  const draft = useCell(drafts).get(NEW_KEY);
  useLayoutEffect(() => {
    if (draft === undefined) drafts.put(NEW_KEY, newDraft(prefix, { value: '', revision: 0 }));
  }, []);
  if (draft === undefined || !mayEdit(scope, NEW_KEY)) return null;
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
        onInput={(event) => drafts.change(NEW_KEY, { key: event.currentTarget.value, isChanged: true })}
      />
      <Editor drafts={drafts} id={NEW_KEY} draft={draft} onEnd={onEnd} />
    </Detail>
  );
}

/** Links to the drafts that are not open. */
export function OtherDrafts(props: { readonly scope: TokenScope; readonly parameters: URLSearchParams }) {
  const { scope, parameters } = props;
  const open = parameters.has('new') ? NEW_KEY : parameters.get('key');
  const ids = [...useCell(draftsOf(scope))].flatMap(([id, { isChanged }]) =>
    isChanged && id !== open && mayEdit(scope, id) ? [id] : [],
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

function DeleteDialog(props: { readonly entry: KeyEntry; onDeleted(): void; onClose(): void }) {
  const { entry, onDeleted, onClose } = props;
  const [writer] = useState(() => new KeyWriter());
  const remove = async (): Promise<void> => {
    const outcome = await writer.write({ key: entry.key, value: null, revision: entry.revision });
    if (outcome.type === 'written') return onDeleted();
    if (outcome.mayBeOwn && outcome.current === null)
      throw new Error('This key no longer exists. Your earlier attempt may have deleted it.');
    throw new Error(`Not deleted: ${describeConflict(outcome, entry)}`);
  };
  return (
    <Confirm title="Delete this key?" action="Delete" run={remove} onClose={onClose}>
      This deletes{' '}
      <span class="literal">
        <Spaced text={entry.key} />
      </span>{' '}
      if it is still at revision {formatCount(entry.revision)}. It cannot be undone.
    </Confirm>
  );
}

export function KeyDetail({ name, scope, onChange }: PanelProps & { readonly name: string }) {
  const drafts = draftsOf(scope);
  // A save discards the entry, so that the next edit cannot begin with the revision before it.
  const [saves, setSaves] = useState(0);
  const { value: entry } = usePolled<KeyEntry | null>(
    `${saves} ${name}`,
    POLL_INTERVAL_MS,
    (signal, previous) => readKey(name, signal, previous),
  );
  const draft = useCell(drafts).get(name);
  const isEditing = draft !== undefined && mayEdit(scope, name);
  const [deleting, setDeleting] = useState<KeyEntry | null>(null);
  const isDisabled = !entry || !mayEdit(scope, name);
  const closeUrl = linkTo({ key: null });
  const onEnd = (isSaved: boolean): void => {
    if (isSaved) setSaves((count) => count + 1);
    onChange();
    const isOpen = currentRoute.value.parameters.get('key') === name;
    if (isOpen && !(isSaved && drafts.value.has(name))) document.getElementById('detail-title')?.focus();
  };
  const onDeleted = (): void => {
    go(closeUrl);
    onChange();
  };
  return (
    <Detail title={name} closeUrl={closeUrl}>
      {!isEditing && (
        <div class="actions">
          <Button isDisabled={isDisabled} onClick={() => drafts.put(name, newDraft(name, entry!))}>
            Edit
          </Button>
          <Button kind="danger" isDisabled={isDisabled} onClick={() => setDeleting(entry!)}>
            Delete
          </Button>
        </div>
      )}
      {!isEditing && entry && <Facts facts={factsOf(entry)} />}
      {!isEditing && entry && <Value text={entry.value} />}
      {isEditing && <Editor drafts={drafts} id={name} draft={draft} stored={entry} onEnd={onEnd} />}
      {/* Below the editor, they do not move its controls when the key expires. */}
      {isEditing && entry && <Facts facts={factsOf(entry)} />}
      {entry === null && <p class="empty">This key does not exist.</p>}
      {deleting && <DeleteDialog entry={deleting} onDeleted={onDeleted} onClose={() => setDeleting(null)} />}
    </Detail>
  );
}
